redislock:
  connection.url: redis://localhost:6379?timeout=5s # omit with Spring Data Redis
  key-prefix: "bank:"
  expiry: 30s
  wait-at-most: 10s
management: # requires Actuator
  endpoints.web.exposure.include: health,redislocks # add to your existing list

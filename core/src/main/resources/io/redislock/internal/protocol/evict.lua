-- Deletes the key if it holds a generated owner value. Answers 1 deleted, 0 absent, -1 anything else.
-- A free key is recognized by a write, because Redis would track it after a read. A full server refuses the write.
local free = redis.pcall('SET', KEYS[1], '', 'NX', 'PX', 1)
if free and free.ok then
  redis.call('DEL', KEYS[1])
  return 0
end
local holder = redis.pcall('GET', KEYS[1])
if not holder then
  return 0
end
if type(holder) ~= 'string' or #holder ~= 32 or holder:find('[^0-9a-f]') or redis.call('PTTL', KEYS[1]) < 0 then
  return -1
end
redis.call('DEL', KEYS[1])
return 1

package io.redislock.spring.boot.transactions

import io.r2dbc.spi.ConnectionFactories
import io.redislock.LockOptions
import io.redislock.internal.lease.LeaseClock
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.internal.store.LockStore
import io.redislock.reactor.internal.time.TimeSource
import io.redislock.test.internal.InMemoryLockStore
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.UUID
import java.util.concurrent.atomic.AtomicLong
import org.springframework.r2dbc.core.DatabaseClient
import reactor.core.publisher.Mono
import reactor.core.scheduler.Scheduler

/** Bookings on H2, whose pause makes the wall clock jump past the default lease. That makes no timer fire. */
internal class JumpingClockFixture {
    private val connections = ConnectionFactories.get("r2dbc:h2:mem:///${UUID.randomUUID()};DB_CLOSE_DELAY=-1")
    private val database = DatabaseClient.create(connections)
    val clock = JumpingClock()

    fun seatsOf(writer: String) = Booking.seatsOf(database, writer).block(Await.PATIENCE)!!

    fun booking(test: Booking.() -> Unit) {
        database.sql(Booking.CREATE_TABLE).then().block(Await.PATIENCE)
        bookingApplication(connections).withBean(ReactiveRedisLocks::class.java, ::createLocks).run { context ->
            val service = context.getBean(BookingService::class.java)
            Booking(service, database, "seat", Mono.fromRunnable { clock.jump() }).test()
        }
    }

    private fun createLocks() = Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks")
        .getDeclaredConstructor(
            LockStore::class.java,
            LeaseClock::class.java,
            Scheduler::class.java,
            LockOptions::class.java,
        )
        .apply { isAccessible = true }
        .newInstance(InMemoryLockStore(clock), clock, null, LockOptions.defaults()) as ReactiveRedisLocks

    class JumpingClock : TimeSource {
        private val jumped = AtomicLong()

        @Volatile
        var announcementDelay: Duration = Duration.ZERO

        fun jump(time: Duration = Duration.ofMinutes(1)) {
            jumped.addAndGet(time.toMillis())
        }

        override fun wallMillis() = System.currentTimeMillis() + jumped.get()

        override fun nanoTime() = System.nanoTime()

        override fun timerScheduler(): Scheduler = TimeSource.SYSTEM.timerScheduler()

        override fun scheduleLossAnnouncement(announcement: Runnable) {
            schedule(announcement, announcementDelay)
        }

        override fun applicationCodeExecutor() = TimeSource.SYSTEM.applicationCodeExecutor()
    }
}

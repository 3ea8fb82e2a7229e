package io.redislock.spring.boot.coroutines

import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

private const val KEY = "'account:' + #account"

private fun heldKey(): Mono<String> = RedisLock.current().map { it.key() }

/** On the JVM, context parameters and the receiver come before the parameters in a function's parentheses. */
@ExtendWith(OutputCaptureExtension::class)
internal class KotlinParametersKeyTest {
    private val runner = ApplicationContextRunner()
        .withConfiguration(
            AutoConfigurations.of(RedisLockAutoConfiguration::class.java, AopAutoConfiguration::class.java),
        )
        .withBean(InMemoryLocks::class.java, { InMemoryLocks() })
    private val caller = Caller("teller")
    private val account = AccountId("A7")

    @Test
    fun depositsOfDifferentCustomersExcludeEachOther() {
        runner.withBean(Accounts::class.java).run { context ->
            val accounts = context.getBean(Accounts::class.java)
            val balance = AtomicInteger()

            Flux.range(0, 20).flatMap { with(caller) { accounts.deposit("C$it", "A7", balance) } }
                .blockLast(Await.PATIENCE)

            assertThat(balance).hasValue(20)
        }
    }

    @Test
    fun namesHoldWithoutContextParameters(log: CapturedOutput) {
        assertAccountIsLocked<Accounts>(log) {
            listOf(
                "C1".extension("A7"),
                account.onReceiver("C1"),
                defaults(),
                overloads(account = "A7"),
                values(AccountId("C1"), account),
                mono { AccountId("C1").suspending() },
            )
        }
    }

    @Test
    fun namesHoldBehindContextParameters(log: CapturedOutput) {
        assertAccountIsLocked<Accounts>(log) {
            context(caller, account) {
                listOf(
                    contextual("C1", "A7"),
                    twoContexts("C1", "A7"),
                    "C1".contextualExtension("A7"),
                    account.onContextualReceiver("C1"),
                    contextualDefaults(),
                    contextualValues(AccountId("C1"), account),
                    AccountId("C1").everything(),
                )
            }
        }
    }

    @Test
    fun keyCanNameAContextParameter(log: CapturedOutput) {
        assertAccountIsLocked<OnContext>(log) { context(caller, account) { listOf(alone(), beside("C1")) } }
    }

    @Test
    fun positionsCountContextParameters(log: CapturedOutput) {
        assertAccountIsLocked<Accounts>(log) { with(caller) { listOf(positional("C1", "A7")) } }
    }

    @ParameterizedTest
    @ValueSource(booleans = [true, false])
    fun namesHoldOnInterfacesAndOverrides(classProxies: Boolean, log: CapturedOutput) {
        runner.withPropertyValues("spring.aop.proxy-target-class=$classProxies").withBean(Branch::class.java)
            .run { context ->
                val calls = context(caller) {
                    with(context.getBean(Bank::class.java)) {
                        listOf(
                            inherited("C1", "A7"),
                            renamed("C1", "A7"),
                            withBody("C1"),
                            AccountId("C1").everything(),
                            generic("C1", "A7"),
                        )
                    }
                }

                assertThat(calls.map { it.block(Await.PATIENCE) }).containsOnly("account:A7")
                assertThat(FlushedLog.read(log)).doesNotContain("@Locked")
            }
    }

    @Test
    fun twoInterfacesMayNameOneArgumentDifferently(log: CapturedOutput) {
        assertAccountIsLocked<Agreeing>(log) { with(caller) { listOf(pay("C1", "A7")) } }
    }

    @Test
    fun twoInterfacesThatLockDifferentArgumentsFailTheStartup() {
        runner.withBean(Disagreeing::class.java).run { context ->
            assertThat(context).failure.hasMessageContaining("has a different lock for the same method")
        }
    }

    @Test
    fun unknownNameIsAnsweredWithAllNamesInOrder() {
        runner.withBean(Misspelled::class.java).run { context ->
            assertThat(context).failure.hasMessageContaining("Its arguments are: a0, tenant, account.")
        }
    }

    private inline fun <reified T : Any> assertAccountIsLocked(
        log: CapturedOutput,
        crossinline calls: T.() -> List<Mono<String>>,
    ) {
        runner.withBean(T::class.java).run { context ->
            assertThat(context.getBean(T::class.java).calls().map { it.block(Await.PATIENCE) })
                .containsOnly("account:A7")
            assertThat(FlushedLog.read(log)).doesNotContain("@Locked")
        }
    }

    data class Caller(val name: String)

    @JvmInline
    value class AccountId(val value: String) {
        override fun toString() = value
    }

    open class Accounts {
        @Locked(KEY)
        context(caller: Caller)
        open fun deposit(customer: String, account: String, balance: AtomicInteger): Mono<Int> =
            Mono.just(balance.get() + 1).delayElement(Duration.ofMillis(5)).doOnNext(balance::set)

        @Locked(KEY)
        open fun String.extension(account: String) = heldKey()

        @Locked("'account:' + #\$receiver")
        open fun AccountId.onReceiver(customer: String) = heldKey()

        @Locked(KEY)
        open fun defaults(customer: String = "C1", account: String = "A7") = heldKey()

        @Locked(KEY)
        @JvmOverloads
        open fun overloads(customer: String = "C1", account: String) = heldKey()

        @Locked(KEY)
        open fun values(customer: AccountId, account: AccountId) = heldKey()

        @Locked(KEY)
        open suspend fun AccountId.suspending(account: String = "A7"): String = heldKey().awaitSingle()

        @Locked(KEY)
        context(caller: Caller)
        open fun contextual(customer: String, account: String) = heldKey()

        @Locked(KEY)
        context(_: Caller, _: AccountId)
        open fun twoContexts(customer: String, account: String) = heldKey()

        @Locked(KEY)
        context(caller: Caller)
        open fun String.contextualExtension(account: String) = heldKey()

        @Locked("'account:' + #\$receiver")
        context(caller: Caller)
        open fun AccountId.onContextualReceiver(customer: String) = heldKey()

        @Locked(KEY)
        @JvmOverloads
        context(caller: Caller)
        open fun contextualDefaults(customer: String = "C1", account: String = "A7") = heldKey()

        @Locked(KEY)
        context(caller: Caller)
        open fun contextualValues(customer: AccountId, account: AccountId) = heldKey()

        @Locked(KEY)
        context(caller: Caller, other: AccountId)
        open fun AccountId.everything(amount: Int = 1, account: AccountId = AccountId("A7")) = heldKey()

        @Locked("'account:' + #a2")
        context(caller: Caller)
        open fun positional(customer: String, account: String) = heldKey()
    }

    open class OnContext {
        @Locked(KEY)
        context(account: AccountId)
        open fun alone() = heldKey()

        @Locked(KEY)
        context(_: Caller, account: AccountId)
        open fun beside(customer: String) = heldKey()
    }

    interface Ledger<T> {
        @Locked(KEY)
        context(caller: Caller)
        fun generic(customer: String, account: T): Mono<String>
    }

    interface Bank : Ledger<String> {
        @Locked(KEY)
        context(caller: Caller)
        fun inherited(customer: String, account: String): Mono<String>

        @Locked(KEY)
        context(caller: Caller)
        fun renamed(customer: String, account: String): Mono<String>

        @Locked(KEY)
        context(caller: Caller)
        fun withBody(customer: String, account: String = "A7") = heldKey()

        @Locked(KEY)
        context(caller: Caller)
        fun AccountId.everything(amount: Int = 1, account: AccountId = AccountId("A7")): Mono<String>
    }

    @Suppress("PARAMETER_NAME_CHANGED_ON_OVERRIDE")
    open class Branch : Bank {
        context(caller: Caller)
        override fun generic(customer: String, account: String) = heldKey()

        context(caller: Caller)
        override fun inherited(customer: String, account: String) = heldKey()

        context(caller: Caller)
        override fun renamed(owner: String, number: String) = heldKey()

        context(caller: Caller)
        override fun AccountId.everything(amount: Int, account: AccountId) = heldKey()
    }

    interface ByName {
        @Locked(KEY)
        context(caller: Caller)
        fun pay(customer: String, account: String): Mono<String>
    }

    interface ByPosition {
        @Locked("'account:' + #a2")
        context(caller: Caller)
        fun pay(customer: String, account: String): Mono<String>
    }

    interface ByCustomer {
        @Locked("'account:' + #a1")
        context(caller: Caller)
        fun pay(customer: String, account: String): Mono<String>
    }

    open class Agreeing : ByName, ByPosition {
        context(caller: Caller)
        override fun pay(customer: String, account: String) = heldKey()
    }

    open class Disagreeing : ByName, ByCustomer {
        context(caller: Caller)
        override fun pay(customer: String, account: String) = heldKey()
    }

    open class Misspelled {
        @Locked("#acount")
        context(_: Caller, tenant: String)
        open fun pay(account: String) = heldKey()
    }
}

package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.transactions.CallTreeMethods.WithoutTransaction
import kotlin.reflect.KClass
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional

/** The transactions of a [Program], each with the class whose methods demarcate it. */
internal enum class TransactionKind(val methods: KClass<out CallTreeMethods>) {
    REQUIRED(Required::class),
    REQUIRES_NEW(RequiresNew::class),
    NESTED(Nested::class),
    SUPPORTS(Supports::class),
    NOT_SUPPORTED(NotSupported::class),
    MANDATORY(Mandatory::class),
    NEVER(Never::class),
    SECOND_REQUIRED(SecondRequired::class),
    SECOND_REQUIRES_NEW(SecondRequiresNew::class),
    SECOND_NESTED(SecondNested::class),
    SECOND_SUPPORTS(SecondSupports::class),
    SECOND_NOT_SUPPORTED(SecondNotSupported::class),
    SECOND_MANDATORY(SecondMandatory::class),
    SECOND_NEVER(SecondNever::class),
    READ_ONLY_REQUIRED(ReadOnlyRequired::class),
    READ_ONLY_REQUIRES_NEW(ReadOnlyRequiresNew::class),
    READ_ONLY_SUPPORTS(ReadOnlySupports::class),
    ;

    val annotation: Transactional get() = methods.java.getAnnotation(Transactional::class.java)

    @Transactional("first", propagation = Propagation.REQUIRED)
    open class Required : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.REQUIRES_NEW)
    open class RequiresNew : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.NESTED)
    open class Nested : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.SUPPORTS)
    open class Supports : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.NOT_SUPPORTED)
    open class NotSupported : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.MANDATORY)
    open class Mandatory : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.NEVER)
    open class Never : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.REQUIRED)
    open class SecondRequired : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.REQUIRES_NEW)
    open class SecondRequiresNew : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.NESTED)
    open class SecondNested : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.SUPPORTS)
    open class SecondSupports : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.NOT_SUPPORTED)
    open class SecondNotSupported : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.MANDATORY)
    open class SecondMandatory : CallTreeMethods by WithoutTransaction()

    @Transactional("second", propagation = Propagation.NEVER)
    open class SecondNever : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.REQUIRED, readOnly = true)
    open class ReadOnlyRequired : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.REQUIRES_NEW, readOnly = true)
    open class ReadOnlyRequiresNew : CallTreeMethods by WithoutTransaction()

    @Transactional("first", propagation = Propagation.SUPPORTS, readOnly = true)
    open class ReadOnlySupports : CallTreeMethods by WithoutTransaction()
}

package io.redislock.spring.boot.internal.audit;

import java.lang.invoke.MethodType;
import org.springframework.asm.Type;

/**
 * What a value in bytecode is known to be: the bean, an unchanged argument of the entry point, or neither.
 *
 * @param position that of the argument, or else a negative number
 * @param descriptor that of the argument's declared type, with a primitive in place of its wrapper
 */
record Origin(int position, String descriptor) {

    static final Origin BEAN = new Origin(-1, "");
    static final Origin UNKNOWN = new Origin(-2, "");

    static Origin ofArgument(int position, Class<?> type) {
        return new Origin(position, Type.getDescriptor(MethodType.methodType(type).unwrap().returnType()));
    }

    /** An argument gives the same key as its own primitive type, or as a wider integer. */
    Origin convertedTo(Type primitive) {
        return (descriptor + primitive.getDescriptor()).matches("(.)\\1|B[SIJ]|S[IJ]|IJ") ? this : UNKNOWN;
    }

    /** No instruction marks where a character becomes its code. */
    Origin passedAs(Type parameter) {
        return descriptor.equals("C") && parameter.getSort() != Type.OBJECT ? convertedTo(parameter) : this;
    }
}

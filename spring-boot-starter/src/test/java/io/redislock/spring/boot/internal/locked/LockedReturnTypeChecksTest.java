package io.redislock.spring.boot.internal.locked;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.reflect.Method;
import java.util.function.Supplier;
import kotlin.coroutines.Continuation;
import org.junit.jupiter.api.Test;
import org.springframework.core.OverridingClassLoader;

class LockedReturnTypeChecksTest {

    interface Absent {
    }

    interface Report extends Supplier<Absent> {
    }

    @kotlin.Metadata
    interface Reports {
        Object build(Continuation<? super Report> suspended);
    }

    @Test
    void aSupertypeOfTheResultMayNameAClassThatIsMissing() throws ReflectiveOperationException {
        ClassLoader withoutAbsent = new OverridingClassLoader(getClass().getClassLoader()) {
            @Override
            protected boolean isEligibleForOverriding(String name) {
                return name.startsWith(LockedReturnTypeChecksTest.class.getName());
            }

            @Override
            protected Class<?> loadClassForOverriding(String name) throws ClassNotFoundException {
                if (name.equals(Absent.class.getName())) {
                    throw new ClassNotFoundException(name);
                }
                return super.loadClassForOverriding(name);
            }
        };
        assertThatThrownBy(withoutAbsent.loadClass(Report.class.getName())::getGenericInterfaces)
                .isInstanceOf(TypeNotPresentException.class);
        Method build = withoutAbsent.loadClass(Reports.class.getName()).getMethod("build", Continuation.class);

        assertThat(LockedReturnTypeChecks.dropsPooledBuffers(build)).isFalse();
    }
}

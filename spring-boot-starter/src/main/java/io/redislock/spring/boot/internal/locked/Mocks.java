package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/** Recognizes the mocks and spies of Mockito and MockK and the fakes of spring-test, without depending on them. */
final class Mocks {

    private static final String OVERRIDES =
            "org.springframework.test.context.bean.override.internalBeanOverrideRegistry";

    private Mocks() {
    }

    static boolean isMock(Object bean) {
        return isOfMockito(bean) || isOfMockK(bean);
    }

    /** {@code @TestBean} leaves no mark on its fake, which it registers ready-made beside the bean's definition. */
    static boolean mayBeFake(ConfigurableListableBeanFactory beans, String name) {
        return beans.containsLocalBean(OVERRIDES) && beans.containsBeanDefinition(name);
    }

    private static boolean isOfMockito(Object bean) {
        try {
            Method details = ClassUtils.forName("org.mockito.Mockito", null).getMethod("mockingDetails", Object.class);
            return (Boolean) details.getReturnType().getMethod("isMock").invoke(details.invoke(null, bean));
        } catch (ReflectiveOperationException absent) {
            return false;
        }
    }

    private static boolean isOfMockK(Object bean) {
        try {
            Method isMock = ClassUtils.forName("io.mockk.MockKKt", null).getMethod("isMockKMock", Object.class,
                    boolean.class, boolean.class, boolean.class, boolean.class, boolean.class);
            return (Boolean) isMock.invoke(null, bean, true, true, false, false, false); // a mock or a spy
        } catch (ReflectiveOperationException absent) {
            return false;
        }
    }
}

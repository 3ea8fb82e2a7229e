package io.redislock.spring.boot.internal.advice;

import java.lang.reflect.Method;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/** Recognizes test doubles, which the starter leaves alone, without depending on any test library. */
public final class MockDetector {

    private static final String BEAN_OVERRIDE_REGISTRY_NAME =
            "org.springframework.test.context.bean.override.internalBeanOverrideRegistry";

    private MockDetector() {
    }

    public static boolean isMock(Object bean) {
        return askMockito(bean, "isMock") || isMockKMock(bean, true);
    }

    /** A spy runs the real methods. */
    public static boolean isMockButNoSpy(Object bean) {
        return askMockito(bean, "isMock") && !askMockito(bean, "isSpy") || isMockKMock(bean, false);
    }

    /**
     * Guesses whether a singleton that has bypassed the post-processors is a {@code @TestBean} fake, which Spring Test
     * does not mark. A fake keeps the replaced bean's definition, whereas a singleton that the application registers by
     * hand normally has none.
     */
    public static boolean mayBeTestBeanOverride(ConfigurableListableBeanFactory beans, String name) {
        return beans.containsLocalBean(BEAN_OVERRIDE_REGISTRY_NAME) && beans.containsBeanDefinition(name);
    }

    private static boolean askMockito(Object bean, String question) {
        try {
            Method details = ClassUtils.forName("org.mockito.Mockito", null).getMethod("mockingDetails", Object.class);
            return (Boolean) details.getReturnType().getMethod(question).invoke(details.invoke(null, bean));
        } catch (ReflectiveOperationException absent) {
            return false;
        }
    }

    private static boolean isMockKMock(Object bean, boolean orSpy) {
        try {
            Method isMock = ClassUtils.forName("io.mockk.MockKKt", null).getMethod("isMockKMock", Object.class,
                    boolean.class, boolean.class, boolean.class, boolean.class, boolean.class);
            // The first two flags make isMockKMock recognize regular mocks and spies.
            return (Boolean) isMock.invoke(null, bean, true, orSpy, false, false, false);
        } catch (ReflectiveOperationException absent) {
            return false;
        }
    }
}

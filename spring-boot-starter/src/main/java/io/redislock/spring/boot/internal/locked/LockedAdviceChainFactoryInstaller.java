package io.redislock.spring.boot.internal.locked;

import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.transaction.TransactionAdvisors;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.beans.factory.config.SmartInstantiationAwareBeanPostProcessor;
import org.springframework.core.Ordered;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Installs {@link LockedAdviceChainFactory} in every proxy that has locks or transactions, unless it is frozen. That
 * factory wraps the transaction advice, which an ordinary advisor could not reliably surround: the application chooses
 * the order of that advice, and Spring Data builds its repository proxies itself.
 */
public record LockedAdviceChainFactoryInstaller(int order)
        implements SmartInstantiationAwareBeanPostProcessor, Ordered {

    @Override
    public int getOrder() {
        return order;
    }

    /**
     * Spring creates the proxy of a bean with a circular reference early, and never passes it to
     * {@link #postProcessAfterInitialization}.
     */
    @Override
    public Object getEarlyBeanReference(Object bean, String beanName) {
        return postProcessAfterInitialization(bean, beanName);
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        for (Object layer : ProxyIntrospection.unwrapLayers(bean)) {
            AdvisedSupport proxy = ProxyIntrospection.findProxyConfiguration(layer);
            if (proxy != null && !(proxy.getAdvisorChainFactory() instanceof LockedAdviceChainFactory)) {
                installChainFactory(proxy, beanName);
            }
        }
        return bean;
    }

    private void installChainFactory(AdvisedSupport proxy, String beanName) {
        for (Advisor advisor : proxy.getAdvisors()) {
            boolean transactional = TransactionAdvisors.isTransactionAdvisor(advisor);
            if (!proxy.isFrozen() && (transactional || advisor instanceof LockedMethods)) {
                proxy.setAdvisorChainFactory(new LockedAdviceChainFactory(proxy.getAdvisorChainFactory()));
                // Replacing an advisor with itself makes the proxy drop the advice chains that it has cached.
                proxy.replaceAdvisor(advisor, advisor);
                return;
            }
            // This post-processor is registered twice, to run early and last, but each bean should get one warning.
            if (transactional && order == LOWEST_PRECEDENCE) {
                LOG.warn("Locks cannot wait for the transactions of the bean '" + beanName + "', because its "
                        + "proxy is frozen. Use finishOnCancel for work that calls it.");
            }
        }
    }
}

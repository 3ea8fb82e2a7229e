package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.protocol.CommandWrapper;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.LettuceObservationContext;
import io.lettuce.core.tracing.MicrometerTracing;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationPredicate;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.sentinel.UntracedSentinelCommand;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Decides which Redis commands of the locks are observed and traced. Lettuce cannot disable tracing for one command or
 * connection: it is a setting of the {@code ClientResources}, which the locks and the application both use.
 *
 * @param enabled whether the locks' commands are observed. Helper commands such as {@code PTTL} and {@code PING} never
 *     are.
 */
public record CommandObservationPredicate(boolean enabled) implements ObservationPredicate {

    /**
     * Lettuce's own {@link MicrometerTracing} tells this predicate which command is being traced, but Spring Data's
     * tracing adapter does not.
     */
    public void warnIfTracingIgnoresPredicate(Supplier<@Nullable ClientResources> resources) {
        ClientResources chosen = enabled ? null : resources.get();
        if (chosen != null && chosen.tracing().isEnabled() && !(chosen.tracing() instanceof MicrometerTracing)) {
            LOG.warn("redislock.observe-commands=false has no effect, because commands are traced by "
                    + chosen.tracing().getClass().getName() + ", which cannot leave out those of locks. "
                    + "Use io.lettuce.core.tracing.MicrometerTracing in the ClientResources instead.");
        }
    }

    @Override
    public boolean test(String name, Observation.Context context) {
        Object sent = context instanceof LettuceObservationContext lettuce && lettuce.hasCommand()
                ? CommandWrapper.unwrap(lettuce.getRequiredCommand()) : null;
        return sent instanceof StoreCommand<?> command ? enabled && !command.isHelper()
                : !(sent instanceof UntracedSentinelCommand);
    }
}

package io.redislock.internal.protocol;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Several commands for one shared key, combined into one call of {@link LockScript#SHARED} so that the key is written
 * only once. The script applies the changes in order, and then runs the acquisition, which can therefore take a permit
 * that the same batch releases.
 *
 * @param tokens the owner values of the leases to acquire, or none if the batch acquires nothing
 * @param expiry the expiry of the new leases
 */
public record SharedKeyBatch(List<ReleaseOrExtension> changes, List<OwnerToken> tokens, Duration expiry) {

    public enum ReleaseOrExtensionKind {

        RELEASE("release"), EXTEND("extend"), PROLONG("prolong");

        private final String wireName;

        ReleaseOrExtensionKind(String wireName) {
            this.wireName = wireName;
        }
    }

    /** The {@code expiry} is the lease's new one, or zero for a release. */
    public record ReleaseOrExtension(ReleaseOrExtensionKind operation, String owner, Duration expiry) {
    }

    /**
     * The replies to the changes are in the batch's order. {@code acquireReply} is null if there was no acquisition.
     */
    public record Reply(List<OwnedReply> changeReplies, @Nullable AcquireReply acquireReply) {

        public boolean isBusy() {
            return acquireReply != null && !acquireReply.acquired();
        }
    }

    /** Encodes all changes as a single script argument. */
    public String encodeReleasesAndExtensions() {
        StringBuilder text = new StringBuilder();
        changes.forEach(change -> text.append(change.operation.wireName).append(' ').append(change.expiry.toMillis())
                .append(' ').append(change.owner).append(' '));
        return text.toString();
    }

    public Reply parseReply(List<Long> values) {
        return new Reply(values.subList(0, changes.size()).stream().map(OwnedReply::parse).toList(),
                tokens.isEmpty() ? null : AcquireReply.parseShared(values.get(changes.size())));
    }
}

package io.redislock.internal.protocol;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Several commands for one key that has several holders at once: read locks, or permits of a semaphore. The commands
 * are combined into one call of {@link LockScript#SHARED}, so that the key is written only once. The script first
 * applies the releases and extensions in order, and then runs the acquisition. So the acquisition can take, for
 * example, a permit that the same batch releases.
 *
 * @param changes the releases and extensions of existing leases
 * @param tokens for each lease to acquire, the value that will identify its holder in the key. The list is empty if the
 *     batch acquires nothing.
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

    /**
     * A release or extension of one lease on the key.
     *
     * @param expiry the new expiry of the lease, or zero for a release
     */
    public record ReleaseOrExtension(ReleaseOrExtensionKind operation, String owner, Duration expiry) {
    }

    /**
     * The script's reply to a whole batch.
     *
     * @param changeReplies the reply to each release or extension, in the order in which the batch lists them
     * @param acquireReply the reply to the acquisition, or {@code null} if the batch had no acquisition
     */
    public record Reply(List<OwnedReply> changeReplies, @Nullable AcquireReply acquireReply) {

        /** Returns whether this batch of commands tried to acquire read locks or permits, and got none. */
        public boolean isBusy() {
            return acquireReply != null && !acquireReply.acquired();
        }
    }

    /**
     * Encodes all changes as a single script argument: operation, milliseconds and owner value, separated by spaces.
     */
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

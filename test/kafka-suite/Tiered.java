// SPDX-License-Identifier: Apache-2.0
package suite;

import java.util.*;
import java.util.regex.*;
import net.bytebuddy.asm.Advice;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;

/**
 * The scenarios of tiered storage also check how Kafka does its work. These methods let a scenario
 * go on after such a check, which exceptions.txt must then list.
 */
public class Tiered {
    static final String PACKAGE = "org.apache.kafka.tiered.storage.";
    static final String UTILS = PACKAGE + "utils.TieredStorageTestUtils";
    static final String LIST_OFFSETS = PACKAGE + "actions.ExpectListOffsetsAction";
    static final Pattern READS =
        Pattern.compile("requests count from broker .* (\\d+), but actual count was (\\d+)");
    static final long FAR_MS = 60_000;

    /** The tests end a segment by a full index, but the indexes of reeve-broker have no limit. */
    public static class EndSegments {
        @Advice.OnMethodExit
        static void exit(@Advice.Argument(1) int batches, @Advice.Return Map<String, String> keys) {
            endSegments(batches, keys);
        }
    }

    public static void endSegments(int batches, Map<String, String> keys) {
        final int smallestBatch = 72;
        // Most transactions have larger batches. Those of a delayed fetch can share a millisecond.
        if (Run.current().test.matches("Transactions(?!.*DelayedFetch).*")) {
            keys.put("segment.ms", "1");
        } else {
            keys.put("internal.segment.bytes", String.valueOf(smallestBatch * (batches + 1) - 1));
        }
    }

    /** Whether a check has failed because the broker has read its store less often than Kafka. */
    static boolean readsLess(String message) {
        Matcher counts = READS.matcher(message);
        return counts.find() && Long.parseLong(counts.group(2)) < Long.parseLong(counts.group(1));
    }

    /** DeleteSegmentsTest counts on a record from the future to keep its segment open. */
    static boolean hidesCopy(Run run, RemoteLogSegmentMetadata segment) {
        boolean hides = run.test.startsWith("DeleteSegmentsTest#")
                        && segment.maxTimestampMs() > System.currentTimeMillis() + FAR_MS;
        if (hides) {
            run.tolerate("a record from the future was copied");
        }
        return hides;
    }

    /** DeleteTopicTest waits for the deletion at the leader, which has also made the copy. */
    static Store expectedDeleter(Store actual, RemoteLogSegmentMetadata segment) {
        Run run = actual.run;
        if (!run.test.startsWith("DeleteTopicTest#")) {
            return actual;
        }
        Store leaders = run.nodes.stream().filter(n -> n.id == segment.brokerId()).findFirst()
            .orElseThrow().store;
        if (leaders != actual) {
            run.tolerate("another broker than the leader has deleted");
        }
        return leaders;
    }
}

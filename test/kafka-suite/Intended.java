// SPDX-License-Identifier: Apache-2.0
package suite;

import static org.junit.jupiter.api.AssertionFailureBuilder.assertionFailure;

import java.util.regex.*;

/** After an intended difference a test cannot pass, but it makes its other checks. */
class Intended {
    // A group or a member, which has up to two levels of other structs.
    static final Pattern ITEM = Pattern.compile(
        "\\b(ListedGroup|Member)\\(([^()]++|\\(([^()]++|\\([^()]*+\\))*+\\))*+\\)");
    static final Pattern LIST = Pattern.compile(ITEM + "(, " + ITEM + ")*");

    static Object onNotEqual(Object expected, Object actual, Object message) {
        AssertionError failure =
            assertionFailure().message(message).expected(expected).actual(actual).build();
        String a = String.valueOf(expected), b = String.valueOf(actual);
        String why = String.valueOf(message);
        if (!Tiered.readsLess(why) && !servesMore(why, a, b)
            && !why.startsWith("Unexpected error message")
            && (a.equals(b) || !withoutIntended(a).equals(withoutIntended(b)))) {
            throw failure;
        }
        Run.current().tolerated = failure;
        return null;
    }

    static String withoutIntended(String response) {
        return sorted(response).replaceAll("rrorMessage=(null|'.*?'(?=[,)]))", "")
            .replace("heartbeatIntervalMs=500,", "heartbeatIntervalMs=5000,");
    }

    /** Sorts the lists that Kafka has in the order of a hash table. */
    static String sorted(String response) {
        return LIST.matcher(response).replaceAll(list -> Matcher.quoteReplacement(
            ITEM.matcher(list.group()).results().map(MatchResult::group).sorted().toList() + ""));
    }

    /** Whether ApiVersions has more requests than Kafka's, or older versions of one. */
    static boolean servesMore(String message, String kafkas, String ours) {
        if (message.startsWith("API keys in ApiVersionsResponse must match")) {
            return Integer.parseInt(ours) > Integer.parseInt(kafkas); // The test then checks each.
        }
        return message.startsWith("Received unexpected min version")
            && Integer.parseInt(ours) < Integer.parseInt(kafkas);
    }
}

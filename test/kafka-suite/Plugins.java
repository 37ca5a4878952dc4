// SPDX-License-Identifier: Apache-2.0
package suite;

import static suite.Settings.*;

import java.io.IOException;
import java.util.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;

/** Replaces classes that a test plugs into its servers with settings that decide alike. */
class Plugins {
    static final String STANDARD = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    static final String OF_SERVER =
        "RULE:^O=A server,CN=.*$/server/,RULE:^O=A .*,CN=super-user$/server/,";
    // These name a user after the subject of its certificate.
    static final Map<String, String> MAPPING_RULES = Map.of(
        "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder", OF_SERVER + "DEFAULT",
        "kafka.api.SslAdminIntegrationTest$TestPrincipalBuilder",
        OF_SERVER + "RULE:^O=A .*,CN=client$/client/,RULE:^.*$/ANONYMOUS/");

    static void replace(Settings settings) {
        String builder = settings.text(BUILDER), authorizer = settings.text(AUTHORIZER);
        if (MAPPING_RULES.containsKey(builder)) {
            settings.remove(BUILDER);
            settings.put("ssl.principal.mapping.rules", MAPPING_RULES.get(builder));
        }
        if (builder.endsWith("ReturningAuthorized")) { // Its user may do everything.
            settings.keySet().removeAll(Set.of(BUILDER, AUTHORIZER));
        } else if (authorizer.matches(".*\\$(Test(able)?Standard|KraftTest)Authorizer")) {
            // These refuse only the user Unauthorized, who has no ACL, or watch the standard one.
            settings.put(AUTHORIZER, STANDARD);
        }
    }

    /** The tests of credentials refuse their user only one request, and first create a topic. */
    static void onStarted(Node node) throws IOException {
        if (node.settings.isBroker() && node.run.test.contains("RequestNotAuthorizedTest#")) {
            var topics = new ResourcePattern(ResourceType.TOPIC, "*", PatternType.LITERAL);
            var all = new AccessControlEntry("User:*", "*", AclOperation.ALL,
                                             AclPermissionType.ALLOW);
            new View(node, "authorizer", null).createAcls(List.of(new AclBinding(topics, all)));
        }
    }
}

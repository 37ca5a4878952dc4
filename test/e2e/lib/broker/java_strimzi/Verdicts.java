// SPDX-License-Identifier: Apache-2.0
//
// Asks Strimzi's own handler about tokens. The argument is a file with a JSON list of
// {"options": {...}, "token": "..."}. It prints a list with [user, group, ...] or null for each.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.strimzi.kafka.oauth.common.BearerTokenWithPayload;
import io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler;
import java.io.File;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallback;

public class Verdicts {
    static List<String> verdict(JsonNode given, String token) throws Exception {
        Map<String, String> options = new HashMap<>();
        given.fields().forEachRemaining(e -> options.put(e.getKey(), e.getValue().asText()));
        var handler = new JaasServerOauthValidatorCallbackHandler();
        handler.configure(Map.of(), "OAUTHBEARER", List.of(new AppConfigurationEntry(
                "any", AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, options)));
        var callback = new OAuthBearerValidatorCallback(token);
        try {
            handler.handle(new Callback[] {callback});
        } catch (SaslAuthenticationException refusal) {
            return null;
        }
        var accepted = (BearerTokenWithPayload) callback.token();
        List<String> names = new ArrayList<>(List.of(accepted.principalName()));
        if (accepted.getGroups() != null) {
            names.addAll(new TreeSet<>(accepted.getGroups()));
        }
        return names;
    }

    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        List<List<String>> all = new ArrayList<>();
        for (JsonNode one : json.readTree(new File(args[0]))) {
            all.add(verdict(one.get("options"), one.get("token").asText()));
        }
        System.out.println(json.writeValueAsString(all));
    }
}

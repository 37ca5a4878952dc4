// SPDX-License-Identifier: Apache-2.0
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import software.amazon.msk.auth.iam.IAMClientCallbackHandler;
import software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler;
import software.amazon.msk.auth.iam.internals.AWS4SignedPayloadGenerator;
import software.amazon.msk.auth.iam.internals.IAMSaslClient;

/** Prints what Amazon's library would show to a host, ten times a second, until it gets input. */
public class Signer {
    static List<AppConfigurationEntry> module(String name) {
        return List.of(new AppConfigurationEntry(
            name, AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, Map.of()));
    }

    public static void main(String[] args) throws Exception {
        var keys = new IAMClientCallbackHandler();
        keys.configure(Map.of(), "AWS_MSK_IAM", module("software.amazon.msk.auth.iam.IAMLoginModule"));
        var tokens = new IAMOAuthBearerLoginCallbackHandler();
        tokens.configure(Map.of(), "OAUTHBEARER",
            module("org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"));
        while (System.in.available() == 0 && !System.out.checkError()) {
            var client = new IAMSaslClient("AWS_MSK_IAM", keys, args[0], new AWS4SignedPayloadGenerator());
            System.out.println(new String(client.evaluateChallenge(new byte[0]), StandardCharsets.UTF_8));
            var wanted = new OAuthBearerTokenCallback();
            tokens.handle(new Callback[] {wanted});
            System.out.println(wanted.token().value());
            Thread.sleep(100);
        }
    }
}

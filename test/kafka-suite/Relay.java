// SPDX-License-Identifier: Apache-2.0
package suite;

import java.io.IOException;
import java.net.*;
import java.util.List;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.utils.Utils;

/**
 * Some tests name the user of a connection with a Java class. A relay in front of the listener asks
 * that class, and logs in with the name. The broker then decides what the user may do.
 */
class Relay {
    static final List<String> USERS = List.of("ANONYMOUS", "broker", "client", "server",
        "Unauthorized", "ThrottledPrincipal", "UnboundedPrincipal");

    final ServerSocket server;

    Relay(String listener, String builderClass, int from, int to) throws Exception {
        var builder = Utils.newInstance(builderClass, KafkaPrincipalBuilder.class);
        var context = new PlaintextAuthenticationContext(Node.LOOPBACK, listener);
        server = new ServerSocket(from, 50, Node.LOOPBACK);
        background(() -> {
            while (true) {
                Socket client = server.accept();
                background(() -> serve(client, to, builder.build(context).getName()));
            }
        });
    }

    static void serve(Socket client, int port, String user) throws IOException {
        try (client; Socket broker = new Socket(Node.LOOPBACK, port)) {
            client.setTcpNoDelay(true);
            broker.setTcpNoDelay(true);
            Probe.login(broker, user);
            background(() -> {
                try (broker) {
                    client.getInputStream().transferTo(broker.getOutputStream());
                }
            });
            broker.getInputStream().transferTo(client.getOutputStream());
        }
    }

    void close() {
        Utils.closeQuietly(server, "relay");
    }

    interface Work {
        void run() throws IOException;
    }

    static void background(Work work) {
        new Thread(() -> {
            try {
                work.run();
            } catch (IOException closed) {
                // Each of these threads ends when its socket is closed.
            }
        }).start();
    }
}

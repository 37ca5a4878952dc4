// SPDX-License-Identifier: Apache-2.0
package suite;

import java.util.*;
import org.apache.kafka.common.config.types.Password;

/** The settings of a node: those of the test, and the changes that a process of its own needs. */
class Settings extends Properties {
    static final String BUILDER = "principal.builder.class", AUTHORIZER = "authorizer.class.name";
    static final String PROTOCOLS = "listener.security.protocol.map";
    static final String VOTERS = "controller.quorum.voters";
    static final String SHIM = "SHIM"; // The name of the shim's own listener, and of its user.

    final Node node;
    final Map<String, Integer> ports = new LinkedHashMap<>();
    final Map<String, String> protocols = new LinkedHashMap<>();
    String shimListener; // Where the shim sends its requests.

    Settings(Node node) {
        this.node = node;
        node.shared.brokerConfig().originals().forEach((key, value) -> {
            if (value != null) {
                put(key, format(value));
            }
        });
    }

    static String format(Object value) {
        if (value instanceof Collection<?> list) {
            return String.join(",", list.stream().map(Settings::format).toList());
        }
        if (value instanceof Password password) {
            return password.value();
        }
        return value instanceof Class<?> type ? type.getName() : value.toString();
    }

    String text(String key) {
        return getProperty(key, "");
    }

    List<String> list(String key) {
        return text(key).isEmpty() ? List.of() : List.of(text(key).split("\\s*,\\s*"));
    }

    void append(String key, String separator, String value) {
        put(key, text(key).isEmpty() ? value : text(key) + separator + value);
    }

    boolean isBroker() {
        return text("process.roles").contains("broker");
    }

    boolean hasAuthorizer() {
        return !text(AUTHORIZER).isEmpty();
    }

    int firstPort() {
        return ports.values().iterator().next();
    }

    void adapt() throws Exception {
        Plugins.replace(this);
        adaptListeners();
        if (node.controller != null) {
            node.controller.socketServerFirstBoundPortFuture().complete(firstPort());
        }
        if (text(VOTERS).endsWith(":0")) {
            remove(VOTERS);
            node.shared.controllerQuorumVotersFuture().get().forEach(
                (voter, address) -> append(VOTERS, ",", voter + "@localhost:" + address.getPort()));
        }
        if (text("log.dirs").isEmpty() && text("log.dir").isEmpty()) {
            put("log.dirs", text("metadata.log.dir"));
        }
        if (node.run.test.startsWith("DynamicBroker")) { // Otherwise no password is stored.
            put("password.encoder.secret", "a secret of the tests");
        }
        if (toString().contains("OAUTHBEARER")) { // Kafka accepts these without a key.
            put("sasl.oauthbearer.allow.unsigned", "true");
        }
        if (isBroker() && text("remote.log.storage.system.enable").equals("true")) {
            adaptStore();
        }
        put("console.listener", "off");
        put("metrics.listener", node.page.address());
    }

    /** Puts a Store in the place of the test's classes for tiered storage. */
    void adaptStore() throws Exception {
        String prefix = getProperty("remote.log.storage.manager.impl.prefix", "rsm.config.");
        node.store = new Store(node, getProperty(prefix + "dir", "store-" + node.run.hashCode()));
        keySet().removeIf(key -> key.toString().startsWith(prefix)
                                 || key.toString().matches("remote.log.*class.name"));
        // Kafka has neither a backup nor undelete, which keep the segments that a test deletes.
        put("remote.log.backup.max.lag.ms", "-1");
        putIfAbsent("log.segment.delete.delay.ms", "0");
        node.store.keys().forEach((key, value) -> put(prefix + key, value));
    }

    /** Chooses real ports for port 0, and adds a listener if none is open to the shim. */
    void adaptListeners() throws Exception {
        list(PROTOCOLS).forEach(p -> protocols.put(p.split(":")[0].toUpperCase(), p.split(":")[1]));
        List<String> listeners = list("listeners");
        List<String> ofControllers =
            list("controller.listener.names").stream().map(String::toUpperCase).toList();
        ofControllers.forEach(name -> protocols.putIfAbsent(name, "PLAINTEXT"));
        keySet().removeAll(Set.of("listeners", PROTOCOLS));
        if (isBroker()) {
            remove("advertised.listeners");
        }
        for (String listener : listeners) {
            String name = listener.split(":")[0].toUpperCase();
            int port = Integer.parseInt(listener.replaceAll(".*:", ""));
            protocols.putIfAbsent(name, name);
            listen(name, port == 0 ? node.cluster.port(node.id, name) : port,
                   !ofControllers.contains(name) && protocols.get(name).equals("PLAINTEXT"));
        }
        if (isBroker() && shimListener == null) {
            shimListener = SHIM;
            demandLogin(SHIM);
            listen(SHIM, node.cluster.port(node.id, SHIM), false);
        }
        // ClientOAuthIntegrationTest gives its brokers no token with which they could log in.
        if (!node.relays.isEmpty() || isBroker() && node.run.test.startsWith("ClientOAuth")) {
            remove("security.inter.broker.protocol");
            put("inter.broker.listener.name", SHIM);
            put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        }
        if (!node.relays.isEmpty() || !isBroker() && containsKey(BUILDER)) {
            keySet().removeIf(key -> key.toString().endsWith(BUILDER));
            append("super.users", ";", "User:ANONYMOUS"); // The nodes, on a controller's listener.
        }
        if (hasAuthorizer()) {
            append("super.users", ";", "User:" + SHIM);
        }
        protocols.forEach((name, protocol) -> append(PROTOCOLS, ",", name + ":" + protocol));
    }

    void listen(String name, int port, boolean isPlainForClients) throws Exception {
        String builder = getProperty(prefix(name) + BUILDER, text(BUILDER));
        int bound = port;
        if (isPlainForClients && !builder.isEmpty()) {
            bound = node.cluster.port(node.id, name + " behind a relay");
            node.relays.add(new Relay(name, builder, port, bound));
            demandLogin(name);
        } else if (isPlainForClients && shimListener == null && !hasAuthorizer()) {
            shimListener = name;
        }
        ports.put(name, port);
        append("listeners", ",", name + "://localhost:" + bound);
        if (isBroker()) {
            append("advertised.listeners", ",", name + "://localhost:" + port);
        }
    }

    static String prefix(String listener) {
        return "listener.name." + listener.toLowerCase() + ".";
    }

    void demandLogin(String listener) {
        String key = prefix(listener) + "plain.sasl.jaas.config";
        protocols.put(listener, "SASL_PLAINTEXT");
        put(prefix(listener) + "sasl.enabled.mechanisms", "PLAIN");
        put(key, "org.apache.kafka.common.security.plain.PlainLoginModule required");
        Relay.USERS.forEach(user -> append(key, " ", "user_" + user + "=\"x\""));
        append(key, " ", "user_%s=\"x\" username=\"%1$s\" password=\"x\";".formatted(SHIM));
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// Prints what Kafka makes of configuration files, without starting a server. `record` runs it.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.storage.internals.log.LogConfig;

public class ConfigRecorder {
    static void printKeys(String resource, Map<String, ConfigDef.ConfigKey> keys) {
        for (ConfigDef.ConfigKey k : new TreeMap<>(keys).values()) {
            String value = k.hasDefault() ? ConfigDef.convertToString(k.defaultValue, k.type) : null;
            System.out.println(String.join("\t", k.internalConfig ? "internal" : resource, k.name,
                k.type.name(), value == null ? "null" : value));
        }
    }

    // Each line of the input is a file, with tabs in place of its line ends.
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            Properties p = new Properties();
            p.load(new StringReader(line.replace('\t', '\n')));
            try {
                KafkaConfig.fromProps(p, false);
                System.out.println("accepted");
            } catch (RuntimeException e) {
                System.out.println("refused");
                System.err.println(line.substring(line.lastIndexOf('\t') + 1) + ": " + e.getMessage());
            }
        }
        printKeys("broker", KafkaConfig.configDef().configKeys());
        printKeys("topic", LogConfig.configKeys());
    }
}

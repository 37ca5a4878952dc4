// SPDX-License-Identifier: Apache-2.0
//
// Runs Kafka's server with a server.properties.
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.common.utils.Time;
import scala.Option;

public final class KafkaRunner extends Runner {
    private KafkaServer server;

    public static void main(String[] args) throws Exception {
        new KafkaRunner().serve();
    }

    @Override
    void start(String path) throws Exception {
        server = new KafkaServer(KafkaConfig.fromProps(read(path)), Time.SYSTEM, Option.empty(),
            false);
        server.startup();
    }

    @Override
    void stop() {
        new Thread(server::shutdown).start(); // it waits for seconds
    }
}

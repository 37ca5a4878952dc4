// SPDX-License-Identifier: Apache-2.0
//
// Runs Apache's client with a file of its properties. The property "server" says where it connects.
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.common.ClientX509Util;

public final class ClientRunner extends Runner {
    private ZooKeeper client;

    public static void main(String[] args) throws Exception {
        new ClientRunner().serve();
    }

    @Override
    void start(String path) throws Exception {
        ZKClientConfig config = new ZKClientConfig();
        read(path).forEach((key, value) -> config.setProperty((String) key, (String) value));
        // The client itself would only log a store that it cannot read, and try again.
        try (ClientX509Util util = new ClientX509Util()) {
            util.createNettySslContextForClient(config);
        }
        client = new ZooKeeper(config.getProperty("server"), 60000, event -> { }, config);
    }

    @Override
    void stop() {
        ZooKeeper closing = client;
        client = null;
        if (closing == null) {
            return;
        }
        new Thread(() -> { // it waits for a server that is gone
            try {
                closing.close();
            } catch (InterruptedException e) {
                e.printStackTrace();
            }
        }).start();
    }
}

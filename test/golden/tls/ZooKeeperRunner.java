// SPDX-License-Identifier: Apache-2.0
//
// Runs Apache's server with a zoo.cfg, until it leads.
import java.util.Properties;
import java.util.concurrent.FutureTask;
import org.apache.zookeeper.server.auth.ProviderRegistry;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;
import org.apache.zookeeper.server.quorum.QuorumPeerMain;
import org.apache.zookeeper.util.ServiceUtils;

public final class ZooKeeperRunner extends Runner {
    private final Properties clean = (Properties) System.getProperties().clone();
    private volatile QuorumPeer peer;
    private volatile boolean exited;

    public static void main(String[] args) throws Exception {
        new ZooKeeperRunner().serve();
    }

    @Override
    void start(String path) throws Exception {
        // The settings of the previous server are in properties and in its provider for x509.
        System.setProperties((Properties) clean.clone());
        ProviderRegistry.reset();
        ServiceUtils.setSystemExitProcedure(code -> exited = true);
        exited = false;
        peer = null;
        QuorumPeerConfig config = new QuorumPeerConfig();
        config.parse(path);
        QuorumPeerMain main = new QuorumPeerMain() {
            @Override
            protected QuorumPeer getQuorumPeer() throws javax.security.sasl.SaslException {
                peer = super.getQuorumPeer();
                return peer;
            }
        };
        FutureTask<Void> run = new FutureTask<>(() -> {
            main.runFromConfig(config);
            return null;
        });
        new Thread(run).start();
        while (peer == null || peer.getZabState() != QuorumPeer.ZabState.BROADCAST) {
            if (run.isDone() || exited) {
                throw new IllegalStateException("the server has ended " + (exited ? "" : run.get()));
            }
            Thread.sleep(10);
        }
    }

    @Override
    void stop() {
        if (peer != null) {
            peer.shutdown();
        }
    }
}

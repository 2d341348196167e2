// A contender for real_elections.py. It prints a line whenever Curator makes it the leader.
// The arguments are the server's address and the session timeout in ms.

import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.RetryForever;

public class Latch {
    public static void main(String[] arguments) throws Exception {
        int sessionMs = Integer.parseInt(arguments[1]);
        var client = CuratorFrameworkFactory.newClient(
            arguments[0], sessionMs, sessionMs, new RetryForever(100));
        client.start();
        client.blockUntilConnected();
        var latch = new LeaderLatch(client, "/election");
        latch.addListener(new LeaderLatchListener() {
            public void isLeader() {
                System.out.println("became leader at " + latch.getOurPath());
            }

            public void notLeader() {}
        });
        latch.start();
        System.out.println("joined the election");
        Thread.currentThread().join();
    }
}

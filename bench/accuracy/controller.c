// A contender for real_elections.py that behaves like Kafka's controller. It leads while it owns an
// ephemeral znode, and gives up only when its session expires. It uses ZooKeeper's C client, because
// the Java client waits up to a second before it reconnects, which does not shrink with the session.
// The arguments are the server's address and the session timeout in ms.

#define THREADED
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <zookeeper/zookeeper.h>

static sem_t changed;

static void watcher(zhandle_t* handle, int type, int state, const char* path, void* context) {
    sem_post(&changed);
}

int main(int count, char** arguments) {
    setvbuf(stdout, NULL, _IOLBF, 0);
    sem_init(&changed, 0, 0);
    puts("joined the election");
    for (;;) {
        zhandle_t* handle = zookeeper_init(arguments[1], watcher, atoi(arguments[2]), 0, 0, 0);
        int leads = 0;
        while (sem_wait(&changed), zoo_state(handle) != ZOO_EXPIRED_SESSION_STATE) {
            struct Stat lock;
            int result = leads ? ZCONNECTIONLOSS : ZNONODE;
            while (result == ZNONODE) {
                zoo_create(handle, "/controller", "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, 0, 0);
                result = zoo_exists(handle, "/controller", 1, &lock);
            }
            if (result == ZOK && lock.ephemeralOwner == zoo_client_id(handle)->client_id) {
                printf("became leader at %lld\n", (long long)lock.czxid);
                leads = 1;
            }
        }
        zookeeper_close(handle);
    }
}

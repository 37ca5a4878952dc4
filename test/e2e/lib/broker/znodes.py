# SPDX-License-Identifier: Apache-2.0
"""The brokers' znodes in an external coordination service, and who may read them."""
import contextlib

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError

DIGEST = "org.apache.zookeeper.server.auth.DigestLoginModule required"
JAAS = f"""
Server {{ {DIGEST} user_kafka="zk-secret"; }};
Client {{ {DIGEST} username="kafka" password="zk-secret"; }};
KafkaServer {{ org.apache.kafka.common.security.plain.PlainLoginModule required
    username="broker" password="b-secret" user_broker="b-secret"; }};
"""


@contextlib.contextmanager
def session(hosts):
    with contextlib.closing(KazooClient(hosts, timeout=60)) as client:
        client.start(60)
        try:
            yield client
        finally:
            client.stop()


def plant_znodes(server, znodes):
    with session(server.hosts) as client:
        for path, data in znodes.items():
            client.create(path, data, makepath=True)


def open_to_guests(guest, path):
    """The nodes that a guest can read, and whether it can change each."""
    try:
        found = {path: any(a.id.scheme == "world" and a.perms != 1
                           for a in guest.get_acls(path)[0])}
        for child in guest.get_children(path):
            found |= open_to_guests(guest, f"{path}/{child}")
    except NoAuthError:
        return {}
    return found


def check_znodes(guest):
    found = open_to_guests(guest, "/kafka")
    assert [path for path, writable in found.items() if writable] == ["/kafka/consumers"]
    assert "/kafka/brokers/topics/t/partitions/0/state" in found
    assert "/kafka/config/users" not in found

# SPDX-License-Identifier: Apache-2.0
"""ApiVersions has the requests and features of Kafka 4.4, with all their versions."""
import kwire
import pytest
from cluster import Cluster
from kafka_java import Kafka4


def table(text):
    """Of words KEY:FIRST-LAST."""
    return {int(key): tuple(map(int, versions.split("-")))
            for key, versions in (word.split(":") for word in text.split())}


# What Kafka 4.4.0 lists. The last test compares these with a running one.
KAFKA_BROKER = table("""
    0:0-13 1:4-18 2:1-11 3:0-13 8:2-10 9:1-10 10:0-6 11:0-9 12:0-4 13:0-5 14:0-5 15:0-6 16:0-5
    17:0-1 18:0-5 19:2-7 20:1-6 21:0-2 22:0-5 23:2-4 24:0-5 25:0-4 26:0-5 27:1-2 28:0-6 29:1-3
    30:1-3 31:1-3 32:1-4 33:0-2 34:1-2 35:1-5 36:0-2 37:0-3 38:1-3 39:1-2 40:1-2 41:1-3 42:0-3
    43:0-2 44:0-1 45:0-1 46:0-0 47:0-0 48:0-1 49:0-1 50:0-0 51:0-0 55:0-2 57:0-2 60:0-2 61:0-0
    64:0-0 65:0-0 66:0-2 68:0-1 69:0-1 74:0-1 75:0-0 76:1-1 77:1-1 78:1-2 79:1-2 80:0-1 81:0-0
    83:0-0 84:0-0 85:0-1 86:0-0 87:0-1 88:0-1 89:0-1 90:0-1 91:0-0 92:0-0 93:0-0 94:0-0""")
KAFKA_CONTROLLER = table("""
    1:4-18 17:0-1 18:0-5 19:2-7 20:1-6 29:1-3 30:1-3 31:1-3 32:1-4 33:0-2 36:0-2 37:0-3 38:1-3
    39:1-2 40:1-2 41:1-3 43:0-2 44:0-1 45:0-1 46:0-0 49:0-1 50:0-0 51:0-0 52:0-2 53:0-1 54:0-1
    55:0-2 56:2-3 57:0-2 58:0-0 59:0-1 60:0-2 62:0-4 63:0-2 64:0-0 67:0-0 70:0-0 73:0-0 80:0-1
    81:0-0 82:0-0 94:0-0""")
KAFKA_FEATURES = {"eligible.leader.replicas.version": (0, 1), "group.version": (0, 1),
                  "kraft.version": (0, 1), "metadata.version": (7, 33), "share.version": (0, 2),
                  "streams.version": (0, 1), "transaction.version": (0, 2)}
# Kafka lists these only with a plug-in that receives the metrics of clients.
TELEMETRY = table("71:0-0 72:0-0")
# The brokers of a cluster send each other the requests of ZooKeeper mode, and Envelope.
OURS_OF_BROKER = {4, 5, 6, 7, 56, 58, 67}
OURS_OF_CONTROLLER = {48, 30000}  # DescribeClientQuotas and Hello
# Only Kafka's own nodes send these to a controller: those of Raft, those with which a broker
# registers and reports, and Envelope with those that come only in an envelope.
OF_KAFKAS_NODES = {1, 52, 53, 54, 59, 82, 56, 62, 63, 67, 70, 73, 58, 38, 39, 40, 41}


def listed(port):
    """The requests and the features."""
    answer = kwire.ask(port, "api_versions", 4, client_software_name="a",
                       client_software_version="1")
    return ({k["api_key"]: (k["min_version"], k["max_version"]) for k in answer["api_keys"]},
            {f["name"]: (f["min_version"], f["max_version"])
             for f in answer["supported_features"]})


def assert_covers(ours, kafkas):
    """We also serve versions that Kafka 4 has dropped, and none that it has not released."""
    for key, (first, last) in kafkas.items():
        assert ours[key][0] <= first, key
        assert ours[key][1] == last, key


def test_both_listeners_list_what_kafka_lists(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node = c.start().nodes[0]
        requests, features = listed(node.port)
        kafkas = KAFKA_BROKER | TELEMETRY
        assert len(kafkas) == 79
        assert requests.keys() == kafkas.keys() | OURS_OF_BROKER
        assert_covers(requests, kafkas)
        assert features == KAFKA_FEATURES

        requests, features = listed(node.controller_port)
        kafkas = {key: v for key, v in KAFKA_CONTROLLER.items() if key not in OF_KAFKAS_NODES}
        assert requests.keys() == kafkas.keys() | OURS_OF_CONTROLLER
        assert_covers(requests, kafkas)
        assert features == KAFKA_FEATURES


@pytest.mark.long
def test_the_tables_are_those_of_kafka(tmp_path):
    kafka = Kafka4(tmp_path, {})
    controller = int(kafka.conf.read_text().partition("CONTROLLER://127.0.0.1:")[2].split()[0])
    try:
        kafka.start()
        assert listed(kafka.port) == (KAFKA_BROKER, KAFKA_FEATURES)
        assert listed(controller) == (KAFKA_CONTROLLER, KAFKA_FEATURES)
    finally:
        kafka.kill()

# SPDX-License-Identifier: Apache-2.0
"""What a user of kcat does, and what a broker has to survive."""
import signal
import socket
import time

from brokers import kcat
from harness import free_port, poll_until
from kcat_steps import consume


def lines(n, tag="line"):
    return "".join(f"{tag} {i}\n" for i in range(n))


def test_list(broker):
    line = f"broker 0 at {broker.address} (controller)"
    poll_until(lambda: line in kcat(broker, "-L"), 10, broker.log)


def test_keys_headers_and_codecs(broker):
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        topic = f"codec-{codec}"
        kcat(broker, "-P", "-t", topic, "-z", codec, "-K:", "-H", "h=1", stdin="k:v\n" * 50)
        got = consume(broker, topic, "-f", "%k=%s %h\n")
        assert got == "k=v h=1\n" * 50


def test_large_messages(broker):
    value = "x" * 900_000 + "\n"
    kcat(broker, "-P", "-t", "large", stdin=value * 3)
    assert consume(broker, "large") == value * 3


def test_what_is_no_client(broker):
    """A browser, a TLS client and a port scanner lose their connection and nothing else happens."""
    for data in (b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
                 b"\x7f\xff\xff\xff", b"\x00\x00\x00\x09hello\r\n\r\n"):
        with socket.create_connection(("127.0.0.1", broker.port), timeout=10) as s:
            s.sendall(data)
            assert s.recv(100) == b""
    assert "speaks HTTP" in broker.log()
    kcat(broker, "-L")


def test_kill_and_start_again(make_broker):
    """What was acknowledged is there after kill -9, and the broker serves at once."""
    b = make_broker()
    for round_ in range(3):
        kcat(b, "-P", "-t", "t", stdin=lines(500, f"round {round_}"))
        b.restart(kill=True)
    assert consume(b, "t") == "".join(lines(500, f"round {i}") for i in range(3))
    b.stop()


def test_clean_restart(make_broker):
    b = make_broker(num_partitions=4)
    kcat(b, "-P", "-t", "t", stdin=lines(100))
    b.restart()
    assert sorted(consume(b, "t").splitlines()) == sorted(lines(100).splitlines())
    kcat(b, "-P", "-t", "t", stdin=lines(100))
    assert len(consume(b, "t").splitlines()) == 200
    b.stop()


def test_without_the_coordination_service(make_server, make_broker):
    """Clients go on while it is away; new topics come when it is back."""
    zk = make_server({"tickTime": 500})
    b = make_broker(zookeeper=f"127.0.0.1:{zk.port}/kafka/one", broker_id=5)
    kcat(b, "-P", "-t", "t", stdin="before\n")
    zk.stop()
    b.wait_logged("no connection to the coordination service")
    kcat(b, "-P", "-t", "t", stdin="meanwhile\n")
    assert consume(b, "t") == "before\nmeanwhile\n"
    zk.start()
    b.wait_logged("connected to the coordination service again")
    kcat(b, "-P", "-t", "new", stdin="after\n")
    assert consume(b, "new") == "after\n"
    b.stop()


def test_a_copy_of_a_running_broker_stops(make_server, make_broker):
    """It has the same address, but other directories, so it leaves the registration alone."""
    same = {"zookeeper": make_server({"tickTime": 500}).hosts, "broker_id": 1,
            "zookeeper_session_timeout_ms": 4000,
            "advertised_listeners": f"PLAINTEXT://127.0.0.1:{free_port()}"}
    first = make_broker(**same)
    first.wait_logged("registered as broker 1")
    copy = make_broker(**same)
    assert copy.process.wait(30) == 1
    assert "broker.id=1 belongs to another broker that runs" in copy.log()
    assert "somebody has deleted" not in first.log()
    first.stop()


def test_a_lost_session(make_server, make_broker):
    """A broker that was suspended for too long takes its place in the cluster again."""
    zk = make_server({"tickTime": 500})
    b = make_broker(zookeeper=zk.hosts, broker_id=1, zookeeper_session_timeout_ms=1000)
    kcat(b, "-P", "-t", "t", stdin="before\n")
    b.process.send_signal(signal.SIGSTOP)
    time.sleep(3)  # the servers end the session after 1 s
    b.process.send_signal(signal.SIGCONT)
    b.wait_logged("controller of the cluster, epoch 2")
    kcat(b, "-P", "-t", "new", stdin="after\n")
    assert consume(b, "t") + consume(b, "new") == "before\nafter\n"
    b.stop()

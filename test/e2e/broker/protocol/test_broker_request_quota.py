# SPDX-License-Identifier: Apache-2.0
"""Each request counts for request_percentage, and its response tells the delay."""
import kwire
from cluster import Cluster
from harness import poll_until

# The time of one request is above this, however fast the machine is.
TINY = [{"entity": [{"entity_type": "client-id", "entity_name": None}],
         "ops": [{"key": "request_percentage", "value": 1e-9}]}]


def empty(struct):
    """The values of a request that names nothing. Produce must ask for a response."""
    structs = kwire.tables()[0]
    return {f.name: 1 if f.name == "acks" else empty(f.kind) for f in structs[struct]
            if f.name == "acks" or (f.kind in structs and not f.many and not f.maybe)}


def throttle_ms(port, name, version):
    """On a new connection, which need not wait for the last delay. Each request has its account."""
    with kwire.Conn(port, client=name) as conn:
        return conn.ask(name, version, empty(name + "_request"))["throttle_time_ms"]


def test_each_request_is_throttled(tmp_path):
    structs, apis = kwire.tables()
    with Cluster(tmp_path, ["broker,controller"]) as c:
        port = c.start().nodes[0].port
        listed = {k["api_key"]: k["max_version"]
                  for k in kwire.ask(port, "api_versions")["api_keys"]}
        kwire.ask(port, "alter_client_quotas", 1, entries=TINY)
        poll_until(lambda: throttle_ms(port, "metadata", 12))
        versions = {name: listed[api.key] for name, api in apis.items() if api.key in listed
                    and any(f.name == "throttle_time_ms" for f in structs[name + "_response"])}
        assert len(versions) > 60
        for name, version in versions.items():
            throttle_ms(port, name, version)  # Its time is known only after its response.
        assert [name for name, v in versions.items() if not throttle_ms(port, name, v)] == []

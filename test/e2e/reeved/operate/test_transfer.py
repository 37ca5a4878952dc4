# SPDX-License-Identifier: Apache-2.0
"""The leadership goes to a named server."""
import json

import ensemble
import harness
import pytest
import zk
from backups import run

pytestmark = pytest.mark.reeve_only(reason="Apache's server cannot name a successor")


def start(make_ensemble, members, reeves):
    more = {sid: {"admin.enableServer": "true", "admin.serverPort": harness.free_port()}
            for sid in reeves}
    servers = make_ensemble(members, per_member=more).start(leader=3)

    def transfer(at, to, code=0):
        return run("admin", "transfer", "--to", str(to),
                   f"127.0.0.1:{more[at]['admin.serverPort']}", code=code)
    return servers, transfer


def test_any_server_takes_the_request_and_clients_stay(make_ensemble):
    servers, transfer = start(make_ensemble, "RRRRo", (1, 2, 3, 4))
    clients = [ensemble.connect(server) for server in servers]
    for step, (at, to) in enumerate([(1, 3), (3, 2), (3, 1), (4, 3), (2, 2)]):
        assert json.loads(transfer(at, to))["leader_id"] == to
        for i, client in enumerate(clients):
            assert client.err(zk.CREATE, zk.create_request(f"/{step}-{i}")) == 0
        assert servers.wait_leader().sid == to
    assert "it is an observer" in transfer(1, 4, code=1)
    assert "is an observer" in harness.four_letter(servers[4].port, "rqld")
    assert "not a member" in transfer(2, 9, code=1)
    servers[3].stop()
    assert "it is down" in transfer(1, 3, code=1)
    transfer(2, 1)


@pytest.mark.long
def test_apache_takes_the_leadership_but_does_not_give_it(make_ensemble):
    servers, transfer = start(make_ensemble, "RARAA", (1, 3))
    for to in (1, 3, 2):
        transfer(1, to)
        servers.wait_serving()
        assert servers.wait_leader().sid == to
    assert "cannot name a successor" in transfer(1, 3, code=1)

# SPDX-License-Identifier: Apache-2.0
"""Elections that recur end the session of a dead client, and not that of a living one."""
import time

import ensemble
import harness
import pytest
import zk

# A leader that restarted the clocks would have to last for 18 s to expire a session.
CONFIG = {"suspicionTimeout": 3000}
TIMEOUT_MS = 6000
OBSERVER = 4


@pytest.mark.long
@pytest.mark.parametrize("fate", ["closed", "silent", "server gone"])
def test_a_dead_client_behind_an_observer_master_loses_its_lock(make_ensemble, fate):
    config = dict(CONFIG, observerMasterPort=harness.free_port())
    e = make_ensemble("RRRRo", own_hosts=True, config=config).start()
    dead = ensemble.connect(e[OBSERVER], timeout_ms=TIMEOUT_MS)
    sent = time.monotonic()
    dead.create("/dead", flags=zk.EPHEMERAL)
    living = ensemble.connect(e[1], timeout_ms=60000)
    living.create("/living", flags=zk.EPHEMERAL)
    if fate == "closed":
        dead.drop()
    elif fate == "server gone":
        e[OBSERVER].kill()
    voters = e.others(e[OBSERVER])

    while living.exists("/dead"):
        assert time.monotonic() < sent + 120, e.words()
        living.drop()
        time.sleep(1)  # the length of a term
        leader = e.wait_leader(voters)
        leader.kill()
        e.wait_leader([m for m in voters if m is not leader])
        leader.start()
        e.wait_serving(voters)
        living = ensemble.connect(e[1], timeout_ms=60000, session=living.session)

    assert time.monotonic() - sent >= TIMEOUT_MS / 1000
    assert living.exists("/living")
    living.close()
    dead.drop()

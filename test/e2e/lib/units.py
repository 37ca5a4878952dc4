# SPDX-License-Identifier: Apache-2.0
"""How pytest-xdist divides the tests among its workers.

A file is one unit of work, because its tests share servers and compiled programs. In the files of
ALONE the tests are long and share nothing, so there each test is a unit. The longest units come
first, so that no worker has a long one left when the others have finished.
"""
import os

ALONE = ["test_broker_takeover.py", "test_mixed.py", "test_datadir.py", "test_takeover_folders.py",
         "test_observer_master.py", "test_linear.py", "test_differential.py", "test_partition.py",
         "test_reconfig.py", "test_tls_verdicts.py", "test_foreign.py"]
# The order in which units begin. All others are shorter.
ORDER = ["test_broker_upgrade.py", "test_broker_modes.py",
         "test_recipes_locks.py", "test_kafka.py", "test_clib.py", "test_reeve_hold.py",
         "test_recipes_queues.py", "test_ensemble.py", "test_curator.py", *ALONE,
         "test_peers.py", "test_recipes_naming.py", "test_peers_protocol.py",
         "test_reeve_monitor.py", "test_broker_java.py", "test_broker_kcat.py",
         "test_broker_groups.py"]


def file_of(test):
    return os.path.basename(test.partition("::")[0])


def rank(test):
    name = file_of(test)
    return ORDER.index(name) if name in ORDER else len(ORDER)


def make_scheduler(config, log):
    from xdist.scheduler import LoadScopeScheduling

    class Units(LoadScopeScheduling):
        def _split_scope(self, nodeid):
            return nodeid if file_of(nodeid) in ALONE else nodeid.partition("::")[0]

    return Units(config, log)

# SPDX-License-Identifier: Apache-2.0
"""Reading and changing the features of a cluster, through the port of one of its nodes."""

from harness import poll_until
from kwire import ask

UPGRADE, DOWNGRADE = 1, 2
OF_KRAFT = ("metadata.version", "kraft.version")


def versions(port):
    return ask(port, "api_versions", 4, client_software_name="a", client_software_version="1")


def supported(port):
    return {f["name"]: f["max_version"] for f in versions(port).get("supported_features", [])
            if f["name"] not in OF_KRAFT}


def in_force(port, of_kraft=False):
    return {f["name"]: f["max_version_level"] for f in versions(port).get("finalized_features", [])
            if (f["name"] in OF_KRAFT) == of_kraft}


def epoch(port):
    return versions(port)["finalized_features_epoch"]


def update(port, levels, kind=UPGRADE):
    """Returns the text of the error, or None."""
    answer = ask(port, "update_features", 2, feature_updates=[
        {"feature": name, "max_version_level": level, "upgrade_type": kind}
        for name, level in levels.items()])
    assert bool(answer["error_code"]) == bool(answer["error_message"]), answer
    return answer["error_message"]


def wait_for(port, levels):
    poll_until(lambda: in_force(port) == levels, 30, lambda: f"{in_force(port)} is not {levels}")

# SPDX-License-Identifier: Apache-2.0
"""Requests to a node's metrics.listener."""
import urllib.error
import urllib.request

from harness import poll_until


def get(address, path):
    """Returns the status and the body. The status is 0 if nobody listens."""
    client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with client.open(address + path, timeout=30) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()
    except OSError:
        return 0, ""


def readiness(node):
    return get(node.properties["metrics.listener"], "/readyz")


def await_ready(*some):
    for node in some:
        poll_until(lambda n=node: readiness(n)[0] == 200, 30, lambda n=node: readiness(n)[1])

# SPDX-License-Identifier: Apache-2.0
"""A controller whose own files are damaged."""
import shutil
from pathlib import Path

import pytest
from cluster import Cluster
from harness import poll_until


@pytest.mark.parametrize(("right", "wrong"), [(b":2:", b":6:"), (b"node-2", b"node-3")],
                         ids=["port", "host"])
def test_a_damaged_membership_is_named_and_fetched_again(tmp_path, right, wrong):
    with Cluster(tmp_path, ["controller"] * 3) as c:
        c.name_voters(c.nodes)
        c.start()
        node = c.nodes[0]
        folder = Path(node.data, "reeve-quorum")
        for each in c.nodes:
            poll_until(lambda n=each: "leads the controllers" in n.log(0), 30, c.logs)
        node.kill()
        name = (folder / "ensemble.cfg").read_text().strip().rpartition("/")[2].rpartition("=")[2]
        whole = (folder / name).read_bytes()
        assert right in whole
        (folder / name).write_bytes(whole.replace(right, wrong, 1))
        node.launch()
        poll_until(lambda: f"{name} is damaged" in node.log(0), 30, node.log)
        node.kill()
        shutil.rmtree(folder)
        served = node.log(0).count("leads the controllers")
        node.launch()
        poll_until(lambda: node.log(0).count("leads the controllers") > served, 30, c.logs)
        c.stop()


def test_a_wrong_founding_id_is_corrected_or_named(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node = c.start().nodes[0]
        node.stop()
        file = Path(node.data, "reeve-quorum", "nodes")

        def rot(letters):
            text = bytearray(file.read_bytes())
            for at in range(len("founding.id="), len("founding.id=") + letters):
                text[at] = ord("B" if text[at] == ord("A") else "A")
            file.write_bytes(text)

        founding_id = file.read_text().splitlines()[0]
        rot(1)
        node.start()
        node.stop()
        assert "nodes has a damaged byte, which is corrected" in node.log(0)
        assert file.read_text().splitlines()[0] == founding_id
        rot(2)
        node.launch()
        poll_until(lambda: f"{file}: " in node.log(0), 30, node.log)
        assert node.process.wait(30) != 0

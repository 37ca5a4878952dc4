# SPDX-License-Identifier: Apache-2.0
"""The same requests get the same answers as from Apache Kafka.

`make kafka-answers` has recorded Kafka's in test/golden/kafka. answers.py names the files, and
those with the intended differences and their reasons.
"""
import os

import answers
import pytest
from cluster import Cluster


def check(ours, recorded, differences):
    theirs = answers.read(os.path.join(answers.GOLDEN, recorded))
    wrong, idle = answers.compare(theirs, ours, differences=differences)
    assert not wrong, f"{len(wrong)} answers differ:\n" + "\n".join(wrong[:40])
    assert not idle, f"no difference needs these rows: {idle}"


def test_same_answers(make_broker):
    b = make_broker(**{k.replace(".", "_"): v for k, v in answers.SETTINGS.items()})
    ours = answers.play(b.port)
    b.stop()
    check(ours, "answers.txt", "differences.txt")


@pytest.mark.parametrize("file", answers.files_of_4())
def test_same_answers_as_kafka_4(tmp_path, file):
    settings = answers.settings_of_4(file, tmp_path, is_kafka=False)
    with Cluster(tmp_path, [], settings) as c:
        c.name_voters([c.add(node_id=int(settings["node.id"]))])
        ours = answers.play(c.start().nodes[0].port, file_of_4=file)
        c.stop()
    check(ours, f"answers-4/{file}.txt", f"answers-4/{file}-differences.txt")

# SPDX-License-Identifier: Apache-2.0
"""Long sequences of requests get the same responses as from Apache Kafka, and leave the same logs.

`make kafka-histories` records Kafka's side, which must be done whenever the generator changes.
`make search-histories` plays new histories to both programs.
"""
from histories import transcript
from histories.cluster import ReeveCluster
from histories.play import play


def test_same_histories(tmp_path):
    kafka = transcript.read(transcript.RECORDING)
    with ReeveCluster(tmp_path) as cluster:
        reeve = play(cluster, list(kafka))
    found = transcript.compare(kafka, reeve)
    assert not found, "\n".join(map(str, found[:20]))

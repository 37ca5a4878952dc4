# SPDX-License-Identifier: Apache-2.0
"""Long sequences of requests get the same responses as from Apache Kafka, and leave the same logs.

`make kafka-histories` records Kafka's side, which must be done whenever the generator changes.
`make search-histories` plays new histories to both programs.
"""
import pytest
from histories import transcript
from histories.cluster import ReeveCluster, ReeveCluster4
from histories.play import play


@pytest.mark.parametrize(("kind", "recording"), [(ReeveCluster, transcript.RECORDING),
                                                 (ReeveCluster4, transcript.RECORDING_4)],
                         ids=["kafka3", "kafka4"])
def test_same_histories(tmp_path, kind, recording):
    kafka = transcript.read(recording)
    with kind(tmp_path) as cluster:
        reeve = play(cluster, list(kafka))
    found = transcript.compare(kafka, reeve, kind.release)
    assert not found, "\n".join(map(str, found[:20]))

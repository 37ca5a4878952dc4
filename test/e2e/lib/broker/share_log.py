# SPDX-License-Identifier: Apache-2.0
"""Reads the files of __share_group_state."""
from kwire import Reader

TOPIC = "__share_group_state"
VALUES = ("share_snapshot_value", "share_update_value")
FIXED_IN = "4.4"  # from this release of Kafka on, a write cannot lower the start offset


def records(log):
    """Yields keys and values, without tombstones and an unfinished last batch."""
    r = Reader(log, 0, False)

    def number():
        n = r.varuint()
        return n >> 1 ^ -(n & 1)

    while r.at + 12 + int.from_bytes(log[r.at + 8:r.at + 12], "big") <= len(log):
        for _ in range(int.from_bytes(r.take(61)[-4:], "big")):
            number(), r.take(1), number(), number()
            key, value, _ = r.take(number()), r.take(max(0, number())), number()
            if value:
                yield (Reader(key[2:], 0, False).struct("share_state_key"),
                       Reader(value[2:], 0, True).struct(VALUES[key[1]]))


def rewound(c, group):
    """Returns each topic-partition@offset over which the group's start offset has moved back."""
    node, found, starts = c.live()[0], set(), {}
    names = {t["topic_id"]: t["name"] for t in node.ask("metadata", 12, topics=None)["topics"]}
    for index in (i for (topic, i), p in node.partitions().items()
                  if topic == TOPIC and node.id in p["replica_nodes"]):
        for key, value in records(node.replica(TOPIC, index)):
            if key["group_id"] == group and (start := value["start_offset"]) >= 0:
                name = f"{names[key['topic_id']]}-{key['partition']}"
                found |= {f"{name}@{offset}" for offset in range(start, starts.get(name, 0))}
                starts[name] = start
    return found

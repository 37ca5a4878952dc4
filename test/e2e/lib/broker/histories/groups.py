# SPDX-License-Identifier: Apache-2.0
"""The steps of a consumer group: its offsets, with and without transactions."""
from . import producers


def some_partitions(h):
    """The topic has no partition 2."""
    return h.pick([0], [0], [1], [0, 1], [1, 2])


def offsets(h):
    return [{"name": h.topic, "topic_id": h.topic_id, "partitions": [
        {"partition_index": index, "committed_offset": h.random.randrange(-1, 1000),
         "committed_leader_epoch": h.pick(-1, 0, 5),
         "committed_metadata": h.pick(None, "", "m", "m", "é")}
        for index in some_partitions(h)]}]


def commit(h):
    version = h.version(1, 9)
    member_id, generation, instance_id = h.group.identity(instance_ids=version >= 7)
    h.group.step("offset_commit", version, {
        "group_id": h.group.name, "member_id": member_id, "group_instance_id": instance_id,
        "generation_id_or_member_epoch": generation, "topics": offsets(h)})


def commit_in_transaction(h):
    producer = producers.transactional(h)
    if not producer:
        return
    if producer.adds and not h.chance(producer.mistakes):
        producer.step("add_offsets_to_txn", h.version(0, 4),
                      {**producer.identity(), "group_id": h.group.name})
    member_id, generation, instance_id = h.group.identity(instance_ids=True)
    h.group.step("txn_offset_commit", h.version(0, 4) if producer.adds else h.version(5, 6), {
        **producer.identity(wrong_epochs=[-1]), "group_id": h.group.name, "member_id": member_id,
        "generation_id": generation, "group_instance_id": instance_id, "topics": offsets(h)})


def fetch_offsets(h):
    version = h.version(1, 9)
    named = [{"name": h.topic, "partition_indexes": [0, 1, 2]}]
    group = {"group_id": h.group.name, "topics": None if version >= 2 and h.chance(0.3) else named}
    h.group.step("offset_fetch", version, {**({"groups": [group]} if version >= 8 else group),
                                           "require_stable": h.pick(0, 1)}, reads=True)


def delete(h):
    if h.chance(0.4):
        h.group.step("delete_groups", h.version(0, 2), {"groups_names": [h.group.name]})
    else:
        h.group.step("offset_delete", 0, {"group_id": h.group.name, "topics": [{
            "name": h.topic, "partitions": [{"partition_index": i} for i in some_partitions(h)]}]})

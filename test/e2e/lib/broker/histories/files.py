# SPDX-License-Identifier: Apache-2.0
"""What happens to the files of a history's partitions while their broker is stopped."""
CHECKPOINTS = ["recovery-point-offset-checkpoint", "replication-offset-checkpoint",
               "cleaner-offset-checkpoint"]


def folder(h, broker, partition):
    return h.cluster.logs(broker) / f"{h.topic}-{partition.index}"


def remove(h, broker, partition, *patterns):
    for pattern in patterns:
        for path in folder(h, broker, partition).glob(pattern):
            path.unlink()
    return f"remove {' '.join(patterns)}"


def remove_indexes(h, broker, partition, _):
    """Kafka rebuilds the other indexes of a segment only if the offset index is missing."""
    return remove(h, broker, partition, *["*.index", "*.timeindex", "*.txnindex"][:h.pick(1, 2, 3)])


def remove_snapshots(h, broker, partition, killed):
    """After a clean stop without snapshots, Kafka assumes that there are no producers."""
    return killed and remove(h, broker, partition, "*.snapshot")


def forget_checkpoints(h, broker, partition, _):
    """The same happens if the folder is moved to another directory or restored alone."""
    names = h.pick(CHECKPOINTS, [h.pick(*CHECKPOINTS)])
    for name in names:
        path = h.cluster.logs(broker) / name
        lines = path.read_text().rstrip().splitlines() if path.exists() else []
        kept = [line for line in lines[2:] if not line.startswith(f"{h.topic} {partition.index} ")]
        if lines:
            path.write_text("".join(f"{line}\n" for line in [lines[0], len(kept), *kept]))
    return f"remove its lines in {' '.join(names)}"


def tear_tail(h, broker, partition, killed):
    """A crash in the middle of a write leaves a part of a batch, or zeros."""
    if not killed:
        return None
    tail = h.pick(bytes(5), bytes(100), partition.end.to_bytes(8, "big") + b"\0\0\1\0" + bytes(70))
    with max(folder(h, broker, partition).glob("*.log")).open("ab") as file:
        file.write(tail)
    return f"append {len(tail)} bytes to the last segment"


def disturb(h, broker, killed):
    for partition in h.partitions:
        for change in remove_indexes, remove_snapshots, forget_checkpoints, tear_tail:
            if broker in partition.replicas and h.chance(0.25) and (
                    done := change(h, broker, partition, killed)):
                h.client.note(f"files of {partition.index}: {done}")


def list_segments(h, partition):
    if h.same_segments and not h.compacted:
        bases = sorted(int(path.stem) for path in
                       folder(h, partition.leader, partition).glob("*.log"))
        h.client.note(f"segments of {partition.index}", str(bases))

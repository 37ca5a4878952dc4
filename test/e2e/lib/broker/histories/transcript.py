# SPDX-License-Identifier: Apache-2.0
"""Transcripts: the steps of each seed. This file stores and compares them."""
import gzip
import os
from typing import NamedTuple

import answers

RECORDING = os.path.join(answers.GOLDEN, "histories.txt.gz")
RECORDING_4 = os.path.join(answers.GOLDEN, "histories-4.txt.gz")
DIFFERENCES = "histories-differences.txt"


class Step(NamedTuple):
    request: str
    response: str
    reads: bool


class Difference(NamedTuple):
    seed: int
    number: int
    request: str
    kafka: str
    reeve: str

    def __str__(self):
        return (f"seed {self.seed}, step {self.number}: {self.request}\n"
                f"    Kafka: {self.kafka}\n    Reeve: {self.reeve}")


def write(path, transcripts):
    text = "".join(f"{seed}\t{number}\t{step.request}\t{step.response}\n"
                   for seed, steps in transcripts.items() for number, step in enumerate(steps))
    with open(path, "wb") as file:
        file.write(gzip.compress(text.encode(), mtime=0))


def read(path):
    transcripts = {}
    with gzip.open(path, "rt", encoding="utf-8", newline="\n") as file:
        for line in file:
            seed, _, request, response = line.rstrip("\n").split("\t")
            transcripts.setdefault(int(seed), []).append(Step(request, response, False))
    return transcripts


def is_same(theirs, ours, release):
    """The controller of Kafka 4 keeps a leader's epoch when it shrinks the ISR."""
    if release >= 4:
        theirs, ours = (text.replace("epoch=LATER", "epoch=0") for text in (theirs, ours))
    return theirs == ours


def compare(kafka, reeve, release):
    """Returns the differences that are not intended. A history counts up to the first one that may
    have changed the state, because all later ones could follow from it."""
    rows, found = answers.read_differences(DIFFERENCES), []
    for seed, steps in reeve.items():
        for number, (theirs, ours) in enumerate(zip(kafka[seed], steps)):
            if theirs.request != ours.request:
                found.append(Difference(seed, number, "the requests differ",
                                        f"{theirs.request} {theirs.response}",
                                        f"{ours.request} {ours.response}"))
                break
            if is_same(theirs.response, ours.response, release) or answers.find_row(
                    rows, ours.request, theirs.response, ours.response) is not None:
                continue
            found.append(Difference(seed, number, ours.request, theirs.response, ours.response))
            if not ours.reads:
                break
    return found

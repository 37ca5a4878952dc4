# SPDX-License-Identifier: Apache-2.0
"""A search for differences between reeve-broker and Apache Kafka in long sequences of requests.

A seed gives one history: a topic, producers and a group of its own, and some hundred steps. Many
histories share a cluster of two brokers, which restart between the acts. Each program plays the
histories by itself and writes a transcript, and the transcripts are compared.

A history may depend on a response only as far as the transcript shows it. So both programs get the
same requests up to their first difference, and a seed does the same alone as among others.

Histories for Kafka 4 leave out what it has dropped, and the members of groups. They add topic ids
and transactions of version 2, whose feature changes its level between the acts.

    play.py         plays histories in turns, and restarts the brokers
    history.py      the character of a history, and the choice of its steps
    producers.py    steps that write: Produce, transactions
    batches.py      what those send: every format, right and wrong
    consumers.py    steps that read: Fetch, ListOffsets
    groups.py       steps of a consumer group: its offsets
    members.py      its members
    operators.py    steps of an operator: settings, retention, compaction, leaders
    files.py        what happens to the files of a stopped broker
    inherited.py    logs that an old Kafka has left
    client.py       sends the requests and writes the transcript
    records.py      stored records as text
    codecs.py       the four kinds of compression
    cluster.py      the brokers, and how to wait for their work in the background
    transcript.py   recordings, and their comparison
"""

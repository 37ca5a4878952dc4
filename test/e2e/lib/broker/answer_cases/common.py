# SPDX-License-Identifier: Apache-2.0
"""The cases for Kafka 3.9, played to Kafka 4."""
FILES = ["topics", "configs", "records", "offsets", "groups", "admin", "txns"]
SETTINGS = {"node.id": "0"}

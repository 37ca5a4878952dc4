// SPDX-License-Identifier: Apache-2.0
//
// reeve-broker move back: gives a stopped cluster to Kafka in KRaft mode. It runs on all nodes at
// the same time, and the commands of the controllers form the quorum (docs/decisions/0035).
#pragma once

// argv[0] is "back". Returns the exit code.
int back_main(int argc, char **argv);

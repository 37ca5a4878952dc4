// SPDX-License-Identifier: Apache-2.0
//
// reeve-broker move: moves the metadata of a running cluster from the service at zookeeper.connect
// to the controllers, or back.
//
//   every broker can follow (sides.h) -> fence the source (broker/cluster/znodes/fence.h)
//     -> wait until the brokers have stopped writing -> copy (tree_copy.h) -> deliver a snapshot
//
// At most one tree has no fence, so there are never two live histories. The copy for the
// controllers counts once it is in this node's directory, and one for an external service once this
// command has found it there and lifted its fence. An interrupted command can be repeated or
// cancelled, but only on the node that the fence names, because only that node knows whether a
// snapshot was delivered.
#pragma once

// argv[0] is "move". Returns the exit code.
int move_main(int argc, char **argv);

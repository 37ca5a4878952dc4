// SPDX-License-Identifier: Apache-2.0
//
// reeve-broker init: writes the files of a secure cluster, adds nodes and renews certificates.
#pragma once

// argv[0] is "init". Returns the exit code.
int init_main(int argc, char **argv);

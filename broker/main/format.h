// SPDX-License-Identifier: Apache-2.0
//
// reeve-broker format: does the job of `kafka-storage format`, with the same options.
#pragma once

// argv[0] is "format". Returns the exit code.
int format_main(int argc, char **argv);

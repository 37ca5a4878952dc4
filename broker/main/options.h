// SPDX-License-Identifier: Apache-2.0
//
// The command line of reeve-broker, and the settings that it and server.properties give.
#pragma once

#include "broker/config/mode.h"

struct options {
    struct ksettings settings;
    enum kmode mode;
    const char *file;     // server.properties; NULL: none
    const char *data_dir; // NULL: not given
    bool embedded, single_node, only_check, checks_store;
    char coordination[4096]; // folder of the coordination service, if it is embedded
};

// Returns -1 to go on, or the exit code: everything has been said then. `warnings` are for the log.
int options_read(int argc, char **argv, struct options *o, struct buf *warnings);
void options_fini(struct options *o);
// The name that `hostname -f` prints, which other machines can resolve. The resolver may be slow,
// so it is called only if a listener needs the name.
void options_find_host_name(const struct ksettings *s, char *name, size_t size);
// A hash of the host name and of /etc/machine-id. A new machine often gets the name of a lost one.
uint64_t options_find_machine(void);

// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/os/java_options.h"

#include <stdio.h>
#include <stdlib.h>

#include "limits.h"
#include "os/config_file.h"

enum err java_options_read_file(const char *path, struct buf *text, struct buf *why)
{
    enum err e = os_read_config_file(path, text, why);
    if (e == ERR_OK && text->n > LIMIT_CONFIG_FILE) {
        buf_fmt(why, "%s: longer than %d bytes; is it a configuration file?", path,
                LIMIT_CONFIG_FILE);
        return ERR_LIMIT;
    }
    return e;
}

bool java_option(const char *name, char *value, size_t size)
{
    char flag[128];
    snprintf(flag, sizeof(flag), "-D%s=", name);
    const char *at = NULL;
    for (const char *p = getenv("KAFKA_OPTS"); p && (p = strstr(p, flag)); p++) {
        at = p; // the last one counts, as in Java
    }
    if (at) {
        at += strlen(flag);
        at += *at == '='; // in Java, "==" makes the file replace the default files
        snprintf(value, size, "%.*s", (int)strcspn(at, " \t\n"), at);
    }
    return at != NULL;
}

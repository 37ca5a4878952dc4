// SPDX-License-Identifier: Apache-2.0
#include "broker/config/java_option.h"

#include <stdio.h>
#include <string.h>

struct slice kjava_option(const char *options, const char *name)
{
    char flag[128];
    snprintf(flag, sizeof(flag), "-D%s=", name);
    const char *at = NULL;
    for (const char *p = options; p && (p = strstr(p, flag)); p++) {
        at = p; // the last one counts, as in Java
    }
    if (!at) {
        return SLICE_NULL;
    }
    at += strlen(flag);
    at += *at == '='; // in Java, "==" makes the file replace the default files
    return slice_of(at, strcspn(at, " \t\n"));
}

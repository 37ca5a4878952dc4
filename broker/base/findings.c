// SPDX-License-Identifier: Apache-2.0
#include "broker/base/findings.h"

#include <stdarg.h>
#include <stdio.h>

void kfindings_add(struct kfindings *to, const char *kind, enum kfinding_severity severity,
                   const char *fmt, ...)
{
    int32_t of_kind = 0;
    for (int32_t i = 0; i < to->n; i++) {
        of_kind += strcmp(to->v[i].kind, kind) == 0;
    }
    if (to->n == KFINDINGS_MAX || of_kind == KFINDINGS_OF_KIND_MAX) {
        return;
    }
    char *text = arena_alloc(&to->mem, KFINDING_TEXT_MAX + 1);
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, KFINDING_TEXT_MAX + 1, fmt, ap);
    va_end(ap);
    to->v[to->n++] = (struct kfindings_entry){kind, text, severity};
}

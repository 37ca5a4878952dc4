// SPDX-License-Identifier: Apache-2.0
//
// Counts the heap of each machine's program, and the JSON texts that it parses with Jansson. The
// linker directs those calls here.
// The simulation's own memory is allocated and freed while no machine is current.
#include <jansson.h>
#include <malloc.h>

#include "bench/scale/machine.h"

void *real_malloc(size_t n) __asm__("__real_malloc");
void *real_calloc(size_t n, size_t size) __asm__("__real_calloc");
void *real_realloc(void *p, size_t n) __asm__("__real_realloc");
void real_free(void *p) __asm__("__real_free");
void *meter_malloc(size_t n) __asm__("__wrap_malloc");
void *meter_calloc(size_t n, size_t size) __asm__("__wrap_calloc");
void *meter_realloc(void *p, size_t n) __asm__("__wrap_realloc");
void meter_free(void *p) __asm__("__wrap_free");
json_t *real_loadb(const char *p, size_t n, size_t flags,
                   json_error_t *e) __asm__("__real_json_loadb");
json_t *meter_loadb(const char *p, size_t n, size_t flags,
                    json_error_t *e) __asm__("__wrap_json_loadb");

static void *count(void *p, int sign)
{
    if (p && machine_current) {
        machine_current->heap_bytes += sign * (int64_t)(malloc_usable_size(p) + sizeof(size_t));
    }
    return p;
}

void *meter_malloc(size_t n)
{
    return count(real_malloc(n), 1);
}

void *meter_calloc(size_t n, size_t size)
{
    return count(real_calloc(n, size), 1);
}

void *meter_realloc(void *p, size_t n)
{
    return count(real_realloc(count(p, -1), n), 1);
}

void meter_free(void *p)
{
    real_free(count(p, -1));
}

json_t *meter_loadb(const char *p, size_t n, size_t flags, json_error_t *e)
{
    machine_current->cost.parsed++;
    return real_loadb(p, n, flags, e);
}

// SPDX-License-Identifier: Apache-2.0
#include "test/support/search.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/must.h"
#include "base/rng.h"

enum { STUCK_S = 30 };

struct search_heap *search_heap;
struct buf search_what;

static void *count(void *p, size_t freed)
{
    struct search_heap *h = search_heap;
    if (h) {
        h->now += (int64_t)malloc_usable_size(p) - (int64_t)freed;
        h->peak = h->now > h->peak ? h->now : h->peak;
        must(h->now < h->fatal);
    }
    return p;
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
void *__real_malloc(size_t n);
void *__real_calloc(size_t n, size_t size);
void *__real_realloc(void *p, size_t n);
void *__real_aligned_alloc(size_t alignment, size_t n);
void __real_free(void *p);

void *__wrap_malloc(size_t n)
{
    return count(__real_malloc(n), 0);
}

void *__wrap_calloc(size_t n, size_t size)
{
    return count(__real_calloc(n, size), 0);
}

void *__wrap_realloc(void *p, size_t n)
{
    size_t before = malloc_usable_size(p);
    return count(__real_realloc(p, n), before);
}

void *__wrap_aligned_alloc(size_t alignment, size_t n)
{
    return count(__real_aligned_alloc(alignment, n), 0);
}

void __wrap_free(void *p)
{
    count(NULL, malloc_usable_size(p));
    __real_free(p);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

int64_t search_cpu_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

#if defined(__SANITIZE_ADDRESS__) || defined(EMULATED)
bool search_is_too_long(int64_t pause_ms)
{
    return pause_ms > 1500;
}
#else
static int compare(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static int64_t time_a_sort_ms(void)
{
    enum { N = 1000000 };
    static uint32_t numbers[N];
    struct rng rng = {1};
    for (size_t i = 0; i < N; i++) {
        numbers[i] = (uint32_t)rng_below(&rng, UINT32_MAX);
    }
    int64_t begin = search_cpu_ns();
    qsort(numbers, N, sizeof(*numbers), compare);
    return (search_cpu_ns() - begin) / 1000000;
}

bool search_is_too_long(int64_t pause_ms)
{
    return pause_ms > 100 && pause_ms > time_a_sort_ms();
}
#endif

uint64_t search_number(const char *variable, uint64_t otherwise)
{
    const char *text = getenv(variable);
    return text && *text ? strtoull(text, NULL, 10) : otherwise;
}

static void on_end(int number)
{
    (void)!write(STDERR_FILENO, search_what.p, search_what.n);
    (void)!write(STDERR_FILENO, ": the end\n", strlen(": the end\n"));
    _exit(128 + number);
}

void search_begin(void)
{
    if (getenv("REEVE_TRACE")) {
        fprintf(stderr, "%.*s\n", SLICE_ARG(buf_slice(&search_what)));
    }
    signal(SIGABRT, on_end);
    signal(SIGPROF, on_end);
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = STUCK_S}, NULL);
}

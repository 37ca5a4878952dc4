// SPDX-License-Identifier: Apache-2.0
//
// The jobs of env.aside(), which wait for another machine in the middle of their code. Each has a
// stack of its own instead of a thread. It runs only when the scheduler resumes it, and until it
// sleeps again, so the world goes on between two of its requests and a seed keeps its history.
#include <ucontext.h>

#include "sim/host.h"
#include "sim/world.h"

enum { STACK_BYTES = 512 * 1024 };

struct aside {
    struct env_job *job; // NULL: this place is free
    ucontext_t context, scheduler;
    void *stack;
    int64_t sleep_ns;
    bool has_ended, crashes;
};

// AddressSanitizer has to know the present stack. Without it these are NULL.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
__attribute__((weak)) void __sanitizer_start_switch_fiber(void **saved, const void *stack,
                                                          size_t size);
__attribute__((weak)) void __sanitizer_finish_switch_fiber(void *saved, const void **former_stack,
                                                           size_t *former_size);
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static struct aside *running; // makecontext() cannot pass a pointer

static void arrive(void *saved, ucontext_t *from)
{
    if (__sanitizer_finish_switch_fiber) {
        __sanitizer_finish_switch_fiber(saved, (const void **)&from->uc_stack.ss_sp,
                                        &from->uc_stack.ss_size);
    }
}

// Like swapcontext(), of which the sanitizer warns. is_last: nothing returns to `from`.
static void jump(ucontext_t *from, ucontext_t *to, bool is_last)
{
    void *saved = NULL;
    volatile bool is_back = false;
    must(getcontext(from) == 0);
    if (!is_back) {
        is_back = true;
        if (__sanitizer_start_switch_fiber) {
            __sanitizer_start_switch_fiber(is_last ? NULL : &saved, to->uc_stack.ss_sp,
                                           to->uc_stack.ss_size);
        }
        must(setcontext(to) == 0);
    }
    arrive(saved, to);
}

static void run(void)
{
    struct aside *a = running;
    arrive(NULL, &a->scheduler);
    a->job->run(a->job);
    a->has_ended = true;
    jump(&a->context, &a->scheduler, true);
}

static void resume(struct aside *a)
{
    must(!running);
    running = a;
    jump(&a->scheduler, &a->context, false);
    running = NULL;
}

static void later(struct host *h, size_t i, int64_t in_ns)
{
    world_later(
        h->w, in_ns,
        (struct sched_event){.kind = SCHED_ASIDE, .a = h->index, .b = (uint32_t)i, .gen = h->boot});
}

static void prepare(struct aside *a, struct env_job *job)
{
    *a = (struct aside){.job = job, .stack = mem_alloc(STACK_BYTES)};
    must(getcontext(&a->context) == 0);
    a->context.uc_stack = (stack_t){.ss_sp = a->stack, .ss_size = STACK_BYTES};
    makecontext(&a->context, run, 0);
}

void host_aside(struct host *h, struct env_job *job)
{
    size_t i = 0;
    while (i < h->asides_n && h->asides[i]->job) {
        i++;
    }
    if (i == h->asides_n) {
        mem_grow((void **)&h->asides, &h->asides_cap, i + 1, sizeof(struct aside *));
        h->asides[h->asides_n++] = mem_alloc(sizeof(struct aside));
    }
    prepare(h->asides[i], job);
    later(h, i, world_delay(h->w, SIM_MS));
}

bool host_is_aside(void)
{
    return running;
}

bool host_sleep(struct host *h, int64_t for_ns)
{
    struct aside *a = running;
    if (a && !h->dropping) {
        a->sleep_ns = for_ns;
        jump(&a->context, &a->scheduler, false);
    }
    return !h->dropping;
}

void host_crash_aside(struct host *h)
{
    if (running) {
        running->crashes = true;
        (void)host_sleep(h, 0);
    }
}

static struct env_job *take(struct aside *a)
{
    struct env_job *job = a->job;
    must(a->has_ended);
    mem_free(a->stack);
    a->job = NULL;
    return job;
}

void host_on_aside(struct host *h, size_t i)
{
    struct aside *a = h->asides[i];
    if (h->paused_until_ns > h->w->now_ns) {
        later(h, i, h->paused_until_ns - h->w->now_ns);
        return;
    }
    a->crashes = false;
    resume(a);
    if ((a->crashes || crashdisk_is_down(h->disk)) && !h->waits) {
        report_line(&h->w->report, "host %u dies in a transfer", h->index);
        host_down(h, a->crashes ? world_chance(h->w, 1, 2) : !h->kill_only);
        host_boot_later(h, world_delay(h->w, 500 * SIM_MS));
    } else if (a->has_ended) {
        host_post(h, (struct inbox_item){.kind = INBOX_JOB, .job = take(a)});
    } else {
        later(h, i, a->sleep_ns);
    }
}

struct env_job *host_finish_aside(struct host *h)
{
    for (size_t i = 0; i < h->asides_n; i++) {
        if (h->asides[i]->job && !h->asides[i]->has_ended) {
            resume(h->asides[i]);
        }
        if (h->asides[i]->job) {
            return take(h->asides[i]);
        }
    }
    return NULL;
}

void host_free_asides(struct host *h)
{
    for (size_t i = 0; i < h->asides_n; i++) {
        mem_free(h->asides[i]);
    }
    mem_free(h->asides);
}

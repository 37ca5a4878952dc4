// SPDX-License-Identifier: Apache-2.0
//
// `kbench consume`: one consumer for each partition, on one thread. Each reads its partition from
// the first record to the last, and does that again until the time is over.
#include <poll.h>

#include "commands.h"
#include "consumer.h"
#include "fatal.h"

// Returns false if the consumer has finished.
static bool step(struct consumer *c, const struct options *o, struct report *r)
{
    if (!consumer_receive(c, r)) {
        return true;
    }
    if (c->offset >= c->high_watermark) {
        if (report_now_ns() - r->begin_ns >= (int64_t)o->milliseconds * 1000000) {
            return false;
        }
        c->offset = 0;
    }
    consumer_fetch(c, o);
    return true;
}

void consume_run(const struct options *o)
{
    static struct report report;
    struct consumer *consumers = mem_zalloc((size_t)o->partitions * sizeof(*consumers));
    struct pollfd *fds = mem_zalloc((size_t)o->partitions * sizeof(*fds));
    for (int i = 0; i < o->partitions; i++) {
        consumer_init(&consumers[i], o, i);
        fds[i] = (struct pollfd){.fd = consumers[i].link.fd, .events = POLLIN};
    }
    report_begin(&report, o);
    for (int i = 0; i < o->partitions; i++) {
        consumer_fetch(&consumers[i], o);
    }
    for (int active = o->partitions; active > 0;) {
        if (!fatal_if_negative(poll(fds, (nfds_t)o->partitions, LINK_PATIENCE_MS), "poll")) {
            fatal("the server is silent for %d s", LINK_PATIENCE_MS / 1000);
        }
        for (int i = 0; i < o->partitions; i++) {
            if (fds[i].revents && !step(&consumers[i], o, &report)) {
                fds[i].fd = -1;
                active--;
            }
        }
    }
    report_end(&report, o);
    mem_free(fds);
    mem_free(consumers);
}

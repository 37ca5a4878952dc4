// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/timeline/timeline.h"

#include "broker/metadata/metadata.h"

static void put(void *owner, const struct kevent *e)
{
    struct ktimeline *t = owner;
    kentries_put_own(&t->entries, e, t->neighbours.peers->meta->self.id, t->loop->env);
    t->neighbours.own_arrival = t->entries.arrivals;
}

void ktimeline_init(struct ktimeline *t, struct kstore *store, struct kpeers *peers)
{
    *t = (struct ktimeline){.loop = store->loop, .neighbours = {peers, &t->entries}};
    kentries_init(&t->entries);
    t->entries.shelf_bytes = (size_t)store->set->timeline_bytes;
    ktimeline_file_init(&t->file, store, &t->entries, peers->meta->self.cluster_id);
    t->loop->events = (struct kevent_sink){put, t};
}

void ktimeline_fini(struct ktimeline *t)
{
    t->loop->events = (struct kevent_sink){0};
    kneighbours_fini(&t->neighbours);
    ktimeline_file_fini(&t->file);
    kentries_fini(&t->entries);
}

void ktimeline_on_brokers(struct ktimeline *t)
{
    t->neighbours.must_choose = true;
}

void ktimeline_run(struct ktimeline *t)
{
    if (t->file.is_loaded && !t->has_offered_file) {
        t->has_offered_file = true;
        kneighbours_send_all(&t->neighbours);
    }
    ktimeline_file_run(&t->file);
    kneighbours_run(&t->neighbours);
}

// SPDX-License-Identifier: Apache-2.0
//
// ListFolders and AdoptFolders: the steps of `reeve kafka adopt`
// (broker/operate/manage/adoption.h).
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/manager.h"

// ---- ListFolders

static void compare(const struct khandlers *h, const struct unclaimed_folder *f, int32_t index,
                    struct list_folders_response *to)
{
    const struct kreplica *p = kreplica_get(h->replicas, f->topic, f->partition);
    if (!p || p->log.state.end <= 0 || kreplica_is_closed(p) ||
        memcmp(p->topic->image->id, &f->topic_id, sizeof(f->topic_id)) != 0) {
        return;
    }
    struct plog_epoch own = plog_epochs_end(&p->epochs, f->last_epoch, p->log.state.end);
    if (!f->bytes ? p->log.state.end >= f->end
                  : own.epoch == f->last_epoch && own.start >= f->end) {
        to->covered[to->covered_n++] = index;
    } else if (plog_epochs_at(&p->epochs, p->log.state.end - 1) > f->last_epoch) {
        to->contested[to->contested_n++] = index;
    }
}

static void on_listed(struct kfolder_search *s)
{
    struct krequest *r = s->owner;
    struct list_folders_response *to = krequest_make(r, &kmsg_list_folders_response, 1);
    int32_t n = 0;
    for (const struct plog_unserved *f = s->folders; f; f = f->next) {
        n++;
    }
    to->error_code = s->error ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
    to->folders = krequest_make(r, &kmsg_unclaimed_folder, n);
    for (const struct plog_unserved *f = s->folders; f; f = f->next) {
        struct unclaimed_folder *x = &to->folders[to->folders_n++];
        *x = (struct unclaimed_folder){.dir = slice_str(s->rm->set->dirs[f->dir]),
                                       .name = arena_copy(&r->mem, slice_str(f->name)),
                                       .topic = arena_copy(&r->mem, f->id.topic),
                                       .partition = f->id.partition,
                                       .bytes = f->bytes,
                                       .end = f->end,
                                       .last_epoch = f->last_epoch,
                                       .is_stray = f->is_stray,
                                       .is_marked = f->is_marked,
                                       .is_compacted = f->is_compacted};
        memcpy(&x->topic_id, f->id.topic_id, sizeof(x->topic_id));
    }
    krequest_respond(r, to);
}

void kserve_list_folders(struct khandlers *h, struct krequest *r)
{
    const struct list_folders_request *q = r->msg;
    if (!q->others_n) {
        struct kfolder_search *s = arena_alloc(&r->mem, sizeof(*s));
        *s = (struct kfolder_search){.finds_ends = true, .done = on_listed, .owner = r};
        kfolder_search_begin(h->replicas, s);
        return;
    }
    struct list_folders_response *to = krequest_make(r, &kmsg_list_folders_response, 1);
    to->covered = arena_alloc(&r->mem, (size_t)q->others_n * sizeof(int32_t));
    to->contested = arena_alloc(&r->mem, (size_t)q->others_n * sizeof(int32_t));
    for (int32_t i = 0; i < q->others_n; i++) {
        compare(h, &q->others[i], i, to);
    }
    krequest_respond(r, to);
}

// ---- AdoptFolders: the folders

struct renaming {
    struct kfolder_search search; // first
    const struct adopt_folders_request *request;
    struct slice last; // the folder that an error is about
};

static void respond(struct krequest *r, int16_t error, struct slice text)
{
    krequest_respond(r, &(struct adopt_folders_response){error, text});
}

// Only a folder that the search has found is touched, so no path comes from the client.
static enum err rename_one(struct kfolder_search *s, const struct adopt_folders_request_folder *x)
{
    const struct kstore *store = s->rm->store;
    const struct plog_unserved *f = s->folders;
    while (f &&
           !(slice_eq_str(x->name, f->name) && slice_eq_str(x->dir, store->set->dirs[f->dir]))) {
        f = f->next;
    }
    if (!f || (x->topic.p && !ktopic_name_is_valid(x->topic))) {
        return f ? ERR_INVALID : ERR_NOTFOUND;
    }
    struct plog_dir *d = store->dirs[f->dir];
    enum err e = x->unmarks ? plog_unserved_unmark(d, f) : ERR_OK;
    if (!e && x->topic.p) {
        return plog_unserved_rename(store->dirs, store->dirs_n, f, x->topic);
    }
    return e || f->is_stray ? e : plog_make_stray(d, f->id.topic, f->id.partition);
}

static enum err rename_all(struct kfolder_search *s)
{
    struct renaming *all = (struct renaming *)s;
    enum err e = ERR_OK;
    for (int32_t i = 0; i < all->request->folders_n && !e; i++) {
        all->last = all->request->folders[i].name;
        e = rename_one(s, &all->request->folders[i]);
    }
    return e;
}

static void on_renamed(struct kfolder_search *s)
{
    struct krequest *r = s->owner;
    const char *why = s->error == ERR_EXISTS ? "another folder has the name of its partition"
                                             : err_text(s->error);
    why = arena_fmt(&r->mem, "%.*s cannot be renamed: %s", SLICE_ARG(((struct renaming *)s)->last),
                    why);
    respond(r, s->error ? KERR_INVALID_REQUEST : KERR_NONE, s->error ? slice_str(why) : SLICE_NULL);
}

// ---- AdoptFolders: the metadata

static bool are_replicas(const int32_t *ids, int32_t n)
{
    bool good = n > 0 && n <= INT8_MAX;
    for (int32_t i = 0; good && i < n; i++) {
        good = ids[i] >= 0 && !kcluster_ids_have(ids, i, ids[i]);
    }
    return good;
}

// Returns NULL, or what is wrong.
static const char *check(const struct khandlers *h, const struct adopt_folders_request *q)
{
    if (!ktopic_name_is_valid(q->topic) || slice_eq_str(q->topic, "__cluster_metadata")) {
        return "that is no valid name of a topic";
    }
    const struct ktopics *all = &h->meta->topics;
    const struct ktopic *t = ktopics_get(all, q->topic), *same = ktopics_get_id(all, &q->topic_id);
    if ((same && same != t) || (t ? t->image->deleting : !!ktopics_get_colliding(all, q->topic))) {
        return "another topic has this id or a colliding name, or the topic is being deleted";
    }
    for (int32_t i = 0; i < q->partitions_n; i++) {
        const struct adopt_folders_request_partition *p = &q->partitions[i];
        if (p->index <= (i ? p[-1].index : -1) || p->index >= KLIMIT_TOPIC_PARTITIONS ||
            p->last_epoch > INT32_MAX / 8 * 7 || !are_replicas(p->replicas, p->replicas_n)) {
            return "a partition has a wrong number, epoch or list of replicas";
        }
    }
    // The number of partitions decides where a coordinator looks for a group.
    if (!t && ktopic_name_is_internal(q->topic) && !q->is_forced &&
        q->partitions_n < kinternal_topic_shape(h->admin, q->topic).partitions) {
        return "it has fewer partitions than the brokers' settings say; start all brokers, or add "
               "--force";
    }
    return q->partitions_n ? NULL : "the request names no partition";
}

// The topic's own settings are lost, and the brokers' defaults might delete its records. A
// compacted log keeps its policy, because its gaps would count as damage otherwise.
static void keep_records(struct kcluster_topic *t, bool is_compacted)
{
    static const struct kcluster_setting plain[] = {{SLICE_LIT("cleanup.policy"),
                                                     SLICE_LIT("delete")},
                                                    {SLICE_LIT("retention.bytes"), SLICE_LIT("-1")},
                                                    {SLICE_LIT("retention.ms"), SLICE_LIT("-1")}},
                                         compacted[] = {
                                             {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
                                             {SLICE_LIT("min.compaction.lag.ms"),
                                              SLICE_LIT("9000000000000")}};
    t->settings = is_compacted ? compacted : plain;
    t->settings_n = (int32_t)((is_compacted ? sizeof(compacted) : sizeof(plain)) / sizeof(*plain));
}

// Copies the settings into the change. False: they cannot be used, and `why` explains that. The
// rules for new settings do not apply, because the topic may be from another release or from Kafka.
static bool take_settings(const struct khandlers *h, const struct adopt_folders_request *q,
                          struct kcluster_change *c, struct buf *why)
{
    if (q->settings_n > KLIMIT_CHANGES) {
        buf_fmt(why, "more than %d settings", KLIMIT_CHANGES);
        return false;
    }
    struct kcluster_setting *all = arena_alloc(&c->mem, ((size_t)q->settings_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < q->settings_n; i++) {
        const struct saved_setting *s = &q->settings[i];
        if (s->value.p) {
            all[c->topic.settings_n++] = (struct kcluster_setting){
                arena_copy(&c->mem, s->name),
                s->value.n ? arena_copy(&c->mem, s->value) : SLICE_LIT("")};
        }
    }
    c->topic.settings = all;
    if (ktopic_conf_of(h->meta, &c->topic).remote && !h->meta->set->remote_enabled) {
        buf_fmt(why, "it is tiered, and this broker has no remote.log.storage.system.enable=true");
        return false;
    }
    return kconfig_check_size((struct kconfig){all, c->topic.settings_n}, why);
}

static void on_written(struct kpending *op)
{
    respond(op->owner, op->items[0].error, op->items[0].text);
}

static void write_partitions(struct khandlers *h, struct krequest *r)
{
    const struct adopt_folders_request *q = r->msg;
    struct kcluster_change *c = kchange_message(h->admin, KCLUSTER_ADOPT, q->topic);
    memcpy(c->topic.id, &q->topic_id, sizeof(c->topic.id));
    struct buf why = {0};
    if (ktopic_name_is_internal(q->topic)) {
        kinternal_topic_configure(h->admin, c);
    } else if (!q->has_settings) {
        keep_records(&c->topic, q->is_compacted);
    } else if (!take_settings(h, q, c, &why)) {
        respond(r, KERR_INVALID_CONFIG, buf_slice(&why));
        kcluster_change_free(&c);
    }
    buf_fini(&why);
    if (!c) {
        return;
    }
    c->items = arena_alloc(&c->mem, (size_t)q->partitions_n * sizeof(*c->items));
    for (; c->items_n < q->partitions_n; c->items_n++) {
        const struct adopt_folders_request_partition *p = &q->partitions[c->items_n];
        c->items[c->items_n] = (struct kctl_item){
            .partition = p->index,
            .state = {.leader_epoch = p->last_epoch < 0 ? 0 : p->last_epoch,
                      .replicas = kcluster_ids_copy(&c->mem, p->replicas, p->replicas_n),
                      .replicas_n = p->replicas_n}};
    }
    kpending_forward(r, c, on_written);
}

void kserve_adopt_folders(struct khandlers *h, struct krequest *r)
{
    const struct adopt_folders_request *q = r->msg;
    const char *fault = q->folders_n ? NULL : check(h, q);
    if (fault) {
        respond(r, KERR_INVALID_REQUEST, slice_str(fault));
    } else if (q->folders_n) {
        struct renaming *all = arena_alloc(&r->mem, sizeof(*all));
        *all = (struct renaming){
            {.change = rename_all, .done = on_renamed, .owner = r}, q, SLICE_LIT("a folder")};
        kfolder_search_begin(h->replicas, &all->search);
    } else {
        write_partitions(h, r);
    }
}

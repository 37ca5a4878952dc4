// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/takeover/folders.h"

#include "broker/storage/files/epochs.h"
#include "broker/storage/files/names.h"
#include "broker/storage/files/topicid.h"
#include "broker/wire/kid.h"

// The id, the partition and the epoch. So many of them are well below the limits of a request.
enum { ID_BYTES = 16, FOLDER_BYTES = ID_BYTES + 8, FOLDERS_MAX = 200000 };

// ---- reading

static void collect(void *names, const char *name, uint64_t size)
{
    (void)size;
    buf_put(names, name, strlen(name) + 1);
}

// A damaged file proves nothing, and recovery writes it again.
static enum err read_epoch(struct env *env, const char *folder, int32_t *epoch)
{
    struct buf text = {0};
    struct plog_epochs epochs = {0};
    enum err e = plog_small_load(env, folder, PLOG_EPOCHS_FILE, &text);
    *epoch = e || plog_epochs_parse(&epochs, buf_slice(&text)) ? -1 : plog_epochs_latest(&epochs);
    plog_epochs_fini(&epochs);
    buf_fini(&text);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

static enum err read_folder(struct env *env, const char *dir, const char *name, struct buf *folders)
{
    static const uint8_t none[ID_BYTES];
    char folder[PLOG_PATH_MAX];
    uint8_t id[ID_BYTES];
    struct slice topic;
    int32_t partition, epoch;
    if (!plog_folder_parse(name, &topic, &partition) || folders->n / FOLDER_BYTES == FOLDERS_MAX) {
        return ERR_OK;
    }
    plog_path(folder, dir, name, "");
    enum err e = plog_topic_id_check(env, folder, none, id);
    e = e ? e : read_epoch(env, folder, &epoch);
    if (e) {
        log_error(&env->log, "%s cannot be read: %s", folder, err_text(e));
    } else if (memcmp(id, none, sizeof(id)) != 0) {
        buf_put(folders, id, sizeof(id));
        buf_put_i32(folders, partition);
        buf_put_i32(folders, epoch);
    }
    return e;
}

enum err kfolders_read(struct env *env, const struct ksettings *s, struct buf *folders)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->dirs_n && !e; i++) {
        struct buf names = {0};
        e = env->ops->list_dirs(env, s->dirs[i], collect, &names);
        if (e) {
            log_error(&env->log, "%s cannot be read: %s", s->dirs[i], err_text(e));
        }
        for (size_t at = 0; !e && at < names.n; at += strlen((char *)names.p + at) + 1) {
            e = read_folder(env, s->dirs[i], (char *)names.p + at, folders);
        }
        buf_fini(&names);
    }
    return e;
}

// ---- comparing

struct topic {
    struct kname id;
    struct slice name; // null: it was deleted
    int32_t *epochs;
    int32_t partitions_n;
};

static void add_topic(struct kfolders_judge *j, const struct kraft_topic *from)
{
    struct slice id = slice_of(from->id.bytes, ID_BYTES);
    if (knames_get(&j->topics, id)) {
        return;
    }
    struct topic *t = arena_alloc(&j->mem, sizeof(*t));
    *t = (struct topic){.id.name = arena_copy(&j->mem, id)};
    knames_put(&j->topics, &t->id);
    if (!from->entry.is_removed) {
        t->name = arena_copy(&j->mem, from->name);
        t->epochs = arena_alloc(&j->mem, ((size_t)from->partitions_n + 1) * sizeof(*t->epochs));
        for (; t->partitions_n < from->partitions_n; t->partitions_n++) {
            t->epochs[t->partitions_n] = from->partitions[t->partitions_n]->r.leader_epoch;
        }
    }
}

void kfolders_judge_init(struct kfolders_judge *j, const struct kraft_image *m)
{
    must(m->tracks_changes);
    *j = (struct kfolders_judge){0};
    knames_init(&j->topics, m->topic_ids.seed);
    j->fenced = arena_alloc(&j->mem, (m->tables[KRAFT_BROKERS].n + 1) * sizeof(*j->fenced));
    for (size_t i = m->changes_n; i-- > 0;) {
        const struct kraft_entry *e = m->changes[i];
        const struct kraft_broker *b = (const struct kraft_broker *)e;
        if (e->kind == KRAFT_TOPICS) {
            add_topic(j, (const struct kraft_topic *)e);
        } else if (e->kind == KRAFT_BROKERS && !e->is_removed && b->r.fenced) {
            j->fenced[j->fenced_n++] = b->r.broker_id;
        }
    }
}

void kfolders_judge_fini(struct kfolders_judge *j)
{
    knames_fini(&j->topics);
    arena_fini(&j->mem);
}

// A broker sets the folders of deleted topics aside before it is unfenced.
void kfolders_compare(const struct kfolders_judge *j, int32_t broker, struct slice folders,
                      struct buf *proof)
{
    bool is_fenced = kcluster_ids_have(j->fenced, j->fenced_n, broker);
    for (; folders.n >= FOLDER_BYTES; folders = slice_skip(folders, FOLDER_BYTES)) {
        const struct topic *t = (void *)knames_get(&j->topics, slice_head(folders, ID_BYTES));
        uint32_t partition = be32_get(folders.p + ID_BYTES);
        int32_t epoch = (int32_t)be32_get(folders.p + ID_BYTES + 4);
        if (t ? !t->name.p : is_fenced) {
            continue;
        }
        if (!t) {
            char id[KID_TEXT + 1];
            kid_fmt(folders.p, id);
            buf_fmt(proof, "the topic id %s is unknown", id);
        } else if (partition >= (uint32_t)t->partitions_n) {
            buf_fmt(proof, "%.*s-%u is unknown", SLICE_ARG(t->name), partition);
        } else if (epoch > t->epochs[partition]) {
            buf_fmt(proof, "%.*s-%u has the leader epoch %d, and not %d", SLICE_ARG(t->name),
                    partition, epoch, t->epochs[partition]);
        } else {
            continue;
        }
        return;
    }
}

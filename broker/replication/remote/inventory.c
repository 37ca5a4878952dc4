// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/inventory.h"

#include "base/slice_text.h"
#include "broker/storage/tier/manifest.h"
#include "broker/wire/kid.h"

enum { FOLDERS_MAX = 1 << 20 };

void kinventory_init(struct kinventory *x, const char *prefix, uint64_t seed)
{
    *x = (struct kinventory){.prefix = prefix};
    knames_init(&x->table, seed);
}

void kinventory_fini(struct kinventory *x)
{
    knames_fini(&x->table);
    arena_fini(&x->mem);
    *x = (struct kinventory){0};
}

struct slice kinventory_folder_of(const char *prefix, const char *name, struct kmsg_uuid *topic_id)
{
    static const struct slice backups = SLICE_LIT(".reeve/partitions/");
    must(name);
    struct slice whole = slice_str(name), rest = slice_skip(whole, strlen(prefix)), suffix;
    struct ktier_record r;
    bool is_backup = slice_has_prefix(rest, backups);
    if (!is_backup && !ktier_name_parse(rest, &r, &suffix)) {
        return SLICE_NULL;
    }
    rest = slice_skip(rest, is_backup ? backups.n : 0);
    struct slice first = slice_cut(&rest, '/');
    if (is_backup && !kid_parse(first, r.of.topic_id)) {
        return SLICE_NULL;
    }
    memcpy(topic_id->bytes, r.of.topic_id, KTIER_ID);
    return slice_head(whole, whole.n - rest.n);
}

static bool add_object(void *inventory, const char *name, uint64_t size)
{
    struct kinventory *x = inventory;
    struct kmsg_uuid topic_id;
    struct slice path = kinventory_folder_of(x->prefix, name, &topic_id);
    x->objects++;
    if (!path.n) {
        return true;
    }
    struct kinventory_folder *f = (struct kinventory_folder *)knames_get(&x->table, path);
    if (!f) {
        f = arena_zalloc(&x->mem, sizeof(*f));
        f->path = arena_fmt(&x->mem, "%.*s", SLICE_ARG(path));
        f->key.name = slice_str(f->path);
        f->topic_id = topic_id;
        knames_put(&x->table, &f->key);
    }
    f->bytes += (int64_t)(size & INT32_MAX);
    return x->table.n < FOLDERS_MAX;
}

enum err kinventory_take(struct kinventory *x, struct kbucket_call *c)
{
    enum err e = kbucket_list(c, x->prefix, add_object, x);
    if (!e) {
        x->v = (struct kinventory_folder **)knames_sorted(&x->table, &x->mem);
        x->n = x->table.n;
    }
    return e;
}

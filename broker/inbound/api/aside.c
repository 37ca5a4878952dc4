// SPDX-License-Identifier: Apache-2.0
//
// ListAside, ReadAside and RemoveAside, for `reeve kafka aside`. The broker passes on the bytes of
// a file as they are, and the client looks for batches in them.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/folders/aside_files.h"
#include "broker/storage/log/dir.h"

enum { FILES_MAX = 10000, PIECE_BYTES = 1 << 20 };

// The job has the request's memory until it is done.
struct access {
    struct kstore_job job; // first
    struct krequest *request;
    void *response;
    const char *path;
    size_t dir;
    struct plog_aside_place place;
    enum err error;
};

static struct access *access_of(struct krequest *r, const struct kmsg_struct *response)
{
    struct access *a = arena_alloc(&r->mem, sizeof(*a));
    *a = (struct access){.request = r, .response = krequest_make(r, response, 1)};
    return a;
}

// ---- ListAside

static bool on_file(void *access, const char *path, const struct plog_aside_place *place,
                    uint64_t bytes)
{
    struct access *a = access;
    struct arena *mem = &a->request->mem;
    const struct list_aside_request *q = a->request->msg;
    struct list_aside_response *to = a->response;
    if (q->topic.p && !slice_eq(q->topic, place->topic)) {
        return true;
    }
    to->is_cut = to->files_n == FILES_MAX;
    if (!to->is_cut) {
        to->files = to->files_n ? to->files : arena_alloc(mem, FILES_MAX * sizeof(*to->files));
        to->files[to->files_n++] =
            (struct aside_file){arena_copy(mem, slice_str(path)), arena_copy(mem, place->topic),
                                place->partition, (int64_t)bytes};
    }
    return !to->is_cut;
}

static void list_files(struct env_job *job)
{
    struct access *a = (struct access *)job;
    const struct kstore *s = job->owner;
    for (size_t i = 0; i < s->dirs_n; i++) {
        enum err e = plog_aside_each(s->dirs[i], on_file, a);
        a->error = a->error ? a->error : e;
    }
}

static void on_listed(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct access *a = (struct access *)j;
    struct list_aside_response *to = a->response;
    to->is_cut |= a->error != ERR_OK;
    krequest_respond(a->request, to);
}

void kserve_list_aside(struct khandlers *h, struct krequest *r)
{
    struct access *a = access_of(r, &kmsg_list_aside_response);
    a->job = (struct kstore_job){.job.run = list_files, .done = on_listed};
    kstore_spawn(h->store, ENV_WORK_READ, &a->job);
}

// ---- one file

// A stray may hold an earlier topic of its name, for which the topic's ACLs do not speak.
static int16_t find_file(struct access *a, struct slice path, enum kacl_operation operation)
{
    struct krequest *r = a->request;
    const struct kstore *s = r->handlers->store;
    for (; a->dir < s->dirs_n; a->dir++) {
        struct slice dir = slice_str(arena_fmt(&r->mem, "%s/", s->dirs[a->dir]->path));
        if (slice_has_prefix(path, dir) && plog_aside_parse(slice_skip(path, dir.n), &a->place)) {
            break;
        }
    }
    if (a->dir == s->dirs_n) {
        return KERR_RESOURCE_NOT_FOUND;
    }
    a->path = arena_fmt(&r->mem, "%.*s", SLICE_ARG(path));
    if (a->place.is_stray && !krequest_authorize_cluster(r, KACL_ALTER)) {
        return KERR_CLUSTER_AUTHORIZATION_FAILED;
    }
    return krequest_authorize(r, KACL_TOPIC, a->place.topic, operation)
               ? KERR_NONE
               : KERR_TOPIC_AUTHORIZATION_FAILED;
}

static int16_t error_of(enum err e)
{
    return !e ? KERR_NONE : e == ERR_NOTFOUND ? KERR_RESOURCE_NOT_FOUND : KERR_KAFKA_STORAGE_ERROR;
}

static void read_file(struct env_job *job)
{
    struct access *a = (struct access *)job;
    const struct read_aside_request *q = a->request->msg;
    struct read_aside_response *to = a->response;
    uint8_t *bytes = arena_alloc(&a->request->mem, PIECE_BYTES);
    to->bytes.p = bytes;
    a->error =
        plog_aside_read(job->env, a->path, (uint64_t)q->position, bytes, PIECE_BYTES, &to->bytes.n);
}

static void on_read(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct access *a = (struct access *)j;
    struct read_aside_response *to = a->response;
    to->error_code = error_of(a->error);
    to->error_message = a->error ? slice_str(err_text(a->error)) : SLICE_NULL;
    krequest_respond(a->request, to);
}

void kserve_read_aside(struct khandlers *h, struct krequest *r)
{
    const struct read_aside_request *q = r->msg;
    struct access *a = access_of(r, &kmsg_read_aside_response);
    struct read_aside_response *to = a->response;
    to->error_code = q->position < 0 ? KERR_INVALID_REQUEST : find_file(a, q->path, KACL_READ);
    if (to->error_code) {
        krequest_respond(r, to);
        return;
    }
    a->job = (struct kstore_job){.job.run = read_file, .done = on_read};
    kstore_spawn(h->store, ENV_WORK_READ, &a->job);
}

static void remove_file(struct env_job *job)
{
    struct access *a = (struct access *)job;
    a->error = plog_aside_remove(((struct kstore *)job->owner)->dirs[a->dir], a->path);
}

static void on_removed(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct access *a = (struct access *)j;
    struct slice why = a->error ? slice_str(err_text(a->error)) : SLICE_NULL;
    krequest_respond(a->request, &(struct remove_aside_response){error_of(a->error), why});
}

// Until the replica is in sync, the file may have the only copy of records that it is to fetch.
static bool is_catching_up(const struct khandlers *h, const struct plog_aside_place *place)
{
    const struct kreplica *p = kreplica_get(h->replicas, place->topic, place->partition);
    return !place->is_stray && p && p->state != KREPLICA_ELSEWHERE && !kreplica_is_in_sync(p);
}

void kserve_remove_aside(struct khandlers *h, struct krequest *r)
{
    const struct remove_aside_request *q = r->msg;
    struct access *a = access_of(r, &kmsg_remove_aside_response);
    struct remove_aside_response *to = a->response;
    to->error_code = find_file(a, q->path, KACL_DELETE);
    if (!to->error_code && !q->is_forced && is_catching_up(h, &a->place)) {
        to->error_code = KERR_REPLICA_NOT_AVAILABLE;
    }
    if (to->error_code) {
        krequest_respond(r, to);
        return;
    }
    a->job = (struct kstore_job){.job.run = remove_file, .done = on_removed};
    kstore_put_on_lane(h->store, ENV_LANE_LOG, &a->job);
}

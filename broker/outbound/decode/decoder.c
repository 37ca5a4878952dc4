// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/decoder.h"

#include "broker/outbound/decode/frames.h"
#include "broker/outbound/decode/registry.h"

enum {
    BATCH_MAX = 256, // data; the rest of a batch is sent again after a crash
    BATCH_BYTES = 256 << 10,
    RESULTS_BYTES = 4 << 20, // of one run in a broker, whose loop copies and searches them
    RUN_MS = 10000,          // of one run in a broker, where other users wait
    POLL_MS = 100,
    SCHEMAS_MS = 300000, // A registry that is set up anew uses the same ids for other schemas.
    MEMORY_MIN_MB = 16,
    MEMORY_MAX_MB = 256,
    NO_LIBRARY = 127 // the exit code of the dynamic linker
};

struct kdecoder {
    struct env *env;
    const struct ksettings *set;
    size_t memory_mb;
    struct kregistry registry;
    struct mono rests_at;

    struct env_child child;
    struct buf input, output;
    struct slice unsent; // of `input`
    size_t taken;        // of `output`

    // Of the present run.
    struct arena *mem;
    struct mono began;
    size_t bytes;
    const char *obstacle; // why no further datum with a schema is decoded
};

static struct mono now_of(const struct kdecoder *d)
{
    return d->env->ops->clock(d->env);
}

// ---- Confluent's wire format: 0 and an id, or in a header also 1 and a GUID

// The length of that prefix. 0: there is none.
static size_t prefix_len(const struct kdatum *x)
{
    struct slice s = x->header.p ? x->header : x->bytes;
    if (s.n >= 5 && s.p[0] == 0 && (int32_t)be32_get(s.p + 1) > 0) {
        return 5;
    }
    return x->header.n >= 17 && s.p[0] == 1 ? 17 : 0;
}

bool kdatum_names_schema(const struct kdatum *x)
{
    return prefix_len(x) > 0;
}

static const char *schema_of(const struct kdatum *x, struct arena *mem)
{
    const uint8_t *p = x->header.p ? x->header.p : x->bytes.p;
    return p[0] ? kdecode_fmt_uuid(p + 1, arena_alloc(mem, KDECODE_UUID_TEXT))
                : arena_fmt(mem, "%u", be32_get(p + 1));
}

static void put_datum(struct buf *b, const struct kdatum *x, const char *schema)
{
    must(x->bytes.p);
    kout_bytes(b, slice_str(schema));
    kout_bytes(b, x->header.p ? slice_skip(x->header, prefix_len(x)) : SLICE_NULL);
    kout_bytes(b, x->header.p ? x->bytes : slice_skip(x->bytes, prefix_len(x)));
}

// ---- the program

static bool may_go_on(struct kdecoder *d)
{
    bool is_spent = !d->set->is_client && mono_diff_ms(now_of(d), d->began) > RUN_MS;
    if (!d->obstacle && (is_spent || d->registry.fetch.is_cancelled)) {
        d->obstacle = "the records together need too much time; ask for fewer";
    }
    return !d->obstacle;
}

static void start(struct kdecoder *d)
{
    const struct env_ops *ops = d->env->ops;
    const char *memory = arena_fmt(d->mem, "%zu", d->memory_mb);
    enum err e = ops->child_start ? ops->child_start(d->env, "reeve-decode", memory, &d->child)
                                  : ERR_NOTFOUND;
    if (e == ERR_NOTFOUND) {
        d->obstacle = "the program reeve-decode is missing: install the package reeve-decode, or "
                      "build with libavro-dev and libprotoc-dev";
    } else if (e) {
        d->obstacle = arena_fmt(d->mem, "reeve-decode cannot be started: %s", err_text(e));
    }
}

static void stop(struct kdecoder *d)
{
    if (d->child.pid && d->env->ops->child_end(d->env, &d->child) == NO_LIBRARY) {
        d->obstacle =
            "reeve-decode lacks a library: install the packages of libavro and libprotobuf";
    }
    buf_fini(&d->input);
    buf_fini(&d->output);
    d->taken = 0;
}

static void tell(struct kdecoder *d, enum kdecode_frame kind, struct slice body)
{
    buf_clear(&d->input);
    kdecode_frame_put(&d->input, kind, body);
    d->unsent = buf_slice(&d->input);
}

// Returns the kind of the next frame. 0: none has come.
static int hear(struct kdecoder *d, struct slice *body)
{
    while (may_go_on(d)) {
        struct kin in = kin_of(slice_skip(buf_slice(&d->output), d->taken));
        uint8_t kind = (uint8_t)kin_i8(&in);
        uint32_t n = (uint32_t)kin_i32(&in);
        *body = kin_bytes_of(&in, n);
        if (!in.err) {
            d->taken += KDECODE_FRAME_HEAD + n;
            return kind;
        }
        if (d->taken) {
            buf_consume(&d->output, d->taken);
            d->taken = 0;
        }
        if (n > KDECODE_JSON_MAX ||
            d->env->ops->child_talk(d->env, &d->child, &d->unsent, &d->output, POLL_MS)) {
            break;
        }
    }
    return 0;
}

// False: the program has ended.
static bool take_result(struct kdecoder *d, struct kdecoded *to)
{
    struct slice body, text;
    int kind;
    while ((kind = hear(d, &body)) == KDECODE_FRAME_GET) {
        bool is_good = kregistry_get(&d->registry, body, &text);
        tell(d, is_good ? KDECODE_FRAME_JSON : KDECODE_FRAME_ERROR, text);
    }
    to->format = kind == KDECODE_FRAME_AVRO       ? "avro"
                 : kind == KDECODE_FRAME_PROTOBUF ? "protobuf"
                 : kind == KDECODE_FRAME_JSON     ? "json"
                                                  : NULL;
    if (to->format) {
        to->json = arena_copy(d->mem, body);
    } else if (kind == KDECODE_FRAME_ERROR) {
        to->error = arena_fmt(d->mem, "%.*s", SLICE_ARG(body));
    } else {
        stop(d);
        to->error =
            d->obstacle
                ? d->obstacle
                : arena_fmt(
                      d->mem,
                      "the record or its schema is malformed, or needs more than %zu MiB or %d s",
                      d->memory_mb, KDECODE_CPU_S);
        return false;
    }
    d->bytes += body.n;
    return true;
}

// Decodes the first data that have a schema, and returns how many of the n are done.
static size_t run_batch(struct kdecoder *d, const struct kdatum *v, size_t n, struct kdecoded *to)
{
    if (may_go_on(d) && !d->child.pid) {
        start(d);
    }
    if (d->obstacle) {
        to->error = d->obstacle;
        return 1;
    }
    struct buf batch = {0};
    size_t sent = 0;
    for (; sent < n && sent < BATCH_MAX && batch.n < BATCH_BYTES; sent++) {
        if (to[sent].schema) {
            put_datum(&batch, &v[sent], to[sent].schema);
        }
    }
    tell(d, KDECODE_FRAME_BATCH, buf_slice(&batch));
    buf_fini(&batch);
    for (size_t i = 0; i < sent; i++) {
        if (to[i].schema && !take_result(d, &to[i])) {
            return i + 1;
        }
        if (!d->set->is_client && d->bytes > RESULTS_BYTES && i + 1 < sent) {
            stop(d);
            return i + 1;
        }
    }
    return sent;
}

// A program that was killed while it waited must not cost a good record.
static void check_child(struct kdecoder *d)
{
    if (d->child.pid && d->env->ops->child_talk(d->env, &d->child, &SLICE_NULL, &d->output, 0)) {
        stop(d);
    }
}

// ---- a run

size_t kdecoder_run(struct kdecoder *d, const struct kdatum *v, size_t n, struct arena *mem,
                    struct kdecoded *results)
{
    d->began = now_of(d);
    if (d->began.ns > d->rests_at.ns) {
        kdecoder_rest(d);
    }
    check_child(d);
    d->mem = mem;
    d->bytes = 0;
    d->obstacle = d->set->registry    ? d->set->registry->fault
                  : d->set->is_client ? "schema.registry.url is not set"
                                      : "console.schema.registry.url is not set";
    for (size_t i = 0; i < n; i++) {
        const struct kdatum *x = &v[i];
        if (x->as == KDECODE_AUTO) {
            results[i] = kinternal_decode(x->type, x->is_key, x->bytes, mem);
        } else if (x->as == KDECODE_REGISTRY && kdatum_names_schema(x)) {
            results[i].schema = schema_of(x, mem);
        } else if (x->as == KDECODE_REGISTRY) {
            results[i].error = "the bytes do not begin with the id of a schema";
        } else if (x->as != KDECODE_RAW) {
            results[i] = kdecode_scalar(x->as, x->bytes, mem);
        }
    }
    // It stops early between two batches, because a stop within one ends the program.
    size_t i = 0;
    while (i < n && (i < 2 || d->set->is_client || d->bytes < RESULTS_BYTES / 2)) {
        i += results[i].schema ? run_batch(d, v + i, n - i, results + i) : 1;
    }
    return i;
}

void kdecoder_rest(struct kdecoder *d)
{
    stop(d);
    kregistry_clear(&d->registry);
    d->rests_at = mono_add_ms(now_of(d), SCHEMAS_MS);
}

void kdecoder_cancel(struct kdecoder *d, bool is_cancelled)
{
    d->registry.fetch.is_cancelled = is_cancelled;
}

struct kdecoder *kdecoder_new(struct env *env, const struct ksettings *set)
{
    struct kdecoder *d = mem_alloc(sizeof(*d));
    size_t mb = set->memory_limit ? (set->memory_limit >> 20) / 16 : MEMORY_MAX_MB;
    mb = mb < MEMORY_MIN_MB ? MEMORY_MIN_MB : mb > MEMORY_MAX_MB ? MEMORY_MAX_MB : mb;
    *d = (struct kdecoder){.env = env, .set = set, .memory_mb = mb};
    kregistry_init(&d->registry, env, set->registry);
    return d;
}

void kdecoder_free(struct kdecoder **d)
{
    if (*d) {
        stop(*d);
        kregistry_fini(&(*d)->registry);
        mem_free(*d);
        *d = NULL;
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "test/support/bucket_rig.h"

static struct bucket_rig *rig;

static const char *way_of(const struct env_fetch *f)
{
    return !f->proxy ? "" : *f->proxy ? arena_fmt(&rig->mem, "proxy %s\n", f->proxy) : "direct\n";
}

static const char *text_of(const struct env_fetch *f)
{
    struct buf b = {0};
    buf_fmt(&b, "%s %s\nstall %d\ntimeout %d\n%s%s%.*sauthorization: %s\n\n%s", f->method, f->url,
            (int)f->stall_ms, (int)f->timeout_ms, way_of(f), f->trusts_all ? "trusts all\n" : "",
            SLICE_ARG(f->headers), f->authorization ? f->authorization : "none",
            f->form ? f->form : "");
    if (f->upload.size) {
        size_t n = (size_t)f->upload.size;
        must(!f->upload.read(f->upload.ctx, 0, buf_reserve(&b, n), n));
    }
    const char *text = arena_fmt(&rig->mem, "%.*s", SLICE_ARG(buf_slice(&b)));
    buf_fini(&b);
    return text;
}

static enum err fetch(struct env *env, struct env_fetch *f, struct buf *why)
{
    (void)env;
    must(rig->requests_n < rig->replies_n);
    struct bucket_reply reply = rig->replies[rig->requests_n];
    rig->requests[rig->requests_n++] = text_of(f);
    void (*on_request)(struct bucket_rig *) = rig->on_request;
    rig->on_request = NULL;
    if (on_request) {
        on_request(rig);
    }
    bool is_success = reply.status / 100 == 2;
    f->status = reply.status;
    f->is_too_long = is_success && reply.body.n > f->bytes_max;
    struct slice body = f->is_too_long ? slice_head(reply.body, f->bytes_max) : reply.body;
    buf_put_slice(&f->head, slice_str(reply.head));
    if (is_success && f->into) {
        memcpy(f->into, body.p, body.n);
        f->into_n = body.n;
    } else {
        buf_put_slice(&f->body, body);
    }
    if (!reply.status || reply.is_cut || f->is_too_long) {
        buf_fmt(why, "the connection broke");
        return ERR_IO;
    }
    return ERR_OK;
}

void bucket_rig_init(struct bucket_rig *r, uint64_t seed)
{
    must(!rig);
    rig = r;
    *r = (struct bucket_rig){.f = fake_env_new(seed),
                             .set = {.root = "",
                                     .bucket = "logs",
                                     .region = "eu-west-1",
                                     .endpoint = "http://store:9000",
                                     .has_path_style = true,
                                     .key_id = "id",
                                     .secret_key = "hush",
                                     .token = "",
                                     .credentials_file = "",
                                     .storage_class = "",
                                     .prefix = "p/",
                                     .part_bytes = 25 << 20,
                                     .checks_certificates = true}};
    const char *unset = "";
    for (size_t at = 0; at < sizeof(r->set.aws); at += sizeof(unset)) {
        memcpy((char *)&r->set.aws + at, (const void *)&unset, sizeof(unset));
    }
    r->f->ops.fetch = fetch;
    bucket_rig_open(r);
}

void bucket_rig_open(struct bucket_rig *r)
{
    kbucket_free(&r->bucket);
    r->bucket = kbucket_new(&r->f->env, &(struct ksettings){.remote = &r->set});
    kbucket_call_init(&r->call, r->bucket);
    r->replies_n = r->requests_n = 0;
}

void bucket_rig_fini(struct bucket_rig *r)
{
    must(fake_env_open_fds(r->f) == 0);
    kbucket_free(&r->bucket);
    fake_env_free(&r->f);
    arena_fini(&r->mem);
    rig = NULL;
}

void bucket_rig_reply(struct bucket_rig *r, int status, const char *head, const char *body)
{
    must(r->replies_n < sizeof(r->replies) / sizeof(r->replies[0]));
    r->replies[r->replies_n++] = (struct bucket_reply){status, head, slice_str(body), false};
}

bool bucket_rig_sent(const struct bucket_rig *r, size_t back, const char *text)
{
    return back < r->requests_n && strstr(r->requests[r->requests_n - 1 - back], text);
}

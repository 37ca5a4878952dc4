// SPDX-License-Identifier: Apache-2.0
//
// struct store: the object store of a world, as env.fetch() reaches it. A request takes some time
// on its way there, takes effect at one moment, and its response takes some time again.
//
// A fault is a trouble that lasts some seconds, for one host or for all, and hits a share of their
// requests. No trouble changes or loses an object that the store has accepted.
#pragma once

#include "env.h"
#include "sim/s3.h"

// The lines of a server.properties that name it.
#define STORE_SETTINGS                                       \
    "remote.log.storage.system.enable=true\n"                \
    "rsm.config.storage.backend.class="                      \
    "io.aiven.kafka.tieredstorage.storage.s3.S3Storage\n"    \
    "rsm.config.storage.s3.endpoint.url=" S3_ENDPOINT "\n"   \
    "rsm.config.storage.s3.bucket.name=" S3_BUCKET "\n"      \
    "rsm.config.storage.s3.region=nowhere\n"                 \
    "rsm.config.storage.s3.path.style.access.enabled=true\n" \
    "rsm.config.storage.aws.access.key.id=simulated\n"       \
    "rsm.config.storage.aws.secret.access.key=simulated\n"

#define STORE_TROUBLES                                                \
    TROUBLE(NONE, "works")                                            \
    TROUBLE(SLOW, "is slow")                                          \
    TROUBLE(HANGING, "hangs")                                         \
    TROUBLE(DOWN, "is down")                                          \
    TROUBLE(BUSY, "responds with 503")                                \
    TROUBLE(DENYING, "responds with 403")                             \
    TROUBLE(FULL, "is full")                                          \
    TROUBLE(MUTE, "executes requests and loses the responses")        \
    TROUBLE(LATE, "executes requests after the connection has ended") \
    TROUBLE(CUTTING, "cuts responses")                                \
    TROUBLE(FLIPPING, "flips a bit in the objects in transit")        \
    TROUBLE(CRASHING, "sees its client crash after a write") /* between a segment's objects */

enum trouble {
#define TROUBLE(id, text) TROUBLE_##id,
    STORE_TROUBLES
#undef TROUBLE
        TROUBLES
};

struct host;
struct world;

struct store {
    struct world *w;
    struct s3 s3;
    int64_t delay_ns; // the mean for one way

    enum trouble trouble;
    int64_t until_ns;
    uint32_t hosts;  // that have the trouble, as bits
    uint64_t one_in; // of their requests
    bool has_served_damage;

    struct late_request {
        int64_t at_ns;
        char *method, *url;
        struct buf headers, body;
    } *late;
    size_t late_n, late_cap;
};

struct store *store_new(struct world *w);
void store_free(struct store **s);

void store_strike(struct store *s, int64_t for_ns);                  // with any trouble
void store_trouble(struct store *s, enum trouble t, int64_t for_ns); // for all requests
void store_catch_up(struct store *s); // executes the late requests that are due

// env.fetch(). Outside of a job of env.aside() it takes no time.
enum err store_fetch(struct store *s, struct host *h, struct env_fetch *f, struct buf *why);

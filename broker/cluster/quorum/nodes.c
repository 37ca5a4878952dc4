// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/quorum/nodes.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/properties.h"
#include "broker/config/settings.h"
#include "broker/storage/files/checkpoint.h"

#define STARTED_MS_MAX (INT64_MAX / 2)

struct knode *knodes_find(struct knodes *all, int32_t id)
{
    for (struct knode *n = all->v; n < all->v + all->n; n++) {
        if (n->report.id == id) {
            return n;
        }
    }
    return NULL;
}

struct knode *knodes_get(struct knodes *all, int32_t id)
{
    struct knode *n = knodes_find(all, id);
    if (!n && id >= 0 && all->n < KNODES_MAX) {
        n = &all->v[all->n++];
        *n = (struct knode){.report.id = id};
    }
    return n;
}

void knodes_learn(struct knodes *all, const struct hello_address *a, bool is_own)
{
    bool is_valid = a->host.n && a->host.n <= KHOST_MAX && ksetting_is_host(a->host) &&
                    a->port > 0 && a->port <= UINT16_MAX && a->started_ms >= 0 &&
                    a->started_ms <= STARTED_MS_MAX;
    struct knode *n = is_valid ? knodes_get(all, a->node_id) : NULL;
    if (!n || (!is_own && n->port && a->started_ms <= n->started_ms)) {
        return;
    }
    bool is_new = !slice_eq_str(a->host, n->host) || a->port != n->port ||
                  memcmp(&a->directory_id, &n->directory_id, sizeof(n->directory_id)) != 0;
    if (a->started_ms > n->started_ms) {
        n->started_ms = a->started_ms;
    } else if (is_new && n->port && n->started_ms < STARTED_MS_MAX) { // its clock has gone back
        n->started_ms++;
    }
    all->has_changed |= is_new;
    snprintf(n->host, sizeof(n->host), "%.*s", SLICE_ARG(a->host));
    n->port = (uint16_t)a->port;
    n->directory_id = a->directory_id;
}

void knodes_keep(struct knodes *all, const struct kvoters *kept)
{
    size_t n = 0;
    for (size_t i = 0; i < all->n; i++) {
        if (all->v[i].pinned || kvoters_have(kept, all->v[i].report.id)) {
            memmove(&all->v[n++], &all->v[i], sizeof(*all->v));
        }
    }
    all->has_changed |= n < all->n;
    all->n = n;
}

void knodes_set_founding_id(struct knodes *all, struct slice id)
{
    uint8_t bytes[16];
    if (!slice_eq_str(id, all->founding_id) && kid_parse(id, bytes)) {
        kid_fmt(bytes, all->founding_id);
        all->has_changed = true;
    }
}

void knodes_set_was_voter(struct knodes *all, bool was)
{
    all->has_changed |= all->was_voter != was;
    all->was_voter = was;
}

struct env_target knode_target(const struct knode *n)
{
    return n->pinned ? (struct env_target){.host = slice_str(n->pinned->host), n->pinned->port}
                     : (struct env_target){.host = slice_str(n->host), n->port};
}

struct hello_address knode_address(const struct knode *n)
{
    return (struct hello_address){.node_id = n->report.id,
                                  .host = slice_str(n->host),
                                  .port = n->port,
                                  .directory_id = n->directory_id,
                                  .started_ms = n->started_ms};
}

// ---- the file

void knodes_fmt(const struct knodes *all, struct buf *text)
{
    buf_fmt(text, "founding.id=%s\nwas.voter=%s\n", all->founding_id,
            all->was_voter ? "true" : "false");
    if (all->origin.offset) {
        buf_fmt(text, "kraft.origin=%" PRId32 " %" PRId64 "\nkraft.voter=%s\n", all->origin.epoch,
                all->origin.offset, all->was_kraft_voter ? "true" : "false");
    }
    if (*all->open_listener) {
        buf_fmt(text, "open.listener=%s\n", all->open_listener);
    }
    buf_fmt(text, "%s%s", all->acls_decide_anonymous ? "acls.decide.anonymous=true\n" : "",
            all->acls_decide_own_user ? "acls.decide.own.user=true\n" : "");
    for (const struct knode *n = all->v; n < all->v + all->n; n++) {
        char directory[KID_TEXT + 1];
        kid_fmt(n->directory_id.bytes, directory);
        if (n->port) {
            buf_fmt(text, "node.%d=%" PRId64 " %s %u %s\n", n->report.id, n->started_ms, directory,
                    n->port, n->host);
        }
    }
}

static bool parse_node(struct knodes *all, struct slice id_text, struct slice rest)
{
    struct hello_address a = {0};
    int64_t id, port;
    if (!plog_number(id_text, &id) || id > INT32_MAX ||
        !plog_number(ksetting_next_word(&rest, ' '), &a.started_ms) ||
        !kid_parse(ksetting_next_word(&rest, ' '), a.directory_id.bytes) ||
        !plog_number(ksetting_next_word(&rest, ' '), &port) || port > UINT16_MAX) {
        return false;
    }
    a.node_id = (int32_t)id;
    a.port = (int32_t)port;
    a.host = slice_trim(rest);
    knodes_learn(all, &a, true);
    return knodes_find(all, a.node_id) != NULL;
}

static bool parse_origin(struct knodes *all, struct slice rest)
{
    int64_t epoch;
    if (!plog_number(ksetting_next_word(&rest, ' '), &epoch) || epoch > INT32_MAX) {
        return false;
    }
    all->origin.epoch = (int32_t)epoch;
    return plog_number(rest, &all->origin.offset);
}

enum err knodes_parse(struct knodes *all, struct slice text)
{
    static const struct slice prefix = SLICE_LIT("node.");
    struct properties p;
    enum err e = ERR_OK;
    bool is_valid = true, has_id = false;
    properties_init(&p, text);
    while (is_valid && properties_next(&p, &e)) {
        struct slice key = buf_slice(&p.key), value = buf_slice(&p.value);
        if (slice_eq_str(key, "founding.id")) {
            knodes_set_founding_id(all, value);
            is_valid = has_id = slice_eq_str(value, all->founding_id);
        } else if (slice_eq_str(key, "was.voter")) {
            all->was_voter = slice_eq_str(value, "true");
        } else if (slice_eq_str(key, "kraft.origin")) {
            is_valid = parse_origin(all, value);
        } else if (slice_eq_str(key, "kraft.voter")) {
            all->was_kraft_voter = slice_eq_str(value, "true");
        } else if (slice_eq_str(key, "open.listener")) {
            snprintf(all->open_listener, sizeof(all->open_listener), "%.*s", SLICE_ARG(value));
        } else if (slice_eq_str(key, "acls.decide.anonymous")) {
            all->acls_decide_anonymous = slice_eq_str(value, "true");
        } else if (slice_eq_str(key, "acls.decide.own.user")) {
            all->acls_decide_own_user = slice_eq_str(value, "true");
        } else if (slice_has_prefix(key, prefix)) {
            is_valid = parse_node(all, slice_skip(key, prefix.n), value);
        }
    }
    properties_fini(&p);
    all->has_changed = false;
    return e || !is_valid || !has_id ? ERR_CORRUPT : ERR_OK;
}

// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/token.h"

#include <inttypes.h>

#include "base/hex.h"
#include "base/slice_text.h"
#include "broker/metadata/entities.h"

static const struct slice folder = SLICE_LIT(KTOKEN_FOLDER);

bool ktoken_is_path(struct slice path)
{
    return slice_has_prefix(path, folder);
}

struct slice ktoken_path(struct slice id, struct arena *mem)
{
    return slice_str(arena_fmt(mem, KTOKEN_FOLDER "%.*s", SLICE_ARG(kentity_encode(id, mem))));
}

// ---- the entity

static struct slice value_of(const struct kcluster_topic *entity, const char *key)
{
    return kentity_value(&(struct kentity){.image = entity}, key);
}

static struct slice decode(struct slice text, struct arena *mem)
{
    uint8_t *to = arena_alloc(mem, text.n + 1);
    return slice_of(to, hex_unescape(to, text, true));
}

// Old releases of Kafka let a long period overflow. Such a token has expired.
static bool read_time(struct slice text, int64_t *ms)
{
    *ms = 0;
    return slice_has_prefix(text, SLICE_LIT("-")) || slice_number(text, INT64_MAX, ms);
}

bool ktoken_read(const struct kcluster_topic *entity, struct arena *mem, struct token_record *to)
{
    struct slice renewers = value_of(entity, KTOKEN_RENEWERS);
    size_t most = 1;
    for (size_t i = 0; i < renewers.n; i++) {
        most += renewers.p[i] == ',';
    }
    *to = (struct token_record){.token_id = arena_copy(mem, value_of(entity, KTOKEN_ID)),
                                .owner = decode(value_of(entity, KTOKEN_OWNER), mem),
                                .requester = decode(value_of(entity, KTOKEN_REQUESTER), mem),
                                .renewers = arena_alloc(mem, most * sizeof(*to->renewers))};
    while (renewers.n) {
        to->renewers[to->renewers_n++] = decode(slice_cut(&renewers, ','), mem);
    }
    return to->token_id.n && to->owner.n && to->requester.n &&
           slice_eq(entity->name, ktoken_path(to->token_id, mem)) &&
           read_time(value_of(entity, KTOKEN_ISSUE), &to->issue_timestamp) &&
           read_time(value_of(entity, KTOKEN_MAX), &to->max_timestamp) &&
           read_time(value_of(entity, KTOKEN_EXPIRY), &to->expiration_timestamp);
}

static struct slice fmt_time(int64_t ms, struct arena *mem)
{
    return slice_str(arena_fmt(mem, "%" PRId64, ms));
}

void ktoken_write(const struct token_record *t, struct arena *mem,
                  struct kcluster_setting to[KTOKEN_SETTINGS])
{
    struct buf renewers = {0};
    for (int32_t i = 0; i < t->renewers_n; i++) {
        buf_fmt(&renewers, "%s%.*s", i ? "," : "", SLICE_ARG(kentity_encode(t->renewers[i], mem)));
    }
    const struct kcluster_setting all[KTOKEN_SETTINGS] = {
        {SLICE_LIT(KTOKEN_EXPIRY), fmt_time(t->expiration_timestamp, mem)},
        {SLICE_LIT(KTOKEN_ISSUE), fmt_time(t->issue_timestamp, mem)},
        {SLICE_LIT(KTOKEN_MAX), fmt_time(t->max_timestamp, mem)},
        {SLICE_LIT(KTOKEN_OWNER), kentity_encode(t->owner, mem)},
        {SLICE_LIT(KTOKEN_RENEWERS),
         renewers.n ? arena_copy(mem, buf_slice(&renewers)) : SLICE_LIT("")},
        {SLICE_LIT(KTOKEN_ID), arena_copy(mem, t->token_id)},
        {SLICE_LIT(KTOKEN_REQUESTER), kentity_encode(t->requester, mem)}};
    memcpy(to, all, sizeof(all));
    buf_fini(&renewers);
}

// ---- principals

// A zero byte would cut the name short, and so make it that of another user.
struct slice ktoken_user(struct slice principal)
{
    static const struct slice type = SLICE_LIT("User:");
    bool is_user = principal.n > type.n && slice_has_prefix(principal, type) &&
                   !memchr(principal.p, 0, principal.n);
    return is_user ? slice_skip(principal, type.n) : SLICE_NULL;
}

bool ktoken_may_renew(const struct token_record *t, struct slice principal)
{
    bool may = slice_eq(t->owner, principal);
    for (int32_t i = 0; !may && i < t->renewers_n; i++) {
        may = slice_eq(t->renewers[i], principal);
    }
    return may;
}

bool ktoken_names(const struct token_record *t, struct slice principal)
{
    return slice_eq(t->requester, principal) || ktoken_may_renew(t, principal);
}

// ---- times

static int64_t add_ms(int64_t at_ms, int64_t ms)
{
    return at_ms > INT64_MAX - ms ? INT64_MAX : at_ms + ms;
}

int64_t ktoken_end_ms(const struct token_record *t)
{
    return t->expiration_timestamp < t->max_timestamp ? t->expiration_timestamp : t->max_timestamp;
}

int64_t ktoken_expiry_after(const struct token_record *t, int64_t now_ms, int64_t period_ms)
{
    must(period_ms >= 0);
    int64_t at_ms = add_ms(now_ms, period_ms);
    return at_ms < t->max_timestamp ? at_ms : t->max_timestamp;
}

void ktoken_issue(struct token_record *t, int64_t now_ms, int64_t lifetime_ms, int64_t period_ms)
{
    must(lifetime_ms > 0);
    t->issue_timestamp = now_ms;
    t->max_timestamp = add_ms(now_ms, lifetime_ms);
    t->expiration_timestamp = ktoken_expiry_after(t, now_ms, period_ms);
}

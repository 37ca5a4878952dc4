// SPDX-License-Identifier: Apache-2.0
#include "test/support/kgroup_play.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { PLAYERS = 26, WORDS = 12, WORD_MAX = 64, WATCHED = 64 };

struct player {
    char id[512], instance[WORD_MAX], group[WORD_MAX];
    int32_t generation, as;
    struct kask *last;
};

struct play {
    struct kgroup_rig rig;
    struct player of[PLAYERS];
    struct {
        struct player *who;
        struct kask *ask;
    } watched[WATCHED];
    size_t watched_n;
    char words[WORDS][WORD_MAX];
    int words_n;
    struct buf told;
};

static struct player *player(struct play *p, const char *name)
{
    assert_in_range(name[0], 'A', 'Z');
    return &p->of[name[0] - 'A'];
}

static const char *name_of(struct play *p, struct slice id)
{
    static char names[PLAYERS][2];
    for (int i = 0; i < PLAYERS; i++) {
        if (id.n && slice_eq_str(id, p->of[i].id)) {
            names[i][0] = (char)('A' + i);
            return names[i];
        }
    }
    return "?";
}

// The value of a word like s=1000, or the default.
static const char *option(const struct play *p, const char *name, const char *def)
{
    size_t n = strlen(name);
    for (int i = 1; i < p->words_n; i++) {
        if (!strncmp(p->words[i], name, n) && p->words[i][n] == '=') {
            return p->words[i] + n + 1;
        }
    }
    return def;
}

static int32_t number(const struct play *p, const char *name, const char *def)
{
    return (int32_t)strtol(option(p, name, def), NULL, 10);
}

static void ask(struct play *p, struct player *who, int16_t key, int version, const void *msg)
{
    struct kask *a = kgroup_rig_ask(&p->rig, key, (int16_t)version, msg, NULL);
    assert_true(p->watched_n < WATCHED);
    p->watched[p->watched_n].who = who;
    p->watched[p->watched_n++].ask = a;
    if (who) {
        who->last = a;
    }
}

static struct slice text(const char *s)
{
    return slice_str(s);
}

static struct slice or_null(const char *s)
{
    return *s ? slice_str(s) : SLICE_NULL;
}

// ---- requests

// $t: a subscription of version 0 to the topic "t".
static int take_protocols(char *list, struct join_group_request_protocol *to)
{
    static const uint8_t subscription[] = {0, 0, 0, 0, 0, 1, 0, 1, 't', 0xff, 0xff, 0xff, 0xff};
    int n = 0;
    for (char *rest = list, *one; (one = strsep(&rest, ","));) {
        char *name = strsep(&one, ":");
        to[n].name = text(name);
        to[n++].metadata = one && !strcmp(one, "$t") ? slice_of(subscription, sizeof(subscription))
                                                     : text(one ? one : "");
    }
    return n;
}

static void join(struct play *p, struct player *who)
{
    snprintf(who->group, sizeof(who->group), "%s", option(p, "g", "g"));
    const char *instance = option(p, "i", NULL);
    if (instance) {
        snprintf(who->instance, sizeof(who->instance), "%s", instance);
    }
    char list[WORD_MAX];
    snprintf(list, sizeof(list), "%s", option(p, "p", "range:x"));
    struct join_group_request_protocol protocols[8];
    struct join_group_request q = {.group_id = text(who->group),
                                   .session_timeout_ms = number(p, "s", "10000"),
                                   .rebalance_timeout_ms = number(p, "r", "60000"),
                                   .member_id = text(who->id),
                                   .group_instance_id = or_null(who->instance),
                                   .protocol_type = text(option(p, "t", "consumer")),
                                   .protocols = protocols,
                                   .protocols_n = take_protocols(list, protocols)};
    ask(p, who, KAPI_join_group, number(p, "v", "5"), &q);
}

static int32_t generation(struct player *who)
{
    int32_t g = who->generation + who->as;
    who->as = 0;
    return g;
}

static void sync(struct play *p, struct player *who)
{
    struct sync_group_request_assignment of[WORDS];
    struct sync_group_request q = {.group_id = text(who->group),
                                   .generation_id = generation(who),
                                   .member_id = text(who->id),
                                   .group_instance_id = or_null(who->instance),
                                   .assignments = of};
    for (int i = 2; i < p->words_n; i++) {
        of[q.assignments_n].member_id = text(player(p, p->words[i])->id);
        of[q.assignments_n++].assignment = text(p->words[i] + 2);
    }
    ask(p, who, KAPI_sync_group, 3, &q);
}

static void beat(struct play *p, struct player *who)
{
    struct heartbeat_request q = {text(who->group), generation(who), text(who->id),
                                  or_null(who->instance)};
    ask(p, who, KAPI_heartbeat, 3, &q);
}

static void leave(struct play *p)
{
    bool by_instance = p->words[1][1] == '=';
    struct player *who = by_instance ? NULL : player(p, p->words[1]);
    struct leave_group_request_member m = {
        .member_id = text(who ? who->id : ""),
        .group_instance_id = by_instance ? text(option(p, "i", "")) : or_null(who->instance)};
    struct leave_group_request q = {
        .group_id = text(who ? who->group : "g"), .members = &m, .members_n = 1};
    ask(p, who, KAPI_leave_group, 3, &q);
}

// Words like topic/0=5 become one topic each.
static void split(struct play *p, int word, int32_t *partition, char **value)
{
    char *s = p->words[word];
    strsep(&s, "/");
    *partition = (int32_t)strtol(s, value, 10);
}

static void commit(struct play *p)
{
    struct player *who = p->words[1][0] == '-' ? NULL : player(p, p->words[1]);
    struct offset_commit_request_partition of[WORDS];
    struct offset_commit_request_topic topics[WORDS];
    struct offset_commit_request q = {.group_id = text(who ? who->group : "g"),
                                      .generation_id_or_member_epoch = who ? generation(who) : -1,
                                      .member_id = text(who ? who->id : ""),
                                      .group_instance_id = or_null(who ? who->instance : ""),
                                      .retention_time_ms = -1,
                                      .topics = topics};
    for (int i = 2; i < p->words_n; i++) {
        struct offset_commit_request_partition *to = &of[q.topics_n];
        *to = (struct offset_commit_request_partition){
            .committed_leader_epoch = 4, .commit_timestamp = -1, .committed_metadata = text("m")};
        char *value;
        split(p, i, &to->partition_index, &value);
        to->committed_offset = strtol(value + 1, NULL, 10);
        topics[q.topics_n++] = (struct offset_commit_request_topic){
            .name = text(p->words[i]), .partitions = to, .partitions_n = 1};
    }
    ask(p, who, KAPI_offset_commit, 7, &q);
}

static void fetch(struct play *p)
{
    int32_t of[WORDS];
    struct offset_fetch_request_topic topics[WORDS];
    struct offset_fetch_request q = {
        .group_id = text("g"), .topics = topics, .require_stable = number(p, "stable", "0")};
    for (int i = 1; i < p->words_n && strchr(p->words[i], '/'); i++) {
        char *value;
        split(p, i, &of[q.topics_n], &value);
        topics[q.topics_n] =
            (struct offset_fetch_request_topic){.name = text(p->words[i]),
                                                .partition_indexes = &of[q.topics_n],
                                                .partition_indexes_n = 1};
        q.topics_n++;
    }
    q.topics = p->words[1][0] == '*' ? NULL : q.topics;
    ask(p, NULL, KAPI_offset_fetch, 7, &q);
}

static void drop(struct play *p)
{
    struct offset_delete_request_partition of[WORDS];
    struct offset_delete_request_topic topics[WORDS];
    struct offset_delete_request q = {.group_id = text("g"), .topics = topics};
    for (int i = 1; i < p->words_n; i++) {
        char *value;
        split(p, i, &of[q.topics_n].partition_index, &value);
        topics[q.topics_n] =
            (struct offset_delete_request_topic){text(p->words[i]), &of[q.topics_n], 1};
        q.topics_n++;
    }
    ask(p, NULL, KAPI_offset_delete, 0, &q);
}

static void delete(struct play *p)
{
    struct slice g = text(p->words[1]);
    ask(p, NULL, KAPI_delete_groups, 2, &(struct delete_groups_request){&g, 1});
}

static void state(struct play *p)
{
    struct slice g = text(option(p, "g", "g"));
    struct describe_groups_request q = {.groups = &g, .groups_n = 1};
    ask(p, NULL, KAPI_describe_groups, 4, &q);
}

// ---- answers

static void tell_join(struct play *p, struct player *who, const struct join_group_response *a)
{
    if (a->error_code) {
        buf_fmt(&p->told, "%s", kerr_name(a->error_code));
        return;
    }
    who->generation = a->generation_id;
    bool leads = slice_eq(a->leader, a->member_id);
    buf_fmt(&p->told, "%d %s %s", a->generation_id, leads ? "leads" : "follows",
            leads ? "" : name_of(p, a->leader));
    for (int32_t i = 0; i < a->members_n; i++) {
        buf_fmt(&p->told, "%s%s", i ? "," : "", name_of(p, a->members[i].member_id));
    }
    if (a->skip_assignment) {
        buf_fmt(&p->told, " skips");
    }
}

static void tell_offsets(struct play *p, const struct offset_fetch_response *a)
{
    if (a->error_code) {
        buf_fmt(&p->told, "%s", kerr_name(a->error_code));
    }
    for (int32_t i = 0; i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            const struct offset_fetch_response_partition *o = &a->topics[i].partitions[k];
            buf_fmt(&p->told, "%s%.*s/%d=", i || k ? " " : "", SLICE_ARG(a->topics[i].name),
                    o->partition_index);
            if (o->error_code) {
                buf_fmt(&p->told, "%s", kerr_name(o->error_code));
            } else {
                buf_fmt(&p->told, "%lld", (long long)o->committed_offset);
            }
        }
    }
}

static void tell_state(struct play *p, const struct describe_groups_response_group *g)
{
    buf_fmt(&p->told, "%s", g->error_code ? kerr_name(g->error_code) : "");
    buf_fmt(&p->told, "%.*s", SLICE_ARG(g->group_state));
    for (int32_t i = 0; i < g->members_n; i++) {
        buf_fmt(&p->told, "%s%s", i ? "," : " ", name_of(p, g->members[i].member_id));
        if (g->members[i].member_assignment.n) {
            buf_fmt(&p->told, "=%.*s", SLICE_ARG(g->members[i].member_assignment));
        }
    }
}

static void tell_error(struct play *p, int16_t error)
{
    buf_fmt(&p->told, "%s", error ? kerr_name(error) : "ok");
}

static void tell_drops(struct play *p, const struct offset_delete_response *a)
{
    buf_fmt(&p->told, "%s", a->error_code ? kerr_name(a->error_code) : "");
    for (int32_t i = 0; i < a->topics_n; i++) {
        buf_fmt(&p->told, "%s%.*s/%d=", i ? " " : "", SLICE_ARG(a->topics[i].name),
                a->topics[i].partitions[0].partition_index);
        tell_error(p, a->topics[i].partitions[0].error_code);
    }
}

static void tell(struct play *p, struct player *who, const struct kask *a)
{
    buf_fmt(&p->told, "%s", p->told.n ? "; " : "");
    if (who) {
        buf_fmt(&p->told, "%c:", (int)('A' + (who - p->of)));
    }
    switch (a->key) {
    case KAPI_join_group:
        tell_join(p, who, a->answer);
        break;
    case KAPI_sync_group: {
        const struct sync_group_response *s = a->answer;
        buf_fmt(&p->told, "%s%.*s", s->error_code ? kerr_name(s->error_code) : "",
                SLICE_ARG(s->assignment));
        break;
    }
    case KAPI_heartbeat:
        tell_error(p, ((const struct heartbeat_response *)a->answer)->error_code);
        break;
    case KAPI_leave_group: {
        const struct leave_group_response *l = a->answer;
        tell_error(p, l->error_code ? l->error_code : l->members[0].error_code);
        break;
    }
    case KAPI_offset_commit:
        tell_error(
            p,
            ((const struct offset_commit_response *)a->answer)->topics[0].partitions[0].error_code);
        break;
    case KAPI_offset_fetch:
        tell_offsets(p, a->answer);
        break;
    case KAPI_offset_delete:
        tell_drops(p, a->answer);
        break;
    case KAPI_delete_groups:
        tell_error(p, ((const struct delete_groups_response *)a->answer)->results[0].error_code);
        break;
    default:
        tell_state(p, ((const struct describe_groups_response *)a->answer)->groups);
    }
}

// A leader may be told of members that learn their ids in the same step.
static void learn_ids(struct play *p)
{
    for (size_t i = 0; i < p->watched_n; i++) {
        const struct kask *a = p->watched[i].ask;
        const struct join_group_response *j = a->key == KAPI_join_group ? a->answer : NULL;
        if (j && j->member_id.n) {
            snprintf(p->watched[i].who->id, sizeof(p->watched[i].who->id), "%.*s",
                     SLICE_ARG(j->member_id));
        }
    }
}

static void tell_all(struct play *p)
{
    learn_ids(p);
    size_t kept = 0;
    for (size_t i = 0; i < p->watched_n; i++) {
        if (p->watched[i].ask->answer) {
            tell(p, p->watched[i].who, p->watched[i].ask);
        } else {
            p->watched[kept++] = p->watched[i];
        }
    }
    p->watched_n = kept;
}

// ---- lines

static int16_t error_named(const char *name)
{
    int16_t e = 0;
    while (*name && strcmp(kerr_name(e), name) != 0) {
        assert_true(++e < 200);
    }
    return e;
}

// What is no request.
static bool direct(struct play *p)
{
    const char *what = p->words[0], *arg = p->words_n > 1 ? p->words[1] : "";
    if (!strcmp(what, "pass")) {
        kgroup_rig_pass(&p->rig, strtol(arg, NULL, 10));
    } else if (!strcmp(what, "sleep")) {
        p->rig.now = mono_add_ms(p->rig.now, strtol(arg, NULL, 10));
        kgroup_rig_step(&p->rig, (struct kcoord_event){.type = KCOORD_TICK});
    } else if (!strcmp(what, "hold") || !strcmp(what, "release")) {
        p->rig.hold_writes = what[0] == 'h';
        while (!p->rig.hold_writes && p->rig.writes_n) {
            kgroup_rig_written(&p->rig, 0);
        }
    } else if (!strcmp(what, "written")) {
        kgroup_rig_written(&p->rig, error_named(arg));
    } else if (!strcmp(what, "topic_gone")) {
        kgroup_rig_step(&p->rig,
                        (struct kcoord_event){.type = KCOORD_TOPIC_GONE, .topic = text(arg)});
    } else if (!strcmp(what, "reload")) {
        kgroup_rig_reload(&p->rig);
    } else if (!strcmp(what, "forget")) {
        player(p, arg)->id[0] = 0;
    } else if (!strcmp(what, "as")) {
        player(p, arg)->as = (int32_t)strtol(p->words[2], NULL, 10);
    } else if (!strcmp(what, "gone")) {
        kgroup_rig_gone(&p->rig, player(p, arg)->last);
    } else {
        return false;
    }
    return true;
}

static void act(struct play *p)
{
    const char *what = p->words[0];
    if (direct(p)) {
        return;
    }
    if (!strcmp(what, "join")) {
        join(p, player(p, p->words[1]));
    } else if (!strcmp(what, "sync")) {
        sync(p, player(p, p->words[1]));
    } else if (!strcmp(what, "beat")) {
        beat(p, player(p, p->words[1]));
    } else if (!strcmp(what, "leave")) {
        leave(p);
    } else if (!strcmp(what, "commit")) {
        commit(p);
    } else if (!strcmp(what, "fetch")) {
        fetch(p);
    } else if (!strcmp(what, "drop")) {
        drop(p);
    } else if (!strcmp(what, "delete")) {
        delete (p);
    } else if (!strcmp(what, "state")) {
        state(p);
    } else {
        fail_msg("no such thing to do: %s", what);
    }
}

void kgroup_play(const struct kgroup_settings *set, const struct kgroup_line *lines)
{
    static struct play p;
    p = (struct play){0};
    kgroup_rig_open(&p.rig, set);
    for (const struct kgroup_line *l = lines; l->what; l++) {
        char line[512], *rest = line, *word;
        snprintf(line, sizeof(line), "%s", l->what);
        p.words_n = 0;
        while ((word = strsep(&rest, " "))) {
            assert_true(p.words_n < WORDS);
            snprintf(p.words[p.words_n++], WORD_MAX, "%s", word);
        }
        buf_clear(&p.told);
        act(&p);
        tell_all(&p);
        if (!slice_eq_str(buf_slice(&p.told), l->want)) {
            fail_msg("line %d, \"%s\": want \"%s\", got \"%.*s\"", (int)(l - lines) + 1, l->what,
                     l->want, SLICE_ARG(buf_slice(&p.told)));
        }
    }
    buf_fini(&p.told);
    kgroup_rig_close(&p.rig);
}

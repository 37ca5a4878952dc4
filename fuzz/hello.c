// SPDX-License-Identifier: Apache-2.0
//
// What a node learns of other nodes: from its file `nodes`, and from Hello. Whatever it has learned
// must give a decision about the founding, and a file that is read back unchanged.
//
// Input: a byte of flags, the text of the file up to a NUL, and then requests or responses.
#include "base/mem.h"
#include "base/slice_text.h"
#include "broker/cluster/quorum/parts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { IS_CONTROLLER = 1, ARE_RESPONSES = 2, HAS_CLUSTER_ID = 4 };
enum { SELF = 1, MEMORY_MAX = 1 << 20 };

static void look_up(struct env *env, uint64_t id, struct slice host)
{
    (void)env, (void)id;
    must(host.n > 0);
}

static void check_file(const struct knodes *nodes)
{
    struct knodes *back = mem_zalloc(sizeof(*back));
    struct buf text = {0}, again = {0};
    knodes_fmt(nodes, &text);
    must(knodes_parse(back, buf_slice(&text)) == ERR_OK);
    knodes_fmt(back, &again);
    must(slice_eq(buf_slice(&text), buf_slice(&again)));
    buf_fini(&text);
    buf_fini(&again);
    mem_free(back);
}

static void decide(struct kquorum *q)
{
    static struct kreport reports[KNODES_MAX];
    struct kvoters first = {0};
    knodes_find(&q->nodes, SELF)->report.standing = KSTANDING_EMPTY;
    for (size_t i = 0; i < q->nodes.n; i++) {
        reports[i] = q->nodes.v[i].report;
        kvoters_add(&first, reports[i].id);
    }
    struct kfounding f = kfounding_decide(SELF, &first, reports, q->nodes.n);
    must(f.step == KFOUNDING_WAIT || f.voters.n > 0);
}

static void take_messages(struct kquorum *q, struct slice bytes, bool are_responses)
{
    struct kmsg_form form = {are_responses ? &kmsg_hello_response : &kmsg_hello_request, 0, true};
    for (struct kin in = kin_of(bytes); !in.err && kin_left(&in);) {
        struct arena mem = {0};
        union {
            struct hello_request request;
            struct hello_response response;
        } msg;
        kmsg_decode(&in, form, MEMORY_MAX, &mem, &msg);
        if (!in.err &&
            !khello_take(q, are_responses ? &msg.response.status : &msg.request.status, &mem)) {
            decide(q);
        }
        arena_fini(&mem);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct env_ops ops = {.look_up = look_up};
    static struct env env = {.ops = &ops};
    static struct ksettings set;
    static struct kquorum q;
    if (!size) {
        return 0;
    }
    struct slice rest = slice_of(data + 1, size - 1), file = slice_cut(&rest, 0);
    set.is_controller = data[0] & IS_CONTROLLER;
    q = (struct kquorum){.env = &env, .set = &set, .id = SELF};
    q.cluster_id[0] = data[0] & HAS_CLUSTER_ID ? 'c' : 0;
    knodes_get(&q.nodes, SELF);
    if (!file.n || knodes_parse(&q.nodes, file) == ERR_OK) {
        take_messages(&q, rest, data[0] & ARE_RESPONSES);
        check_file(&q.nodes);
    }
    return 0;
}

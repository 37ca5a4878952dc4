// SPDX-License-Identifier: Apache-2.0
#include "serve/weight.h"

#include "wire/multi.h"
#include "wire/ops.h"

enum { CHILD_BYTES = 64, OPERATION_BYTES = 256 };

// Paths differ most at their ends, so the length and the last bytes are enough.
static uint32_t bit_of(struct slice path)
{
    uint32_t end = path.n >= 4 ? be32_get(path.p + path.n - 4) : path.n ? path.p[path.n - 1] : 0;
    return ((end + (uint32_t)path.n) * 0x9e3779b1u >> 16) % WEIGHT_FILTER_BITS;
}

void large_nodes_put(struct large_nodes *l, struct slice path)
{
    uint32_t bit = bit_of(path);
    l->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
}

static bool may_be_large(const struct large_nodes *l, struct slice path)
{
    uint32_t bit = bit_of(path);
    return !l || (l->bits[bit / 8] >> bit % 8 & 1);
}

static void on_change(struct large_nodes *l, const struct txn_body *b)
{
    bool creates = b->type == OP_CREATE || b->type == OP_CREATE2 ||
                   b->type == OP_CREATE_CONTAINER || b->type == OP_CREATE_TTL;
    // All of these records begin with the path and the data.
    if ((b->type == OP_SET_DATA || creates) && b->set_data.data.n > WEIGHT_LIGHT) {
        large_nodes_put(l, b->set_data.path);
    }
}

void large_nodes_on_commit(struct large_nodes *l, const struct txn *txn)
{
    on_change(l, &txn->body);
    for (int32_t i = 0; txn->hdr.type == OP_MULTI && i < txn->parts_n; i++) {
        on_change(l, &txn->parts[i]);
    }
}

// Of the data or the children of a node.
static size_t weigh_node(const struct tree *t, const struct large_nodes *large, bool data,
                         struct slice path)
{
    if (slice_is_null(path) || (data && !may_be_large(large, path))) {
        return 0;
    }
    uint32_t node = tree_find(t, path);
    if (!node) {
        return 0;
    }
    struct node_stat st;
    tree_node_stat(t, node, &st);
    return data ? (size_t)st.data_length : (size_t)st.num_children * CHILD_BYTES;
}

static size_t weigh_multi_read(const struct tree *t, struct jute_in *in)
{
    if (jute_left(in) > WEIGHT_LIGHT) { // finding all its nodes would be as slow as serving it
        return WEIGHT_UNKNOWN;
    }
    size_t weight = 0;
    for (struct read_part p; weight < WEIGHT_UNKNOWN && multi_next_read(in, &p);) {
        if (p.op == OP_LIST_DETAILS || p.op == OP_LIST_RECURSIVE) {
            return WEIGHT_UNKNOWN;
        }
        weight += OPERATION_BYTES;
        weight += p.op == OP_EXISTS ? 0 : weigh_node(t, NULL, p.op == OP_GET_DATA, p.q.path);
    }
    return weight;
}

static size_t weigh(const struct tree *t, const struct large_nodes *large, int32_t op,
                    struct jute_in *in)
{
    switch (op) {
    case OP_GET_DATA:
    case OP_GET_CHILDREN:
    case OP_GET_CHILDREN2:
    case OP_FILTERED_LIST:
    case OP_FIRST_PAGE:
        return weigh_node(t, large, op == OP_GET_DATA, jute_get_bytes(in));
    case OP_MULTI_READ:
        return weigh_multi_read(t, in);
    case OP_GET_ACL:
    case OP_GET_EPHEMERALS:
    case OP_LIST_DETAILS:
    case OP_LIST_RECURSIVE:
    case OP_NEXT_PAGE:
        return WEIGHT_UNKNOWN;
    default:
        return 0; // its cost follows its own size
    }
}

uint32_t weight_of(const struct tree *t, const struct large_nodes *large, int32_t op,
                   struct slice body)
{
    struct jute_in in = jute_in(body, body.n);
    size_t weight = body.n + weigh(t, large, op, &in);
    return weight < WEIGHT_UNKNOWN ? (uint32_t)weight : WEIGHT_UNKNOWN;
}

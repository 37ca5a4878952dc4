// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/envelope.h"

#include "broker/inbound/net/net.h"
#include "broker/inbound/net/split.h"

// Only what a console needs. So nothing inside touches the login of the connection.
static bool may_be_inside(int16_t key)
{
    static const int16_t keys[] = {KAPI_metadata,
                                   KAPI_describe_cluster,
                                   KAPI_describe_quorum,
                                   KAPI_describe_log_dirs,
                                   KAPI_describe_links,
                                   KAPI_list_events,
                                   KAPI_describe_traffic,
                                   KAPI_describe_configs,
                                   KAPI_list_partition_reassignments,
                                   KAPI_list_offsets,
                                   KAPI_fetch,
                                   KAPI_produce,
                                   KAPI_init_producer_id,
                                   KAPI_find_coordinator,
                                   KAPI_list_groups,
                                   KAPI_describe_groups,
                                   KAPI_consumer_group_describe,
                                   KAPI_share_group_describe,
                                   KAPI_streams_group_describe,
                                   KAPI_offset_fetch,
                                   KAPI_offset_commit,
                                   KAPI_describe_share_group_offsets,
                                   KAPI_alter_share_group_offsets,
                                   KAPI_create_topics,
                                   KAPI_incremental_alter_configs,
                                   KAPI_delete_topics,
                                   KAPI_delete_records,
                                   KAPI_delete_groups,
                                   KAPI_offset_delete,
                                   KAPI_delete_share_group_offsets,
                                   KAPI_describe_acls,
                                   KAPI_create_acls,
                                   KAPI_delete_acls,
                                   KAPI_describe_user_scram_credentials,
                                   KAPI_alter_user_scram_credentials};
    for (size_t i = 0; i < sizeof(keys) / sizeof(*keys); i++) {
        if (keys[i] == key) {
            return true;
        }
    }
    return false;
}

// False: the principal is malformed, or no user. Kafka: DefaultKafkaPrincipalBuilder.
static bool read_user(struct slice principal, struct default_principal_data *to, struct arena *mem)
{
    struct kin in = kin_of(principal);
    int16_t version = kin_i16(&in);
    kmsg_decode(&in, (struct kmsg_form){&kmsg_default_principal_data, 0, true}, 0, mem, to);
    return !in.err && version == 0 && slice_eq_str(to->type, "User") && to->name.n &&
           !memchr(to->name.p, 0, to->name.n);
}

int16_t kenvelope_open(struct krequest *r)
{
    const struct envelope_request *q = r->msg;
    struct default_principal_data who = {0};
    struct slice ip = q->client_host_address;
    struct kin in = kin_of(q->request_data);
    struct kapi_header head = {0};
    kapi_get_header(&in, &head);
    if (r->conn->listener != r->net->set->inter) {
        return KERR_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (!read_user(q->request_principal, &who, &r->mem)) {
        return KERR_PRINCIPAL_DESERIALIZATION_FAILURE;
    }
    if (in.err || !may_be_inside(head.key) || (ip.n != 4 && ip.n != 16)) {
        return KERR_INVALID_REQUEST;
    }
    const struct kroute *route = krequest_find_route(r->net, head.key);
    if (!route || head.version < route->first || head.version > route->last) {
        return KERR_UNSUPPORTED_VERSION;
    }
    struct net_addr from = {.family = ip.n == 4 ? 4 : 6};
    memcpy(from.ip, ip.p, ip.n);
    r->envelope = arena_alloc(&r->mem, sizeof(*r->envelope));
    r->envelope->user = arena_fmt(&r->mem, "%.*s", SLICE_ARG(who.name));
    r->envelope->groups = arena_copy(&r->mem, who.groups);
    r->envelope->correlation = r->head.correlation;
    r->envelope->serial = ++r->net->serials;
    r->envelope->address = from;
    kaddress_fmt(&from, r->envelope->ip);
    r->head = head;
    r->route = route;
    r->api = kapi_find(head.key);
    r->body = slice_of(in.p, kin_left(&in));
    r->msg = NULL;
    return KERR_NONE;
}

// The codec cannot encode a field that has gaps in it, so the bytes are written around it.
size_t kenvelope_wrap(struct krequest *r, size_t n)
{
    enum { LENGTH = 4, TAIL = 3 }; // the tail has no error and no tagged fields
    struct buf head = {0};
    kapi_put_response_header(&head, kapi_find(KAPI_envelope), 0, r->envelope->correlation);
    kout_varuint(&head, n + 1);
    size_t shift = head.n, inside = r->out.n - LENGTH;
    memset(buf_reserve(&r->out, shift + TAIL), 0, shift + TAIL);
    memmove(r->out.p + LENGTH + shift, r->out.p + LENGTH, inside);
    memcpy(r->out.p + LENGTH, head.p, shift);
    buf_fini(&head);
    for (int32_t i = 0; i < r->records.ranges_n; i++) {
        r->gaps[i] += shift;
    }
    if (r->split) {
        r->split->at += shift;
    }
    return shift + n + TAIL;
}

// SPDX-License-Identifier: Apache-2.0
//
// struct kkeeper: all work for links except the records. Any broker carries out an administrator's
// request. The active controller's broker also copies topics, settings, groups' offsets and ACLs at
// intervals, and completes the changes of state that wait for all partitions.
#pragma once

#include "broker/replication/mirror/mirrors.h"

struct kkeeper {
    struct kmirrors *mirrors;
    struct kmetadata *meta;
    struct kadmin *admin;
    struct kclient *own; // NULL until it is needed
    LIST_HEAD(, kkept) links;
    bool is_stale; // a link or the controller has changed
};

void kkeeper_init(struct kkeeper *k, struct kmirrors *mirrors);
void kkeeper_fini(struct kkeeper *k);
void kkeeper_on_metadata(struct kkeeper *k, const struct kmetadata_delta *d);
void kkeeper_run(struct kkeeper *k); // in each round; during a stop it ends everything
bool kkeeper_is_closed(const struct kkeeper *k);
// kmirrors_describe(), with the troubles of each link. The second adds their mirrors.
struct describe_links_response *kkeeper_describe_links(const struct kkeeper *k, struct slice link,
                                                       struct arena *mem);
struct describe_links_response *kkeeper_describe(const struct kkeeper *k, struct slice link,
                                                 struct arena *mem);
// Adds the link's records of ACLs, for a reversal.
void kkeeper_add_acls(const struct kkeeper *k, struct arena *mem, struct describe_links_link *to);

// The operation behind AlterLink.
struct kalter_link {
    const struct alter_link_request *request;
    struct arena *mem; // for the response
    void (*done)(struct kalter_link *op);
    void *owner;
    struct alter_link_response response;
    struct kalteration *work;
    int attempts;
};

// False: the response is there, and `done` is not called.
must_check bool kalter_link_begin(struct kkeeper *k, struct kalter_link *op);
void kalter_link_cancel(struct kalter_link *op); // calls `done`; what is stored stays

// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/read.h"

#include "broker/replication/replica/manager.h"

void kreplica_read_begin(struct kreplicas *rm, struct kstore_task *t)
{
    t->op = KSTORE_READ;
    t->on_work = kreplica_on_search;
    kstore_put(rm->store, t);
}

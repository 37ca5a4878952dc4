// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/read.h"

#include "broker/replication/replica/manager.h"

bool kreplica_read_begin(struct kreplicas *rm, struct kstore_task *t)
{
    t->on_work = kreplica_on_search;
    return kstore_read(rm->store, t);
}

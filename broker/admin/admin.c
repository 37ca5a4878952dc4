// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/admin.h"
#include "broker/metadata/metadata.h"

void kadministration_init(struct kadministration *admin)
{
    admin->placed = admin->env->seed >> 32;
    knames_init(&admin->changes, admin->env->seed);
    kpurgatory_init(&admin->waits, admin->loop);
    kby_use_init(&admin->by_use, admin->env->seed);
}

void kadministration_fini(struct kadministration *admin)
{
    knames_fini(&admin->changes);
    kby_use_fini(&admin->by_use);
}

void kadministration_run(struct kadministration *admin)
{
    if (admin->checked_version != admin->meta->version) {
        admin->checked_version = admin->meta->version;
        kby_use_check(admin);
        kpurgatory_check(&admin->waits);
    }
}

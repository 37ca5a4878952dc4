// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/admin.h"

#include "broker/outbound/changes/token_changes.h"

void kadmin_init(struct kadmin *admin)
{
    admin->placed = admin->env->seed >> 32;
    knames_init(&admin->changes, admin->env->seed);
    kpurgatory_init(&admin->waits, admin->loop);
    knames_init(&admin->auto_create.creations, admin->env->seed);
    ktoken_sweeps_init(admin);
}

void kadmin_fini(struct kadmin *admin)
{
    knames_fini(&admin->changes);
    kpending_free_backlog(admin);
    kauto_create_fini(&admin->auto_create);
}

void kadmin_run(struct kadmin *admin)
{
    if (admin->checked_version != admin->meta->version) {
        admin->checked_version = admin->meta->version;
        kinternal_topics_check(admin);
        kauto_create_check(admin);
        kpurgatory_check(&admin->waits);
    }
}

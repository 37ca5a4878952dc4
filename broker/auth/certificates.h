// SPDX-License-Identifier: Apache-2.0
//
// struct kcertificates: the key stores and trust stores that the cluster keeps for this broker's
// listeners, as listener.name.NAME.ssl.KEY among its dynamic settings.
//
//   AlterConfigs --> kcertificates_check() --> the cluster --> kcertificates_on_settings()
//                    reads and compares,                       reads them again,
//                    and encrypts secrets                      and puts them in force
//
// Both steps are jobs of the read lane, so they run in their order. A store that cannot be used is
// refused by the first. If the second fails, the former stores stay.
#pragma once

#include "broker/metadata/metadata.h"

struct kauth;

// The operation that checks the changes of one request. The caller fills the first group.
struct krenewal {
    struct kconfig_change *changes; // the values of secrets are replaced by encrypted ones
    int32_t changes_n;
    bool keeps; // the settings that the changes do not name
    bool validate_only;
    struct arena *mem; // nobody else may use it until `done`
    void (*done)(void *owner);
    void *owner;

    const char *refusal; // the result; NULL: the changes may be stored
};

struct kcertificates {
    struct env *quorum_env; // has the controller listeners; NULL: there are none
    size_t jobs;
    bool has_stored; // the last job that puts stores in force had stored keys
    // Hashes of the stores in force, of the broker's and the controller listeners. 0: those of
    // server.properties. Only jobs use them.
    uint64_t in_force[2][KLISTENERS_MAX];
};

// Begins the operation for the settings at `path`. False: the result is known, and `done` is not
// called.
bool kcertificates_check(struct kauth *auth, struct krenewal *r, struct slice path);
void kcertificates_on_settings(struct kauth *auth);
// Calls `done` when the stores of the present settings are in force. False: they are already.
bool kcertificates_await(struct kauth *auth, struct krenewal *r);
// Returns false if the job belongs to another part.
bool kcertificates_on_job(struct kauth *auth, struct env_job *job);

// SPDX-License-Identifier: Apache-2.0
//
// The users that have SCRAM credentials, one for each mechanism. A password is never sent.
#pragma once

#include "broker/auth/scram.h"
#include "broker/operate/manage/manage.h"

// The numbers are those of the protocol. A set has a bit for each.
enum { KMANAGE_SHA_256 = 1, KMANAGE_SHA_512, KMANAGE_MECHANISMS };
enum { KMANAGE_BOTH_MECHANISMS = 1 << KMANAGE_SHA_256 | 1 << KMANAGE_SHA_512 };
enum { KMANAGE_SALT_BYTES = 32 };

const char *kmanage_mechanism_name(int mechanism);
struct kfailure kmanage_user_failure(struct ktask *t, int16_t code, struct slice message,
                                     struct slice name);

struct kmanage_users {
    struct ktask task;
    const struct slice *names; // none: all
    int32_t names_n;

    const struct describe_user_scram_credentials_response *response; // sorted by user

    struct kcall *call; // private
};

void kmanage_users_begin(struct kmanage_users *op);
// The mechanisms of the only name. The set is empty if there is no such user.
struct kfailure kmanage_user_mechanisms(struct kmanage_users *op, unsigned *set);
// {"users": [{"name": "alice",
//             "credentials": [{"mechanism": "SCRAM-SHA-256", "iterations": 4096}]}]}
void kmanage_users_json(struct json *j, const struct kmanage_users *op);

struct kmanage_password {
    int32_t iterations;
    uint8_t salts[KMANAGE_MECHANISMS][KMANAGE_SALT_BYTES]; // random

    struct slice salted[KMANAGE_MECHANISMS]; // private
    uint8_t bytes[KMANAGE_MECHANISMS][SCRAM_KEY_MAX];
};

void kmanage_password_salt(struct kmanage_password *p, struct slice text); // takes milliseconds

struct kmanage_user_change {
    struct ktask task;
    struct slice name;
    unsigned mechanisms;
    const struct kmanage_password *password; // salted; NULL: the credentials are deleted

    unsigned changed; // also if the task has failed

    struct kcall *call; // private
};

void kmanage_user_change_begin(struct kmanage_user_change *op);

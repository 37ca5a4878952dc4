// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/users.h"

const char *kmanage_mechanism_name(int mechanism)
{
    return mechanism == KMANAGE_SHA_256   ? "SCRAM-SHA-256"
           : mechanism == KMANAGE_SHA_512 ? "SCRAM-SHA-512"
                                          : "unknown";
}

struct kfailure kmanage_user_failure(struct ktask *t, int16_t code, struct slice message,
                                     struct slice name)
{
    return kmanage_failure(t, code, code == KERR_RESOURCE_NOT_FOUND ? SLICE_NULL : message, "user",
                           name);
}

// ---- lists

static void on_listed(struct ktask *t)
{
    struct kmanage_users *op = (struct kmanage_users *)t;
    const struct describe_user_scram_credentials_response *r = ktask_response(t, op->call);
    if (r && kmanage_check(t, r->error_code, r->error_message, "listing users", SLICE_NULL)) {
        kmanage_sort(r->results, r->results_n, sizeof(*r->results));
        op->response = r;
    }
}

void kmanage_users_begin(struct kmanage_users *op)
{
    struct ktask *t = &op->task;
    struct describe_user_scram_credentials_request *q =
        KTASK_NEW(t, describe_user_scram_credentials_request);
    // An empty list means all, as null does. Kafka 4.4 never answers null if it is not allowed.
    q->users = KTASK_ARRAY(t, describe_user_scram_credentials_request_user, op->names_n);
    for (q->users_n = 0; q->users_n < op->names_n; q->users_n++) {
        q->users[q->users_n].name = op->names[q->users_n];
    }
    op->call = ktask_send(t, kto_any(), KAPI_describe_user_scram_credentials, q);
    ktask_then(t, on_listed);
}

struct kfailure kmanage_user_mechanisms(struct kmanage_users *op, unsigned *set)
{
    const struct describe_user_scram_credentials_response_result *u = op->response->results;
    *set = 0;
    if (!op->response->results_n || u->error_code == KERR_RESOURCE_NOT_FOUND) {
        return (struct kfailure){0};
    }
    for (int32_t i = 0; i < u->credential_infos_n; i++) {
        int8_t m = u->credential_infos[i].mechanism;
        *set |= m == KMANAGE_SHA_256 || m == KMANAGE_SHA_512 ? 1U << m : 0;
    }
    return kmanage_user_failure(&op->task, u->error_code, u->error_message, *op->names);
}

void kmanage_users_json(struct json *j, const struct kmanage_users *op)
{
    const struct describe_user_scram_credentials_response *r = op->response;
    json_begin_object(j, NULL);
    json_begin_array(j, "users");
    for (int32_t i = 0; i < r->results_n; i++) {
        const struct describe_user_scram_credentials_response_result *u = &r->results[i];
        if (u->error_code) {
            continue;
        }
        json_begin_object(j, NULL);
        json_text(j, "name", u->user);
        json_begin_array(j, "credentials");
        for (int32_t m = 0; m < u->credential_infos_n; m++) {
            json_begin_object(j, NULL);
            json_text(j, "mechanism",
                      slice_str(kmanage_mechanism_name(u->credential_infos[m].mechanism)));
            json_int(j, "iterations", u->credential_infos[m].iterations);
            json_object_end(j);
        }
        json_array_end(j);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

// ---- changes

void kmanage_password_salt(struct kmanage_password *p, struct slice text)
{
    for (int m = KMANAGE_SHA_256; m < KMANAGE_MECHANISMS; m++) {
        p->salted[m] = scram_salt_password(m == KMANAGE_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512,
                                           text, slice_of(p->salts[m], KMANAGE_SALT_BYTES),
                                           p->iterations, p->bytes[m]);
    }
}

static int8_t next_mechanism(const struct kmanage_user_change *op)
{
    return op->mechanisms & ~op->changed & 1U << KMANAGE_SHA_256 ? KMANAGE_SHA_256
                                                                 : KMANAGE_SHA_512;
}

static void on_changed(struct ktask *t)
{
    struct kmanage_user_change *op = (struct kmanage_user_change *)t;
    const struct alter_user_scram_credentials_response *r = ktask_response(t, op->call);
    if (!r) {
        return;
    }
    struct kfailure f =
        r->results_n
            ? kmanage_user_failure(t, r->results->error_code, r->results->error_message, op->name)
            : kmanage_user_failure(t, KERR_UNKNOWN_SERVER_ERROR, SLICE_NULL, op->name);
    if (kmanage_pass(t, &f)) {
        op->changed |= 1U << next_mechanism(op);
        kmanage_user_change_begin(op);
    }
}

// Kafka takes only one change for a user in a request, so each mechanism has its own.
void kmanage_user_change_begin(struct kmanage_user_change *op)
{
    struct ktask *t = &op->task;
    if (op->changed == op->mechanisms) {
        return;
    }
    const struct kmanage_password *p = op->password;
    int8_t m = next_mechanism(op);
    struct alter_user_scram_credentials_request *q =
        KTASK_NEW(t, alter_user_scram_credentials_request);
    if (p) {
        q->upsertions = KTASK_NEW(t, alter_user_scram_credentials_request_upsertion);
        q->upsertions[q->upsertions_n++] = (struct alter_user_scram_credentials_request_upsertion){
            op->name, m, p->iterations, slice_of(p->salts[m], KMANAGE_SALT_BYTES), p->salted[m]};
    } else {
        q->deletions = KTASK_NEW(t, alter_user_scram_credentials_request_deletion);
        q->deletions[q->deletions_n++] =
            (struct alter_user_scram_credentials_request_deletion){op->name, m};
    }
    op->call = ktask_send(t, kto_controller(), KAPI_alter_user_scram_credentials, q);
    ktask_then(t, on_changed);
}

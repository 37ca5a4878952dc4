// SPDX-License-Identifier: Apache-2.0
//
// GetTelemetrySubscriptions and PushTelemetry. ApiVersions lists them even without a subscription,
// because Java's clients never ask again once a broker has lacked them.
#include "broker/inbound/telemetry/telemetry.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/conn.h"

static struct slice or_unknown(struct slice text)
{
    return text.p ? text : SLICE_LIT("unknown"); // as in Kafka
}

static struct kclient_facts facts_of(const struct krequest *r)
{
    const struct kconn *c = r->conn;
    return (struct kclient_facts){.user = slice_str(krequest_user(r)),
                                  .client_id = r->head.client,
                                  .software_name = or_unknown(c->software_name),
                                  .software_version = or_unknown(c->software_version),
                                  .address = slice_str(c->ip),
                                  .port = c->peer.port};
}

void kserve_get_telemetry_subscriptions(struct khandlers *h, struct krequest *r)
{
    struct get_telemetry_subscriptions_response out = {0};
    struct kclient_facts who = facts_of(r);
    ktelemetry_subscribe(h->telemetry, &who, r->msg, &r->mem, &out);
    krequest_respond(r, &out);
}

void kserve_push_telemetry(struct khandlers *h, struct krequest *r)
{
    struct kclient_facts who = facts_of(r);
    int16_t error = ktelemetry_push(h->telemetry, &who, r->msg, &r->mem);
    krequest_respond(r, &(struct push_telemetry_response){.error_code = error});
}

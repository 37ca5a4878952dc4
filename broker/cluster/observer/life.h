// SPDX-License-Identifier: Apache-2.0
//
// struct klife: the life of one broker process under Kafka's controllers. It decides when to
// register, what a heartbeat says, when the metadata may be shown, and when to give up.
// Kafka: BrokerLifecycleManager.
//
//   IDLE -> READING -> REGISTERING -> LOADING -> RECOVERING -> UNFENCING -> SERVING    any -> ENDED
//
// The log is read before the registration, so a broker that refuses a cluster has changed nothing
// in it. No metadata are shown unless they have the registration of this process: earlier ones may
// name a former process as a leader, and later ones its successor.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/mtime.h"

enum klife_state {
    KLIFE_IDLE,
    KLIFE_READING,
    KLIFE_REGISTERING,
    KLIFE_LOADING,    // the log has yet to show the registration
    KLIFE_RECOVERING, // the broker opens its logs
    KLIFE_UNFENCING,
    KLIFE_SERVING,
    KLIFE_ENDED
};

// What has been read of the metadata log.
struct klife_view {
    int64_t end;
    bool is_current; // it ends at the leader's high watermark, and has a metadata.version
    bool is_own;     // the broker's registration is that of this process
    bool is_fenced;
    // These matter only before the registration.
    bool is_usable;     // it has no obstacle
    bool is_known;      // a registration or a partition names the broker
    bool is_registered; // a registration does, and has this epoch
    bool is_replaced;   // that registration has only other log directories
    int64_t epoch;
};

enum klife_event_type {
    KLIFE_JOIN,      // join
    KLIFE_READ,      // view: after each response of the leader
    KLIFE_MAY_SEND,  // the leader can be asked
    KLIFE_ANSWER,    // answer: to the request in flight. A lost one has KERR_NETWORK_EXCEPTION
    KLIFE_NEWS,      // the leader or the state of the directories has changed
    KLIFE_RECOVERED, // the logs are open
    KLIFE_RESIGN,
    KLIFE_TICK,
    KLIFE_END
};

struct klife_event {
    enum klife_event_type type;
    struct mono now;
    union {
        struct {
            int64_t previous_epoch;
            bool has_logs;
        } join;
        struct klife_view view;
        struct {
            int16_t error;
            int64_t epoch;         // of a registration
            bool should_shut_down; // of a heartbeat
        } answer;
    };
};

enum klife_failure {
    KLIFE_FINE,
    KLIFE_UNUSABLE,  // the cluster has an obstacle
    KLIFE_BEHIND,    // the log lacks the registration of the broker's last clean stop
    KLIFE_STRANGER,  // the broker has logs, of which the metadata know nothing
    KLIFE_REPLACED,  // the broker has logs, and other directories have been registered since
    KLIFE_REFUSED,   // the registration has got `error`
    KLIFE_TIMED_OUT, // the start; `error` is that of the last registration
    KLIFE_OUSTED     // the registration was removed or replaced
};

// The owner acts in the order of the fields.
struct klife_out {
    enum klife_failure failure;
    bool publishes; // all that has been read
    bool is_loaded, is_ready;
    bool was_fenced; // while it served
    bool may_stop;
    bool registers, beats;
    bool wants_fence, wants_shutdown; // in that heartbeat
};

struct klife {
    int64_t heartbeat_ms, patience_ms; // the owner sets these two
    enum klife_state state;
    int64_t previous_epoch, epoch;
    bool has_logs, is_fenced, resigns, has_resigned;
    bool in_flight, has_news; // the latter: since the last request was sent
    int16_t error;
    struct mono due, deadline; // of the next request, and of the start
};

void klife_step(struct klife *l, const struct klife_event *ev, struct klife_out *out);
bool klife_wants_to_send(const struct klife *l, struct mono now);
// The next time after `now` at which a tick is needed or a request is due. False: there is none.
bool klife_next(const struct klife *l, struct mono now, struct mono *at);

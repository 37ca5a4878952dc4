// SPDX-License-Identifier: Apache-2.0
//
// check_local: the sessions that only one server knows, and the read-only mode. The checks of
// order, results and watches apply to them as to any other. These come in addition:
// - A local session is in no log and no tree until its client has asked for an ephemeral node.
//   Without upgrading it never is, and it owns no node (decide.c).
// - Only the process that has made a local session accepts it. That process keeps the session until
//   the client's deadline, also through elections. No local session outlives its client for long.
// - A read-only server accepts only clients that allow it, and no global session. It tells no
//   client that a living session has expired.
// - It refuses each write and sync, and none of them takes effect. Its state never goes back, and
//   has all that its client has seen. It ends these connections with its next lease.
//
// As with Apache, a read-only server also shows the uncommitted end of its log. The model lacks
// those transactions, so the content of such a response is not judged.
#pragma once

#include "sim/model.h"

struct client;
struct host;
struct world;

// A ConnectResponse has this session, or says that the client's session has expired.
void check_local_accepted(struct client *c, int64_t session, int32_t timeout_ms);
void check_local_refused(struct client *c, const struct model_session *s);
bool check_local_is_ephemeral(const struct ask *q); // or one of its parts
void check_local_asked(struct client *c, const struct ask *q);
void check_local_upgraded(struct world *w, struct model_session *s, int64_t zxid);
// Whether the request is the close of a local session, which needs no transaction.
bool check_local_closed(struct client *c, const struct ask *q);
bool check_local_may_be_late(struct world *w, const struct ask *q); // uses an excuse
// A response of a read-only server. True: the usual checks of a read apply, too.
bool check_local_read_only(struct client *c, struct ask *q, const struct reply_header *h);
void check_local_end(struct host *h); // all clients have left long ago

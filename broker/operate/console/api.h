// SPDX-License-Identifier: Apache-2.0
//
// What the console's page asks for, below /console/api. It is no interface for other programs.
//
// Each request needs the field `X-Reeve-Console: 1`, and after a login `Authorization: Bearer S`
// with its session. There are no cookies, because a browser sends those to all ports of a host.
// Parameters are in the query of a GET, or in the body of a POST, encoded in the same way. What is
// listed with GET also takes POST, for long names. With cluster=ID, another cluster refuses it.
//
// A response is JSON. A failure has a status from 400 on, and {"error": a sentence, "code": Kafka's
// name of the error or null}. 401 asks for a login, 403 is an ACL, 404 an unknown name, and after
// 429 or 503 the page may try again.
//
// GET   session     {"node": id, "version", "user": name or null, "needs_login": bool,
//                    "cluster_name", "cluster_id" (after a login), "access": as console.access,
//                    "logins": a list of "password", "token" and "certificate",
//                    "closed": null, or why nobody can log in}. It needs no login.
// POST  login       user= password=, or token=.  {"session": S, "user"}
// POST  logout      {}
//
// GET   cluster     manage/cluster.h
// GET   traffic     after=N.  {"node", "since_ms", "next": N, "samples": [[time_ms, records_in,
//                   bytes_in, bytes_out, requests, errors, produce_p99_us, fetch_p99_us, missing]],
//                   "missing": [{"id", "why": "silent", "new", "unable" or "refused"}]}: up to ten
//                   minutes of the cluster, and the brokers that the last sample lacks (traffic.h).
// GET   topics      filter= internal=1 skip=0 max=100.  {"total": how many match, "topics": [...]}
//                   with the items of manage/topics.h, by name. The filter is a part of the name.
// GET   topic       topic=.  manage/topics.h
// GET   configs     topic=, or node=.  manage/configs.h
// GET   records     topic= partition=(all) max=50 cut=1024, and one of
//                     from=oldest, offset=N, time_ms=N,
//                     from=newest (the last `max`), perhaps with before=an earlier "previous",
//                     next=what an earlier response has, with wait_ms=(at most 10000) to follow.
//                   manage/page.h, with fields cut to `cut` bytes.
//                   For one whole record: partition= offset= max=1 cut=0. csv=1 gives rows of CSV.
//                   It also takes committed=0 key_as=auto value_as=auto.
// GET   search      text= in=all|key|value|headers match_case=0 exact=0, and those of `records`
//                   that read forward. One step of a search; repeat it with next=.  manage/page.h
//                   With base64=1 the text stands for any bytes.
// GET   groups      filter= skip=0 max=100 sort=lag topic= times=1.  manage/groups.h, and "total"
// GET   group       group= times=1.  manage/groups.h
// GET   lag         group=.  {"samples": [[time_ms, lag], ...]}: one every five seconds, for up to
//                   an hour. They begin with the user's first request for this group.
// GET   reassignments     manage/reassignments.h
// GET   links       link=(all).  manage/links.h
// GET   events      max=200 until_ms= kind= principal= object_type= object= search=.
//                   manage/events.h
// GET   top         topic=(all) sort=bytes max=20.  manage/top.h
//
// POST  create-topic      topic= partitions= replicas=, and config=KEY=VALUE for each setting
// POST  set-config        topic= or node=, key=, and value=; without a value the key is deleted
// POST  produce           topic= record=(JSON as in manage/record_json.h).  {"partition", "offset"}
// POST  resend            from_topic= from_partition= from_offset= topic= partition=(by the key)
//                         keep_time=1 uncommitted=1.  manage/send.h
// POST  reset-offsets     group= topic=(all of the group) to=earliest|latest|offset|time|shift
//                         value=N execute=1.  manage/reset.h; without `execute` it is only a plan.
//                         to=listed stores a plan: target=TOPIC:PARTITION:OFFSET for each row.
//
// These need console.access=all. A change that has failed in some partitions is a failure.
// POST  delete-topic      topic= id=(any)
// POST  empty-topic       topic= id=(any), and end=PARTITION:OFFSET for each partition, ascending
// POST  delete-group      group=
// POST  delete-offsets    group= topic=
// GET   users             manage/users.h
// GET   acls              manage/acls.h
// The rest responds with {"warnings": [sentence, ...]}. If there is one, nothing has changed, and
// confirmed=1 overrides that.
// POST  create-user, set-password     user= password=
// POST  delete-user       user=
// POST  change-acls       for each ACL: verb=add|remove, and the seven fields of its JSON
#pragma once

#include "broker/config/settings.h"
#include "broker/operate/console/web_request.h"

// NULL: there is none. The first three requests are those of login.h.
const struct kconsole_route *kconsole_find_route(struct slice name, enum kconsole_access *needs);

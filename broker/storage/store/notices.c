// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/store/notices.h"

#include "broker/storage/log/dir.h"
#include "broker/storage/store/store.h"

static void take(void *store, enum plog_notice notice, const char *topic, const char *text)
{
    static const enum kevent_kind kinds[PLOG_NOTICES] = {
        [PLOG_NOTICE_RETENTION] = KEVENT_retention_deleted,
        [PLOG_NOTICE_LOST] = KEVENT_records_lost,
        [PLOG_NOTICE_DOUBTED] = KEVENT_records_doubted,
        [PLOG_NOTICE_UNCLEAN] = KEVENT_unclean_election};
    struct kstore *s = store;
    struct kevent e = {.kind = kinds[notice],
                       .object_type = SLICE_LIT("topic"),
                       .object = slice_str(topic),
                       .text = slice_str(text)};
    kevent_log(&s->env->log, &e);
    if (kevent_is_recorded(e.kind)) {
        kevent_box_put(&s->events, &e);
    }
}

void knotices_init(struct kstore *s)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        s->dirs[i]->notices = (struct plog_notice_sink){take, s};
    }
}

void knotices_fini(struct kstore *s)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        s->dirs[i]->notices = (struct plog_notice_sink){0};
    }
    kevent_box_fini(&s->events);
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/outbox_backlog.h"

#include <stdio.h>

#include "projections/restore/restore_mark.h"
#include "runtime/base/datetime.h"
#include "runtime/base/plural.h"
#include "runtime/datadir/datadir.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/datadir/layout.h"
#include "runtime/record/json_put.h"

struct reading {
    const char *meta; // path of the broker's meta.db; NULL with an external cluster
    struct arena *arena;
    struct backlog **end;
};

static const char *reason(const struct reading *r, const struct jobfile_waiting *w)
{
    struct uuid id;
    int rc = r->meta != NULL ? metadata_peek_topic(r->meta, w->topic, &id, NULL) : LEAT_ENOTFOUND;

    if (rc == 0)
        return "the topic has been deleted";
    if (rc == 1 && !uuid_eq(id, w->topic_id))
        return "the topic has been deleted and recreated; these records are for the old topic";
    return "";
}

static int take(void *arg, const struct jobfile_waiting *w)
{
    struct reading *r = arg;
    struct backlog *b = arena_alloc(r->arena, sizeof *b);

    *b = (struct backlog){.waiting = *w, .gone = reason(r, w), .external = r->meta == NULL};
    b->waiting.topic = arena_strdup(r->arena, w->topic);
    *r->end = b;
    r->end = &b->next;
    return 0;
}

int backlog_read(const char *data_dir, const char *path, struct arena *a, struct backlog **out,
                 struct err *e)
{
    struct reading r = {.arena = a, .end = out};

    *out = NULL;
    if (datadir_check(fs_posix(), data_dir, NULL) != DATADIR_EXTERNAL)
        r.meta = arena_printf(a, PATH_META, data_dir);
    return jobfile_outbox(path, take, &r, e);
}

bool backlog_matching(const char *path, const char *job, char out[ERR_TEXT_MAX])
{
    int64_t n = 0, flags = 0;

    if (restore_mark_unmatched(path, &n, &(struct err){0}) != 0 || n <= 0 ||
        restore_mark_read(path, &flags, &(struct err){0}) != 0)
        return false;
    snprintf(out, ERR_TEXT_MAX,
             "waits to produce %lld record%s again that it published before its database was "
             "restored or lost. %s`leat outbox accept %s --reason ...` ends the wait now, and "
             "records may then repeat",
             COUNTED(n),
             flags & RESTORE_ACCEPTED ? "It stops waiting once it has caught up, and idle inputs "
                                        "have had the time to close its windows. "
                                      : "",
             job);
    return true;
}

bool backlog_is_stuck(const struct backlog *b, const struct job_status *status)
{
    if (!b->external)
        return b->gone[0] != 0;
    return status == NULL || (status->reason != JOB_REASON_TOPIC_MISSING &&
                              strcmp(status->topic, b->waiting.topic) == 0);
}

void backlog_json(const struct backlog *b, const char *job, int shard,
                  const struct job_status *status, bool is_stored, struct buf *out)
{
    const char *why = b->gone[0] != 0 || is_stored || status == NULL ? b->gone : status->why;
    char id[UUID_TEXT_SIZE], since[DATETIME_TEXT_SIZE] = "";

    uuid_text(b->waiting.topic_id, id);
    if (b->waiting.since >= DATETIME_MIN && b->waiting.since <= DATETIME_MAX)
        datetime_format(b->waiting.since, since);
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", job);
    if (shard >= 0)
        json_put_int(out, "shard", shard);
    json_put_text(out, "topic", b->waiting.topic);
    json_put_text(out, "topic_id", id);
    json_put_int(out, "partition", b->waiting.partition);
    json_put_int(out, "rows", b->waiting.rows);
    json_put_int(out, "bytes", b->waiting.bytes);
    json_put_text(out, "since", since[0] != 0 || is_stored ? since : NULL);
    json_put_bool(out, "or_before", b->waiting.since_more);
    json_put_text(out, "why", why[0] != 0 || is_stored ? why : NULL);
    if (status != NULL || !b->external) {
        json_put_text(out, "reason",
                      b->gone[0] != 0  ? job_reason_name(JOB_REASON_OUTPUT_BLOCKED)
                      : status != NULL ? job_reason_name(status->reason)
                                       : NULL);
        json_put_bool(out, "stuck", backlog_is_stuck(b, status));
    } else {
        json_put_null(out, "reason");
        json_put_null(out, "stuck");
    }
    json_put_close(out, '}');
}

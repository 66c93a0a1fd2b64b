// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/source.h"

#include <stdio.h>

#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/connect/postgres/pg_receiver.h"
#include "runtime/connect/postgres/spool_follower.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/editions/recompute_advice.h"

enum { POLL_MS = 1000 }; // the job polls this often to notice an unresponsive server

struct postgres_source {
    struct source_link link;
    struct pg_receiver receiver;
    struct spool *reader;
    // A copy of each table's queue offsets, so that one batch of the job sees a consistent state.
    struct spool_stream *streams;
};

struct stream_partition {
    struct source_partition base;
    struct postgres_source *source;
    int i;
    int64_t known_purged; // spool_stream.purged when the job stored its offset
};

static struct stream_partition *stream_of(struct source_partition *p)
{
    return container_of(p, struct stream_partition, base);
}

static int stream_bounds(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e)
{
    const struct spool_stream *l = &stream_of(p)->source->streams[stream_of(p)->i];

    (void)e;
    *start = l->keyed ? 1 : l->trimmed;
    *stable = l->end;
    return 0;
}

static int stream_fetch(struct source_partition *p, int64_t offset, size_t bytes_max,
                        struct buf *out, int64_t *next, struct err *e)
{
    struct postgres_source *s = stream_of(p)->source;
    struct spool_stream l = s->streams[stream_of(p)->i];
    int rc = s->reader == NULL ? spool_open(&s->reader, s->receiver.path, false, e) : 0;

    l.spool = s->reader;
    *next = offset;
    return rc == 0 ? spool_read(&l, next, bytes_max, out, e) : rc;
}

static int64_t stream_compacted_end(struct source_partition *p)
{
    const struct spool_stream *l = &stream_of(p)->source->streams[stream_of(p)->i];

    return max_i64(l->trimmed, l->snapshot_end);
}

static int64_t stream_identified_from(struct source_partition *p)
{
    return stream_of(p)->source->streams[stream_of(p)->i].identified_from;
}

static struct source_mark stream_mark(struct source_partition *p, int64_t next)
{
    int64_t purged = stream_of(p)->source->streams[stream_of(p)->i].purged;

    return next < purged ? (struct source_mark){next, purged} : (struct source_mark){0};
}

static int stream_resume(struct source_partition *p, struct source_mark m, struct err *e)
{
    (void)e;
    stream_of(p)->known_purged = m.sign;
    return 0;
}

// Only a version that began after the last purge may continue among the purged offsets.
static int stream_has_lost_rows(struct source_partition *p, int64_t committed, struct err *e)
{
    const struct stream_partition *s = stream_of(p);
    const struct spool_stream *l = &s->source->streams[s->i];

    if (committed > 1 && committed < l->purged && s->known_purged != l->purged)
        return err_set(e, LEAT_ESTOPPED,
                       "%s: the job database is at offset %lld, but " SPOOL_FILE
                       " has purged the deletions below %lld, so deleted rows would remain. "
                       "Restore both files from one backup, or %s",
                       s->source->receiver.sources[s->i].plan->topic, (long long)committed,
                       (long long)l->purged, recompute_advice(s->source->receiver.plan));
    return l->has_lost_rows;
}

static bool stream_coming(struct source_partition *p)
{
    struct pg_receiver *f = &stream_of(p)->source->receiver;

    pthread_mutex_lock(&f->lock);
    bool behind = f->behind;
    pthread_mutex_unlock(&f->lock);
    return behind;
}

static void stream_committed(struct source_partition *p, int64_t next)
{
    struct pg_receiver *f = &stream_of(p)->source->receiver;

    pthread_mutex_lock(&f->lock);
    f->sources[stream_of(p)->i].committed = next;
    pthread_mutex_unlock(&f->lock);
}

static void stream_confirmed(struct source_partition *p, int64_t next)
{
    struct pg_receiver *f = &stream_of(p)->source->receiver;

    pthread_mutex_lock(&f->lock);
    f->sources[stream_of(p)->i].confirmed = next;
    pthread_mutex_unlock(&f->lock);
}

static void stream_conditions(struct source_partition *p, struct diagnostics *out)
{
    struct pg_receiver *f = &stream_of(p)->source->receiver;
    const struct pg_receiver_source *s = &f->sources[stream_of(p)->i];

    pthread_mutex_lock(&f->lock);
    for (size_t i = 0; i < PG_CONDITIONS; i++)
        for (size_t k = 0; k < s->conditions[i].n; k++)
            (void)diagnostics_add(out, &s->conditions[i].items[k]);
    bool has_rows = s->stream.trimmed < s->stream.end;
    pthread_mutex_unlock(&f->lock);
    if (has_rows && s->plan->outbox.after == OUTBOX_BACKUP)
        backed_up_warn(f->path, s->plan->topic, clock_wall_ms(f->host.clock), out);
}

static void stream_lost_columns(struct source_partition *p, char *out, size_t size)
{
    struct pg_receiver *f = &stream_of(p)->source->receiver;

    pthread_mutex_lock(&f->lock);
    snprintf(out, size, "%s", f->sources[stream_of(p)->i].lost_columns);
    pthread_mutex_unlock(&f->lock);
}

static void stream_close(struct source_partition *p)
{
    heap_free(stream_of(p));
}

static const struct source_partition_ops stream_ops = {
    .bounds = stream_bounds,
    .fetch = stream_fetch,
    .identified_from = stream_identified_from,
    .has_lost_rows = stream_has_lost_rows,
    .mark = stream_mark,
    .resume = stream_resume,
    .coming = stream_coming,
    .committed = stream_committed,
    .confirmed = stream_confirmed,
    .conditions = stream_conditions,
    .lost_columns = stream_lost_columns,
    .close = stream_close,
};

static const struct source_partition_ops whole_stream_ops = {
    .bounds = stream_bounds,
    .fetch = stream_fetch,
    .compacted_end = stream_compacted_end,
    .identified_from = stream_identified_from,
    .has_lost_rows = stream_has_lost_rows,
    .mark = stream_mark,
    .resume = stream_resume,
    .coming = stream_coming,
    .committed = stream_committed,
    .confirmed = stream_confirmed,
    .conditions = stream_conditions,
    .lost_columns = stream_lost_columns,
    .close = stream_close,
};

static struct postgres_source *of(struct source *s)
{
    return container_of(s, struct postgres_source, link.source);
}

static int index_of(const struct postgres_source *s, const char *topic)
{
    int i = s->receiver.n_sources - 1;

    while (i >= 0 && strcmp(s->receiver.sources[i].plan->topic, topic) != 0)
        i--;
    return i;
}

static int source_topic(struct source *src, const char *topic, struct source_topic *out,
                        struct err *e)
{
    struct postgres_source *s = of(src);
    int i = index_of(s, topic);

    if (i < 0)
        return s->link.next->ops->topic(s->link.next, topic, out, e);
    struct uuid before = s->streams[i].id;
    int rc = s->receiver.host.follows_spool
                 ? spool_follower_poll(&s->receiver, &s->reader, s->streams, e)
                 : pg_receiver_poll(&s->receiver, s->streams, e);
    if (!uuid_eq(before, s->streams[i].id)) { // the spool file was replaced
        spool_close(s->reader);
        s->reader = NULL;
    }
    *out = (struct source_topic){.id = s->streams[i].id, .n_partitions = 1};
    return rc;
}

static struct source_partition *source_open(struct source *src, const char *topic, struct uuid id,
                                            int32_t partition)
{
    struct postgres_source *s = of(src);
    int i = index_of(s, topic);

    if (i < 0)
        return s->link.next->ops->open(s->link.next, topic, id, partition);
    struct stream_partition *p = heap_alloc(sizeof *p);
    bool whole = pg_keeps_transactions(s->receiver.sources[i].plan);
    *p = (struct stream_partition){
        .base = {whole ? &whole_stream_ops : &stream_ops}, .source = s, .i = i};
    return &p->base;
}

static void source_forget(struct source *src, const char *topic, int64_t request)
{
    struct source *next = of(src)->link.next;
    int i = index_of(of(src), topic);

    if (i >= 0)
        pg_receiver_resume(&of(src)->receiver, i, request);
    else if (next->ops->forget != NULL)
        next->ops->forget(next, topic, request);
}

static int64_t source_poll(struct source *src)
{
    struct source *next = of(src)->link.next;

    return next->ops->poll_ms != NULL ? next->ops->poll_ms(next) : POLL_MS;
}

static const struct source_ops postgres_source_ops = {
    .topic = source_topic,
    .open = source_open,
    .forget = source_forget,
    .poll_ms = source_poll,
};

static void destroy(struct source_link *link)
{
    struct postgres_source *s = of(&link->source);

    spool_close(s->reader);
    pg_receiver_deinit(&s->receiver);
    heap_free(s->streams);
    heap_free(s);
}

source_kind postgres_source_new;

struct source_link *postgres_source_new(const struct plan *p, const struct sources_host *host)
{
    if (plan_postgres_of(p) == NULL)
        return NULL;
    struct postgres_source *s = heap_zalloc(sizeof *s);
    s->link = (struct source_link){{&postgres_source_ops}, .destroy = destroy};
    pg_receiver_init(&s->receiver, p, host);
    s->receiver.is_copy = host->job_file != NULL && !host->follows_spool &&
                          plan_postgres_of(p)->polls &&
                          backed_up_begin_check(host->job_file, BACKED_UP_POSTGRES, false);
    s->streams = heap_zalloc((size_t)s->receiver.n_sources * sizeof *s->streams);
    return &s->link;
}

static struct postgres_source *find_among(struct source *sources)
{
    while (sources->ops != &postgres_source_ops)
        sources = container_of(sources, struct source_link, source)->next;
    return of(sources);
}

int postgres_source_purge(struct source *sources, bool is_preview, int64_t *untrimmed,
                          struct err *e)
{
    return spool_purge_poll(&find_among(sources)->receiver, is_preview, untrimmed, e);
}

bool postgres_source_is_trimming(struct source *sources)
{
    return find_among(sources)->receiver.is_trimming;
}

void postgres_source_left(struct source *sources, struct outbox_left *left,
                          struct postgres_report *report)
{
    struct pg_receiver *f = &find_among(sources)->receiver;
    int i = index_of(find_among(sources), left->name);

    ASSERT(i >= 0);
    pthread_mutex_lock(&f->lock);
    left->oldest = left->next;
    left->rows = min_i64(f->sources[i].stream.end - left->next, OUTBOX_COUNTED_MAX);
    report->wal_bytes = f->wal_bytes;
    snprintf(report->why, sizeof report->why, "%s", f->why[0] != 0 ? f->why : f->clean_error);
    pthread_mutex_unlock(&f->lock);
}

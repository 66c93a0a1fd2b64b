// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/sqlite/outbox_source.h"

#include <strings.h>
#include <sys/stat.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/connect/backed_up_offsets.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/outbox_settings.h"

enum { POLL_MS = 20, POLL_QUIET_MS = 100, QUIET_AFTER_MS = 2000, BACKUP_POLL_MS = 1000 };
enum { BUILD_POLL_MS = 200 };

struct outbox_source {
    struct source_link link;
    const struct plan *plan;
    struct sources_host host; // without its `job_file`
    char *job_file;           // NULL if the host has none
    int64_t backup_poll_ms;   // when to next look for a new backup
    struct outbox_file *files;
    int n_files;
};

// Derives the topic id from the input's and the table's names, so the file may move to another
// path.
static struct uuid id_of(const struct outbox_file *f)
{
    uint64_t halves[2] = {bytes_hash(bytes_str(f->name), 1),
                          bytes_hash(bytes_str(f->plan->table), 2)};
    struct uuid id;

    memcpy(id.b, halves, sizeof id.b);
    return id;
}

// --- the rows of one outbox, as a partition ---

struct outbox_partition {
    struct source_partition base;
    struct outbox_file *file; // belongs to the source, and stays open when the handle is closed
    struct outbox_source *source;
};

static struct outbox_file *file_of(struct source_partition *p)
{
    return container_of(p, struct outbox_partition, base)->file;
}

// Other rows may now have the numbers that the last backup covers.
static void forget_backup(struct outbox_file *f, const char *job_file)
{
    f->backed_up = 0;
    if (job_file != NULL)
        (void)backed_up_store(job_file, BYTES_LIT(""), NULL);
}

static const char *job_file_of(struct source_partition *p)
{
    return container_of(p, struct outbox_partition, base)->source->job_file;
}

// Keeps all rows until release_rows, or for good if this version is itself being built.
static void hold_rows(const struct outbox_source *s, struct outbox_file *f)
{
    if (s->host.is_build || s->host.build_offset != NULL)
        f->released = -1;
}

// Releases the committed rows for cleanup, as far as a version that is being built has read them.
static void release_rows(const struct outbox_source *s, struct outbox_file *f)
{
    int64_t now = outbox_mono_ms(f);

    if (s->host.build_offset == NULL || f->plan->after == OUTBOX_KEEP ||
        f->released >= f->committed || now < max_i64(f->clean_ms, f->build_ms))
        return;
    int64_t needed = s->host.build_offset(s->host.data_dir, s->plan, id_of(f));
    f->released = min_i64(f->committed, needed);
    f->build_ms = needed != INT64_MAX ? now + BUILD_POLL_MS : 0;
}

static int rows_bounds(struct source_partition *p, int64_t *start, int64_t *stable, struct err *e)
{
    release_rows(container_of(p, struct outbox_partition, base)->source, file_of(p));
    int rc = outbox_file_clean(file_of(p), e);

    *start = 1;
    *stable = file_of(p)->end;
    return rc < 0 ? rc : 0;
}

static int rows_fetch(struct source_partition *p, int64_t offset, size_t bytes_max, struct buf *out,
                      int64_t *next, struct err *e)
{
    struct outbox_file *f = file_of(p);

    if (offset < f->backed_up) // the job has started over, as a new version does
        forget_backup(f, job_file_of(p));
    int rc = outbox_file_read(f, offset, bytes_max, out, next, e);
    if (rc == 0 && fail_switch("outbox_early")) { // tests: break exactly-once on purpose
        outbox_file_committed(f, *next);
        f->released = *next;
        rc = outbox_file_clean(f, e);
    }
    return rc < 0 ? rc : 0;
}

static void rows_committed(struct source_partition *p, int64_t next)
{
    struct outbox_file *f = file_of(p);

    outbox_file_committed(f, next);
    if (f->may_be_restored && next > f->missed) {
        backed_up_end_check(job_file_of(p), f->name, f->plan->after == OUTBOX_BACKUP);
        f->may_be_restored = false;
    }
}

// Returns 1 if the table has no unread row with this number.
static int lacks_row(struct outbox_file *f, int64_t number, struct err *e)
{
    struct buf rows = BUF_EMPTY;
    int64_t next;
    int rc = outbox_file_read(f, number, 1, &rows, &next, e);

    buf_deinit(&rows);
    if (rc == 0 && next == number)
        return err_set(e, LEAT_EAGAIN, "outbox %s is locked", f->name);
    return rc != 0 ? rc : outbox_file_mark(f, number + 1).offset != number;
}

// A failed insert also leaves a gap in the numbers, so after the first row, a gap counts only if
// the job may have been restored. A file system snapshot leaves no sign of that, hence the warning.
static int rows_are_lost(struct source_partition *p, int64_t committed, struct err *e)
{
    struct outbox_file *f = file_of(p);
    int64_t first = max_i64(committed, 1);

    if (f->warns != NULL && committed >= 0 && !f->may_be_restored && first < f->end &&
        lacks_row(f, first, &(struct err){0}) == 1)
        warn_job(CODE("input-rows-missed"), f->warns,
                 "outbox %s lacks row %lld, which is next. If the data directory was rolled back, "
                 "the job's tables and state lack the rows that it had read since. An insert that "
                 "was ignored also leaves such a gap",
                 f->name, (long long)first);
    f->warns = NULL;
    if ((committed < 0 ? f->source->from_latest : !f->may_be_restored) || first >= f->end)
        return 0;
    int rc = lacks_row(f, first, e);
    f->missed = rc == 1 ? first : 0;
    return rc;
}

// While the file is locked, its end may be below the offset that a build has to reach.
static bool rows_are_coming(struct source_partition *p)
{
    return container_of(p, struct outbox_partition, base)->source->host.is_build &&
           file_of(p)->locked_ms != 0;
}

static struct source_mark rows_mark(struct source_partition *p, int64_t next)
{
    return outbox_file_mark(file_of(p), next);
}

static int rows_resume(struct source_partition *p, struct source_mark m, struct err *e)
{
    return outbox_file_resume(file_of(p), m, e);
}

static void rows_conditions(struct source_partition *p, struct diagnostics *out)
{
    const struct outbox_file *f = file_of(p);

    if (f->plan->after == OUTBOX_BACKUP && job_file_of(p) != NULL &&
        f->committed > max_i64(f->backed_up, 1))
        backed_up_warn(job_file_of(p), f->name, clock_wall_ms(f->clock), out);
}

static void rows_close(struct source_partition *p)
{
    heap_free(container_of(p, struct outbox_partition, base));
}

static const struct source_partition_ops rows_ops = {
    .bounds = rows_bounds,
    .fetch = rows_fetch,
    .coming = rows_are_coming,
    .committed = rows_committed,
    .has_lost_rows = rows_are_lost,
    .mark = rows_mark,
    .resume = rows_resume,
    .conditions = rows_conditions,
    .close = rows_close,
};

// --- the source ---

static struct outbox_source *of(struct source *s)
{
    return container_of(s, struct outbox_source, link.source);
}

static struct outbox_file *find(struct outbox_source *s, const char *topic)
{
    for (int i = 0; i < s->n_files; i++)
        if (strcmp(s->files[i].name, topic) == 0)
            return &s->files[i];
    return NULL;
}

static void poll_backups(struct outbox_source *s)
{
    int64_t now = clock_mono_ms(s->host.clock);

    if (s->job_file == NULL || now < s->backup_poll_ms)
        return;
    s->backup_poll_ms = now + BACKUP_POLL_MS;
    for (struct outbox_file *f = s->files; f < s->files + s->n_files; f++)
        if (f->plan->after == OUTBOX_BACKUP)
            f->backed_up = backed_up_offset(s->job_file, id_of(f));
}

static int source_topic(struct source *src, const char *topic, struct source_topic *out,
                        struct err *e)
{
    struct outbox_source *s = of(src);
    struct outbox_file *f = find(s, topic);

    if (f == NULL)
        return s->link.next->ops->topic(s->link.next, topic, out, e);
    poll_backups(s);
    int rc = outbox_file_poll(f, e);
    *out = (struct source_topic){.id = id_of(f), .n_partitions = 1};
    return rc;
}

static struct source_partition *source_open(struct source *src, const char *topic, struct uuid id,
                                            int32_t partition)
{
    struct outbox_source *s = of(src);
    struct outbox_file *f = find(s, topic);

    if (f == NULL)
        return s->link.next->ops->open(s->link.next, topic, id, partition);
    ASSERT(partition == 0);
    struct outbox_partition *p = heap_alloc(sizeof *p);
    *p = (struct outbox_partition){.base = {&rows_ops}, .file = f, .source = s};
    return &p->base;
}

static void source_forget(struct source *src, const char *topic, int64_t request)
{
    struct outbox_file *f = find(of(src), topic);
    struct source *next = of(src)->link.next;

    if (f == NULL) {
        if (next->ops->forget != NULL)
            next->ops->forget(next, topic, request);
        return;
    }
    outbox_file_forget(f);
    hold_rows(of(src), f);
    forget_backup(f, of(src)->job_file);
}

static int64_t source_poll(struct source *src)
{
    struct outbox_source *s = of(src);
    int64_t now = clock_mono_ms(s->host.clock), wait = POLL_QUIET_MS;

    for (int i = 0; i < s->n_files; i++)
        if (now - s->files[i].moved_ms < QUIET_AFTER_MS)
            wait = POLL_MS;
    return wait;
}

static const struct source_ops outbox_source_ops = {
    .topic = source_topic,
    .open = source_open,
    .forget = source_forget,
    .poll_ms = source_poll,
};

static const struct plan_source *outbox_of(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.outbox.path != NULL ? &n->source : NULL;
}

static void destroy(struct source_link *link)
{
    struct outbox_source *s = of(&link->source);

    for (int i = 0; i < s->n_files; i++)
        outbox_file_deinit(&s->files[i]);
    heap_free(s->job_file);
    heap_free(s->files);
    heap_free(s);
}

source_kind outbox_source_new;

struct source_link *outbox_source_new(const struct plan *p, const struct sources_host *host)
{
    struct clock *clock = host->clock;
    struct outbox_source *s = heap_alloc(sizeof *s);

    *s = (struct outbox_source){
        .link = {{&outbox_source_ops}, .destroy = destroy}, .plan = p, .host = *host};
    s->host.job_file = NULL;
    s->job_file = host->job_file != NULL ? heap_printf("%s", host->job_file) : NULL;
    s->files = heap_zalloc((size_t)p->n_nodes * sizeof *s->files);
    for (int i = 0; i < p->n_nodes; i++)
        if (outbox_of(&p->nodes[i]) != NULL)
            outbox_file_init(&s->files[s->n_files++], &p->nodes[i].source, clock);
    for (struct outbox_file *f = s->files; f < s->files + s->n_files; f++) {
        hold_rows(s, f);
        if (s->job_file == NULL || !(outbox_deletes(f->plan) || f->skips_marked))
            continue;
        f->may_be_restored = backed_up_begin_check(s->job_file, f->name, true);
        f->warns = plan_has_state(p) ? p->job : NULL;
    }
    if (s->n_files > 0)
        return &s->link;
    destroy(&s->link);
    return NULL;
}

static int count_left(struct outbox_file *f, void *arg, struct err *e)
{
    struct outbox_left *left = arg;
    struct db_stmt *s;
    int rc = outbox_stmt(f, OUTBOX_LEFT, &s, e);

    if (rc != 0)
        return rc;
    db_bind_int(s, 1, left->next);
    db_bind_int(s, 2, OUTBOX_COUNTED_MAX);
    rc = db_next(s, e);
    if (rc == 1) {
        left->rows = db_column_int(s, 0);
        left->oldest = db_column_int(s, 1);
    }
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int outbox_source_left(struct source *sources, struct outbox_left *left, struct err *e)
{
    while (sources->ops != &outbox_source_ops)
        sources = container_of(sources, struct source_link, source)->next;
    struct outbox_file *f = find(of(sources), left->name);
    ASSERT(f != NULL);
    if (f->db == NULL)
        return err_set(e, LEAT_ENOTFOUND, "the job has not opened %s", f->plan->path);
    return outbox_try_read(f, count_left, left, e);
}

// --- conflicts between jobs ---

static bool same_file(const char *a, const char *b)
{
    struct stat x, y;

    if (stat(a, &x) != 0 || stat(b, &y) != 0) // a file does not exist yet
        return strcmp(a, b) == 0;
    return x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

bool outbox_sources_share_table(const struct plan_source *a, const struct plan_source *b)
{
    return a->outbox.path != NULL && b->outbox.path != NULL &&
           strcasecmp(a->outbox.table, b->outbox.table) == 0 &&
           same_file(a->outbox.path, b->outbox.path);
}

static bool conflict(const struct plan_source *a, const struct plan_source *b)
{
    return a != NULL && b != NULL && outbox_sources_share_table(a, b) &&
           (a->outbox.after != OUTBOX_KEEP || b->outbox.after != OUTBOX_KEEP);
}

int outbox_sources_check(const struct plan *a, const struct plan *b, struct err *e)
{
    for (int i = 0; i < a->n_nodes; i++)
        for (int k = 0; k < b->n_nodes; k++) {
            const struct plan_source *x = outbox_of(&a->nodes[i]), *y = outbox_of(&b->nodes[k]);
            if (conflict(x, y))
                return err_set(e, LEAT_EINVAL,
                               "%s:%d: in from.outbox: job %s reads table %s of %s too, and one of "
                               "the two deletes or marks the rows it has read; let one job read "
                               "it, and others the topic that it writes",
                               a->file, a->nodes[i].line, b->job, x->outbox.table, x->outbox.path);
        }
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/erasure/erasure_export.h"

#include <unistd.h>

#include "projections/erasure/erasure_table.h"
#include "runtime/base/number.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/erasure/erasures.h"
#include "runtime/jobs/stored_plan.h"
#include "runtime/log/checkpoint.h"
#include "runtime/log/offline_reader.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/datadir/marker_file.h"

enum { PAGE_ROWS = 1024 };

struct scan {
    struct erasure_list *list;
    struct plan *plan;        // the running version's, or NULL
    struct erasure_list rows; // those of _leat_erasures, without events
    int64_t first_row;        // the lowest sequence number among them
    bool has_shards;          // the job then has no entities
    struct buf applied;       // APPLIED_ERASURES
    int64_t next;             // the sequence number of the next event; 0 before the first
    // The events so far of the last command, in `command_arena`.
    struct bytes command, values[COMMAND_EVENTS_MAX], types[COMMAND_EVENTS_MAX];
    int64_t n;
    struct arena command_arena;
};

static int open_reader(struct db **db, const char *path, struct err *e)
{
    int rc = db_open(db, path, &(struct db_options){.mode = DB_READER}, e);

    if (rc == 0)
        db_set_policy(*db, NULL);
    return rc;
}

static int read_database(struct scan *s, const char *dir, struct arena *a, struct err *e)
{
    struct erasure_page page = {.after = -1, .through = INT64_MAX, .n = PAGE_ROWS};
    struct db *db = NULL;
    const char *path = NULL;
    int rc = job_path(dir, s->list->job, JOB_RUNS, a, &path, e);

    if (rc == 0)
        rc = open_reader(&db, path, e);
    while (rc == 0 && page.n > 0) {
        rc = erasure_table_list(db, BYTES_LIT("{}"), &page, a, e);
        for (size_t i = 0; i < page.n; i++) {
            const struct erasure *x = &page.items[i];

            s->first_row = s->rows.n == 0 ? x->sequence : s->first_row;
            (void)erasure_list_add(
                &s->rows, &(struct listed_erasure){
                              .uid = x->uid, .fields = x->fields, .is_purged = x->purged_at != 0});
        }
    }
    if (rc == 0)
        rc = db_query_append(db, "SELECT value FROM _leat_meta WHERE name = '" APPLIED_ERASURES "'",
                             NULL, &s->applied, e);
    db_close(db);
    return rc < 0 ? rc : stored_plan_load(path, s->list->job, &s->plan, e);
}

// --- the event log ---

static int put_event(const struct scan *s, int64_t i, struct value *event, struct arena *a,
                     struct buf *out, struct err *e)
{
    int rc = value_decode(FORMAT_JSON, s->values[i], a, event, e);

    if (rc != 0)
        return rc;
    struct value data = json_get(event, "data", a);
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "type", json_get_bytes(event, "type", a));
    json_put_name(out, "data");
    rc = value_write_json(&data, out, e);
    if (s->types[i].n > 0)
        json_put_raw(out, "types", s->types[i]);
    json_put_close(out, '}');
    return rc;
}

static int add_erasure(struct scan *s, const struct erasure *x, struct arena *a, struct err *e)
{
    const struct listed_erasure *row = hashmap_get(&s->rows.by_uid, x->uid);
    struct value event = VALUE_OF_MISSING;
    struct buf events = BUF_EMPTY;
    int rc = x->n_events <= s->n ? 0 : err_set(e, LEAT_ECORRUPT, "events are missing");

    json_put_open(&events, NULL, '[');
    for (int64_t i = s->n - x->n_events; i < s->n && rc == 0; i++)
        rc = put_event(s, i, &event, a, &events, e);
    json_put_close(&events, ']');
    if (rc == 0)
        (void)erasure_list_add(
            s->list,
            &(struct listed_erasure){.uid = x->uid,
                                     .entity = json_get_bytes(&event, "entity", a),
                                     .id = json_get_bytes(&event, "id", a),
                                     .at = x->at,
                                     .version = json_get_int(&event, "version", 0, a) - x->n_events,
                                     .is_purged = row != NULL && row->is_purged,
                                     .fields = row != NULL ? row->fields : x->fields,
                                     .events = buf_bytes(&events)});
    buf_deinit(&events);
    return rc;
}

static int read_event(struct scan *s, const struct batch_record *r, struct arena *a, struct err *e)
{
    struct header *headers = NULL;
    int rc = batch_record_headers(r, a, &headers, e);
    struct event ev = {.headers = headers, .n_headers = rc == 0 ? (size_t)r->n_headers : 0};
    struct erasure x = {.sequence = event_sequence_in(bytes_str(s->list->job), &ev),
                        .at = r->timestamp};

    if (x.sequence < s->next) // it is imported or foreign
        return rc;
    if (x.sequence > (s->next > 0 ? s->next : s->first_row))
        return err_set(e, LEAT_ECORRUPT, "events are missing");
    s->next = x.sequence + 1;
    if (s->n == COMMAND_EVENTS_MAX ||
        !bytes_eq(s->command, event_header(&ev, EVENT_HEADER_OFFSET))) {
        arena_reset(&s->command_arena);
        s->command = arena_copy(&s->command_arena, event_header(&ev, EVENT_HEADER_OFFSET));
        s->n = 0;
    }
    s->values[s->n] = arena_copy(&s->command_arena, r->value);
    s->types[s->n++] = arena_copy(&s->command_arena, event_header(&ev, EVENT_HEADER_TYPES));

    struct bytes header = event_header(&ev, EVENT_HEADER_ERASE);
    return header.n > 0 && erasure_read_header(header, &x, a) ? add_erasure(s, &x, a, e) : 0;
}

// Returns the offset below which the partition's records are known to be on disk.
static int64_t recovery_point(const char *dir, struct arena *a)
{
    struct fs *fs = fs_posix();
    struct checkpoint c = {0};
    struct fs_file *f = NULL;

    if (fs->open(fs, arena_printf(a, "%s/recovery-point", dir), FS_READ, &f, NULL) == 0) {
        (void)!checkpoint_load(fs, f, &c, NULL);
        fs->close(fs, f);
    }
    return c.offset;
}

static int read_partition(struct scan *s, const char *dir, struct err *e)
{
    struct arena a = {0};
    int64_t durable = recovery_point(dir, &a), offset = 0;
    struct offline_reader *reader = offline_reader_new(fs_posix(), dir, INT64_MAX);
    struct batch_record r;
    int rc = 0;

    while (rc == 0 && (rc = offline_reader_read(reader, offset, &r, e)) == 1) {
        offset = r.offset + 1;
        arena_reset(&a);
        rc = read_event(s, &r, &a, e);
    }
    if (rc == LEAT_ETORN) // an append is under way, or was interrupted
        rc = 0;
    // Imported events may end with a transaction's marker.
    if (rc == 0 && (s->next > 0 ? offset < durable : s->rows.n > 0))
        rc = err_set(e, LEAT_ECORRUPT, "events are missing");
    offline_reader_free(reader);
    arena_deinit(&a);
    return err_wrap(e, rc, "the list would be incomplete (see `leat verify`): %s.events:0@%lld",
                    s->list->job, (long long)offset);
}

// Returns LEAT_ENOTFOUND if there is neither a database nor an event topic.
static int read_topics(struct scan *s, const struct erasure_export *x, struct arena *a,
                       struct err *e)
{
    const char *meta = arena_printf(a, PATH_META, x->data_dir);
    char text[UUID_TEXT_SIZE];
    struct db *db = NULL;
    struct uuid id;
    int rc = open_reader(&db, meta, e);

    if (rc == 0)
        rc = db_query_text(db, "SELECT value FROM meta WHERE key = 'cluster_id'", NULL,
                           &s->list->arena, &s->list->cluster, e);
    db_close(db);
    if (rc < 0 || s->has_shards ||
        (s->plan != NULL && plan_refuse_personal(s->plan, NULL) == 0 && s->rows.n == 0))
        return rc < 0 ? rc : 0;
    rc = metadata_peek_topic(meta, arena_printf(a, "%s.events", s->list->job), &id, e);
    if (rc != 1)
        return rc < 0 ? rc
                      : err_set(e, LEAT_ENOTFOUND,
                                "%s has no topic %s.events: name a job with entities", x->data_dir,
                                s->list->job);
    uuid_text(id, text);
    return read_partition(s, arena_printf(a, PATH_PARTITION, x->data_dir, text, 0), e);
}

// --- restored lists ---

static int add_restored(struct scan *s, const char *path, struct err *e)
{
    size_t n = s->list->n;
    int rc = s->applied.n > 0 ? erasure_list_read(s->list, buf_bytes(&s->applied), e) : 0;

    for (size_t i = n; i < s->list->n; i++)
        s->list->items[i]->is_purged = true;
    return rc == 0 && access(path, F_OK) == 0 ? erasure_list_load(s->list, path, e) : rc;
}

int erasure_export_run(struct erasure_export *x, struct err *e)
{
    const char *dir = x->jobs_dir != NULL ? x->jobs_dir : x->data_dir;
    struct scan s = {.list = &x->list, .first_row = INT64_MAX};
    struct arena a = {0};
    int rc = x->jobs_dir != NULL ? 0 : datadir_check(fs_posix(), x->data_dir, e);

    if (rc == DATADIR_EXTERNAL)
        rc = err_set(e, LEAT_ENOTFOUND, "a job on an external cluster has no erasures");
    if (rc < 0)
        return rc;
    s.has_shards = job_stored_shards(dir, x->list.job) > 1;
    x->unread.code = s.has_shards ? 0 : read_database(&s, dir, &a, &x->unread);
    rc = read_topics(&s, x, &a, e);
    if (rc == 0)
        rc = add_restored(&s, arena_printf(&a, PATH_JOB_ERASURES, dir, x->list.job), e);
    x->list.n_lost = marker_read_number(arena_printf(&a, PATH_APPLIED_ERASURES, dir, x->list.job));
    for (size_t i = 0; i < x->list.n; i++)
        x->list.n_lost -= x->list.items[i]->is_applied;
    if (s.plan != NULL)
        (void)erasure_list_add_declared(s.list, s.plan);
    plan_free(s.plan);
    erasure_list_deinit(&s.rows);
    buf_deinit(&s.applied);
    arena_deinit(&s.command_arena);
    arena_deinit(&a);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
//
// Stores administrative actions on a job's inputs and outputs
// (runtime/engine/admin_override.c), and redirects the unpublished output records that they
// affect.
//
// An output record normally keeps its sequence number, because the broker deduplicates by it.
// Deleting the topic discards that broker state. So a record redirected to the recreated topic is
// partitioned again and gets the next sequence number. It also gets a new, highest row id, to keep
// rows in sequence order. Records of one batch stay together if they go to the same partition.
//
// A batch's bytes contain its sequence number, so batches are never changed in place. Their records
// are moved to _leat_unbatched, changed there and rebatched, all in one transaction.
#include <stdio.h>
#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/deploy/view_outputs.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/db/db_query.h"

static const char *const kinds[] = {RULING_WORDS};

static int run(struct jobfile *jf, enum jf_statement which, const struct db_arg *args,
               struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, which, &s, e);

    if (rc < 0)
        return rc;
    db_bind_args(s, args);
    return db_run(s, e);
}

int ruling_add(struct store *store, struct ruling *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    bool resumes = r->kind == RULING_RESUME;
    struct db_arg from = resumes && r->from != RULING_FROM_HERE ? db_int(r->from) : db_str(NULL);
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = run(jf, JF_RULING_REPLACE, DB_ARGS(db_text(r->topic), db_int(resumes)), e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    rc = run(jf, JF_RULING_ADD,
             DB_ARGS(db_int(jf->now), db_str(kinds[r->kind]), db_text(r->topic), from,
                     db_text(r->reason), db_text(r->who)),
             e);
    r->id = db_last_rowid(jf->db);
    return jf_error(jf, rc, e);
}

int ruling_get(struct store *store, bool output, const char *topic, struct ruling *out,
               struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jobfile_of(store), JF_RULING_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, topic);
    db_bind_bool(s, 2, !output);
    rc = db_next(s, e);
    if (rc == 1) {
        *out = (struct ruling){.id = db_column_int(s, 0),
                               .at = db_column_int(s, 3),
                               .from = db_column_type(s, 2) == DB_NULL ? RULING_FROM_HERE
                                                                       : db_column_int(s, 2)};
        while (out->kind < ARRAY_LEN(kinds) &&
               !bytes_eq_str(db_column_text(s, 1), kinds[out->kind]))
            out->kind++;
        if (out->kind == ARRAY_LEN(kinds))
            rc = err_set(e, LEAT_ECORRUPT,
                         "row %lld of _leat_rulings is not resume, send, drop, accept or match",
                         (long long)out->id);
    }
    db_reset(s);
    return rc;
}

static int put_done(struct jobfile *jf, int64_t id, int64_t now, const char *result, struct err *e)
{
    return run(jf, JF_RULING_DONE, DB_ARGS(db_int(id), db_int(now), db_str(result)), e);
}

int ruling_done(struct store *store, int64_t id, const char *result, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int rc = jf_inside(jf, e);

    return rc < 0 ? rc : jf_error(jf, put_done(jf, id, jf->now, result, e), e);
}

// --- unpublished rows of a deleted topic ---

static bool is_earlier(const struct jf_mark *m, const char *topic, struct uuid id)
{
    return strcmp(m->topic, topic) == 0 && !uuid_eq(m->topic_id, id);
}

bool outbox_earlier(struct store *store, const char *topic, struct uuid id, struct uuid *out)
{
    const struct jobfile *jf = jobfile_of(store);
    bool found = false;

    for (size_t i = 0; i < jf->n_marks; i++) {
        const struct jf_mark *m = jf->mark_list[i];
        if (is_earlier(m, topic, id) && m->next_seq - 1 > m->published_seq) {
            *out = m->topic_id;
            found = true;
        }
    }
    return found;
}

// The next sequence and batch number in one partition of the recreated topic.
struct next_slot {
    int64_t seq, batch_no;
    int64_t was_batch; // the old batch number of the last record redirected here
    int32_t was_partition;
};

struct redirect {
    struct jobfile *jf;
    const struct outbox_address *to;
    struct next_slot *slots;
    int64_t last_id, rows;
};

static void find_slots(struct redirect *m)
{
    const struct outbox_address *to = m->to;

    m->slots = heap_alloc((size_t)to->n_partitions * sizeof *m->slots);
    for (int32_t k = 0; k < to->n_partitions; k++)
        m->slots[k] = (struct next_slot){.batch_no = -1, .was_batch = -1};
    for (size_t i = 0; i < m->jf->n_marks; i++) {
        const struct jf_mark *mark = m->jf->mark_list[i];
        if (uuid_eq(mark->topic_id, to->id) && mark->partition < to->n_partitions) {
            m->slots[mark->partition].seq = mark->next_seq;
            m->slots[mark->partition].batch_no = mark->last_batch;
        }
    }
}

static int rebatch(struct jobfile *jf, struct err *e)
{
    int rc = outbox_pack(jf, "_leat_unbatched", e);

    return rc == 0 ? db_exec(jf->db, "DELETE FROM _leat_unbatched", e) : rc;
}

static int move_row(struct redirect *m, struct db_stmt *rows, struct err *e)
{
    struct bytes key = db_column_blob(rows, 1);
    int32_t was = (int32_t)db_column_int(rows, 2), n = m->to->n_partitions;
    int32_t is =
        bytes_is_null(key) ? was % n : (int32_t)((bytes_murmur2(key) & 0x7fffffffu) % (uint32_t)n);
    int64_t batch = db_column_int(rows, 3);
    struct next_slot *p = &m->slots[is];
    struct bytes id = bytes_of(m->to->id.b, sizeof m->to->id.b);

    if (p->was_batch != batch || p->was_partition != was)
        p->batch_no++;
    p->was_batch = batch;
    p->was_partition = was;
    return run(m->jf, JF_OUTBOX_MOVE,
               DB_ARGS(db_int(db_column_int(rows, 0)), db_int(++m->last_id), db_blob(id),
                       db_int(is), db_int(p->seq++), db_int(p->batch_no)),
               e);
}

static int put_slots(struct redirect *m, struct err *e)
{
    int rc = 0;

    for (int32_t k = 0; k < m->to->n_partitions && rc == 0; k++) {
        const struct next_slot *p = &m->slots[k];
        struct jf_mark mark = {.topic = (char *)(uintptr_t)m->to->topic,
                               .topic_id = m->to->id,
                               .partition = k,
                               .published_seq = -1,
                               .next_seq = p->seq,
                               .last_batch = p->batch_no};
        if (p->was_batch < 0)
            continue;
        for (size_t i = 0; i < m->jf->n_marks; i++)
            if (uuid_eq(m->jf->mark_list[i]->topic_id, m->to->id) &&
                m->jf->mark_list[i]->partition == k)
                mark.published_seq = m->jf->mark_list[i]->published_seq;
        rc = outbox_put_mark(m->jf, &mark, e);
    }
    return rc;
}

// Moves unpublished records to the recreated topic. They get higher ids, which the scan excludes.
static int send_rows(struct redirect *m, struct err *e)
{
    struct db_stmt *rows;
    int rc = jf_own(m->jf, JF_OUTBOX_EARLIER, &rows, e);

    if (rc < 0)
        return rc;
    find_slots(m);
    db_bind_str(rows, 1, m->to->topic);
    db_bind_blob(rows, 2, bytes_of(m->to->id.b, sizeof m->to->id.b));
    db_bind_int(rows, 3, m->last_id);
    while (rc >= 0 && (rc = db_next(rows, e)) == 1)
        rc = move_row(m, rows, e);
    db_reset(rows);
    if (rc == 0)
        rc = put_slots(m, e);
    heap_free(m->slots);
    return rc == 0 ? rebatch(m->jf, e) : rc;
}

static int run_on_earlier(struct redirect *m, enum jf_statement how, struct err *e)
{
    struct bytes id = bytes_of(m->to->id.b, sizeof m->to->id.b);

    return run(m->jf, how, DB_ARGS(db_str(m->to->topic), db_blob(id)), e);
}

static int readdress(struct redirect *m, struct err *e)
{
    const struct ruling *r = m->to->ruling;
    char result[64];
    int rc = r->kind == RULING_SEND ? run_on_earlier(m, JF_OUTBOX_UNBATCH, e) : 0;

    for (size_t i = 0; i < m->jf->n_marks; i++) {
        const struct jf_mark *mark = m->jf->mark_list[i];
        if (is_earlier(mark, m->to->topic, m->to->id))
            m->rows += mark->next_seq - 1 - mark->published_seq;
    }
    if (rc == 0)
        rc = run_on_earlier(m, JF_OUTBOX_FORGET, e);
    if (rc == 0 && r->kind == RULING_SEND)
        rc = send_rows(m, e);
    if (rc == 0)
        rc = run_on_earlier(m, JF_RELAY_FORGET, e);
    if (rc < 0)
        return rc;
    snprintf(result, sizeof result, "%lld record%s %s", COUNTED(m->rows),
             r->kind == RULING_SEND ? "sent" : "dropped");
    return put_done(m->jf, r->id, m->to->now, result, e);
}

static int begin_own_txn(struct jobfile *jf, struct err *e)
{
    ASSERT(!jf->in_step);
    if (jf->broken.code != 0)
        return err_set(e, LEAT_ESTOPPED, "%s", jf->broken.text);
    return jf_error(jf, db_begin(jf->db, e), e);
}

static int end_own_txn(struct jobfile *jf, int rc, struct err *e)
{
    if (rc == 0)
        rc = db_commit(jf->db, e);
    else
        db_rollback(jf->db);
    return jf_error(jf, rc == 0 ? outbox_reload(jf, e) : rc, e);
}

int outbox_readdress(struct store *store, const struct outbox_address *to, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct redirect m = {.jf = jf, .to = to, .last_id = jf->counts.outbox_id};
    int rc = begin_own_txn(jf, e);

    return rc == 0 ? end_own_txn(jf, readdress(&m, e), e) : rc;
}

// --- a database that does not match its output topics (runtime/engine/output/fencing.h) ---

#define WHERE_PARTITION " WHERE topic_id = ?1 AND partition = ?2"

// Makes the outbox agree with one output partition. If the partition is ahead of the database, the
// unpublished rows are dropped. If the partition is behind, they get the next sequence numbers.
static int align_partition(struct jobfile *jf, const struct publisher_mark *count, struct err *e)
{
    static const char *const steps[] = {
        "INSERT OR ABORT INTO _leat_unbatched SELECT * FROM _leat_outbox" WHERE_PARTITION
        " AND seq >= ?3",
        "DELETE FROM _leat_batches" WHERE_PARTITION,
        "UPDATE OR ABORT _leat_unbatched SET seq = seq + ?3 - 1 - (SELECT published_seq FROM "
        "_leat_relay" WHERE_PARTITION ")" WHERE_PARTITION,
        "INSERT OR ABORT INTO _leat_relay VALUES (?4, ?1, ?2, ?3 - 1, ?3, -1) ON CONFLICT DO "
        "UPDATE SET published_seq = ?3 - 1, next_seq = ?3 + (SELECT count(*) FROM "
        "_leat_unbatched" WHERE_PARTITION ")"};
    const struct db_arg *args =
        DB_ARGS(db_blob(bytes_of(count->id.b, sizeof count->id.b)), db_int(count->partition),
                db_int(count->made), db_str(count->topic));
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(steps) && rc == 0; i++)
        rc = db_query_run(jf->db, steps[i], args, e);
    return rc;
}

// Runs a statement on the _leat_repeats row `r`. Returns 1 if it selects a row. Inserts store `n`.
static int run_on_repeat(struct jobfile *jf, enum jf_statement which, struct repeat r, int64_t n,
                         struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, which, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, r.key);
    db_bind_int(s, 2, r.value);
    if (which == JF_REPEAT_ADD)
        db_bind_int(s, 3, n);
    rc = db_next(s, e);
    db_reset(s);
    return rc;
}

// Stores the result of `accept` or `match`, with a warning if topics hold the changelogs of views.
static int put_aligned(struct jobfile *jf, const struct outbox_alignment *to, struct err *e)
{
    struct arena a = {0};
    const char *warning = view_outputs_warning(jf->db, false, &a);
    const char *result =
        warning != NULL ? arena_printf(&a, "%s; %s", to->result, warning) : to->result;
    int rc = put_done(jf, to->ruling->id, to->now, result, e);

    arena_deinit(&a);
    return rc;
}

#define PUT_REPEATS NUMBER_PUT_SQL(REPEATS_LEFT, "NULL")
#define STORED_REPEATS "coalesce(" NUMBER_SQL("main", REPEATS_LEFT, "NULL") ", 0)"

static int align(struct jobfile *jf, const struct outbox_alignment *to, struct err *e)
{
    int rc =
        to->ruling->kind == RULING_ACCEPT ? db_exec(jf->db, "DELETE FROM _leat_repeats", e) : 0;
    int64_t n = 0;

    for (size_t i = 0; i < to->n_counts && rc == 0; i++)
        rc = align_partition(jf, &to->counts[i], e);
    if (rc == 0)
        rc = rebatch(jf, e);
    if (rc == 0)
        rc = db_query_int(jf->db, "SELECT coalesce(max(n), 0) FROM _leat_repeats", &n, e);
    for (size_t i = 0; i < to->n_repeats && rc == 0; i++)
        rc = run_on_repeat(jf, JF_REPEAT_ADD, to->repeats[i], ++n, e);
    if (rc == 0)
        rc = db_query_run(jf->db,
                          PUT_REPEATS "min(count(*), ?1 + " STORED_REPEATS ") FROM _leat_repeats",
                          DB_ARGS(db_int((int64_t)(to->n_repeats - to->n_candidates))), e);
    return rc == 0 ? put_aligned(jf, to, e) : rc;
}

int outbox_align(struct store *store, const struct outbox_alignment *to, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int rc = begin_own_txn(jf, e);

    return rc == 0 ? end_own_txn(jf, align(jf, to, e), e) : rc;
}

int repeat_consume(struct store *store, struct repeat r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = run_on_repeat(jf, JF_REPEAT_CONSUME, r, 0, e);
    if (rc == 0 && db_changes(jf->db) == 1)
        return 1;
    if (rc == 0)
        rc = run_on_repeat(jf, JF_REPEAT_OTHER, r, 0, e);
    return rc == 1 ? LEAT_EFORK : jf_error(jf, rc, e);
}

int repeat_forget(struct store *store, const int64_t *key, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int rc = jf_inside(jf, e);

    if (rc == 0 && key == NULL)
        rc = db_exec(jf->db, "DELETE FROM _leat_repeats", e);
    else if (rc == 0)
        rc = db_query_run(jf->db, "DELETE FROM _leat_repeats WHERE key = ?1", DB_ARGS(db_int(*key)),
                          e);
    return jf_error(jf, rc, e);
}

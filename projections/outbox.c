// SPDX-License-Identifier: Apache-2.0
//
// Records that wait to be published, and per output partition how far the relay has come.
//
// A row of _leat_batches is one batch, with the very bytes that the log gets: a row for each record
// took nearly half of the time of a job that publishes all it reads. People read the view
// _leat_outbox, which cuts the records out of those bytes in plain SQL
// (runtime/engine/output/batch_packer.c). Nothing is published from the view. A batch is added and
// deleted whole; a ruling that has to change records takes them out of their batches and makes new
// ones (stored_overrides.c).
//
// Sequences are given inside the step, without gaps, and never change afterwards, because the log
// knows a batch by (producer, partition, sequence). So a savepoint that is rolled back gives its
// sequences back. Ids count records, and a batch has that of its first. They ascend for ever, also
// when the table was empty in between: the relay asks for "batches after id".
//
//   _leat_relay   published_seq   all up to here are durable in the output partition; their batches
//                                 are gone
//                 next_seq        the next one to be given out
//
// Batches have no index but their id. Which ids an output partition's sequences stand for is kept
// in memory: what was published is deleted in runs of ids, all partitions together.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/record/batch.h"

enum { MARK_KEY_BYTES = sizeof(struct uuid) + 4 };

static struct bytes mark_key(uint8_t b[MARK_KEY_BYTES], struct uuid id, int32_t partition)
{
    memcpy(b, id.b, sizeof id.b);
    memcpy(b + sizeof id.b, &partition, 4);
    return bytes_of(b, MARK_KEY_BYTES);
}

static struct jf_mark *mark_find(struct jobfile *jf, struct uuid id, int32_t partition)
{
    uint8_t b[MARK_KEY_BYTES];

    return hashmap_get(&jf->marks, mark_key(b, id, partition));
}

static struct jf_mark *mark_make(struct jobfile *jf, struct bytes topic, struct uuid id,
                                 int32_t partition)
{
    uint8_t b[MARK_KEY_BYTES];
    struct jf_mark *m = heap_zalloc(sizeof *m);

    *m = (struct jf_mark){.topic = heap_strndup((const char *)topic.p, topic.n),
                          .topic_id = id,
                          .partition = partition,
                          .published_seq = -1,
                          .dropped_seq = -1,
                          .last_batch = -1,
                          .was_published_seq = -1,
                          .was_last_batch = -1};
    if (jf->n_marks == jf->cap_marks) {
        jf->cap_marks = jf->cap_marks ? 2 * jf->cap_marks : 16;
        jf->mark_list = heap_realloc(jf->mark_list, jf->cap_marks * sizeof(struct jf_mark *));
    }
    jf->mark_list[jf->n_marks++] = m;
    hashmap_put(&jf->marks, mark_key(b, id, partition), m);
    return m;
}

// A row is committed before it is published, and published before it is deleted.
static bool mark_is_sound(const struct jf_mark *m)
{
    bool moved = m->published_seq != m->was_published_seq || m->next_seq != m->was_next_seq;

    return m->first_span <= m->n_spans && m->was_published_seq <= m->dropped_seq &&
           m->dropped_seq <= m->published_seq && m->published_seq < m->was_next_seq &&
           m->was_next_seq <= m->next_seq && m->was_last_batch <= m->last_batch &&
           (m->dirty || !moved);
}

// Sequences have no gaps, so the marks tell how many rows wait.
static bool outbox_is_sound(const struct jobfile *jf, int64_t waiting)
{
    for (size_t i = 0; i < jf->n_marks; i++) {
        if (!mark_is_sound(jf->mark_list[i]))
            return false;
        waiting -= jf->mark_list[i]->next_seq - 1 - jf->mark_list[i]->published_seq;
    }
    return waiting == 0;
}

// --- the ids of batches that wait ---

static void note_span(struct jf_mark *m, struct jf_span span)
{
    if (m->n_spans == m->cap_spans) {
        m->cap_spans = m->cap_spans ? 2 * m->cap_spans : 4;
        m->spans = heap_realloc(m->spans, m->cap_spans * sizeof *m->spans);
    }
    m->spans[m->n_spans++] = span;
}

// The sequence after those of the batches that are noted.
static int64_t spans_end(const struct jf_mark *m)
{
    if (m->n_spans == m->first_span)
        return m->published_seq + 1;
    return m->spans[m->n_spans - 1].seq + m->spans[m->n_spans - 1].n;
}

// Lets go of those that are gone for good, and moves the rest when those are the larger part.
static void forget_spans(struct jf_mark *m)
{
    while (m->first_span < m->n_spans && m->spans[m->first_span].seq <= m->published_seq)
        m->first_span++;
    if (m->first_span <= m->n_spans - m->first_span)
        return;
    m->n_spans -= m->first_span;
    memmove(m->spans, m->spans + m->first_span, m->n_spans * sizeof *m->spans);
    m->first_span = 0;
}

static int compare_spans(const void *a, const void *b)
{
    const struct jf_span *x = a, *y = b;

    return (x->id > y->id) - (x->id < y->id);
}

struct uuid outbox_column_uuid(struct db_stmt *s, int i)
{
    struct bytes b = db_column_blob(s, i);
    struct uuid id = {0};

    if (b.n == sizeof id.b)
        memcpy(id.b, b.p, b.n);
    return id;
}

int outbox_denied(const char *topic, int32_t partition, int64_t seq, struct err *e)
{
    return err_set(e, LEAT_ECORRUPT,
                   "_leat_outbox and _leat_relay disagree about sequence %lld of %s/%d: another "
                   "process has changed the job database",
                   (long long)seq, topic, partition);
}

static int load_marks(struct jobfile *jf, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_RELAY_LIST, &s, e);

    if (rc < 0)
        return rc;
    while ((rc = db_next(s, e)) == 1) {
        // Negative control: a partition without waiting rows begins at sequence 0 again.
        if (fail_switch("forget_sequences") && db_column_int(s, 3) + 1 == db_column_int(s, 4))
            continue;
        struct jf_mark *m = mark_make(jf, db_column_text(s, 0), outbox_column_uuid(s, 1),
                                      (int32_t)db_column_int(s, 2));
        if (db_column_int(s, 3) >= db_column_int(s, 4)) {
            rc = outbox_denied(m->topic, m->partition, db_column_int(s, 3), e);
            db_reset(s);
            return rc;
        }
        m->published_seq = m->was_published_seq = m->dropped_seq = db_column_int(s, 3);
        m->next_seq = m->was_next_seq = db_column_int(s, 4);
        m->last_batch = m->was_last_batch = db_column_int(s, 5);
    }
    return rc;
}

static int load_ids(struct jobfile *jf, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_OUTBOX_IDS, &s, e);

    if (rc < 0)
        return rc;
    while ((rc = db_next(s, e)) == 1) {
        int32_t partition = (int32_t)db_column_int(s, 2);
        int64_t seq = db_column_int(s, 3);
        struct jf_mark *m = mark_find(jf, outbox_column_uuid(s, 1), partition);
        int64_t n = db_column_int(s, 4);
        if (m == NULL || seq != spans_end(m) || n < 1 || n > m->next_seq - seq) {
            rc = outbox_denied(m != NULL ? m->topic : "?", partition, seq, e);
            db_reset(s);
            return rc;
        }
        note_span(m, (struct jf_span){db_column_int(s, 0), seq, n});
    }
    for (size_t i = 0; i < jf->n_marks && rc == 0; i++)
        if (spans_end(jf->mark_list[i]) != jf->mark_list[i]->next_seq)
            rc = outbox_denied(jf->mark_list[i]->topic, jf->mark_list[i]->partition,
                               spans_end(jf->mark_list[i]), e);
    return rc;
}

// Sequences have no gaps: what waits need not be counted.
int outbox_load(struct jobfile *jf, struct err *e)
{
    int rc = jf_meta_int(jf, "outbox_id", 0, &jf->counts.outbox_id, e);

    if (rc == 0)
        rc = load_marks(jf, e);
    for (size_t i = 0; i < jf->n_marks; i++)
        jf->counts.waiting += jf->mark_list[i]->next_seq - 1 - jf->mark_list[i]->published_seq;
    DEBUG_ASSERT(outbox_is_sound(jf, jf->counts.waiting));
    return rc == 0 && jf->counts.waiting > 0 ? load_ids(jf, e) : rc;
}

void outbox_unload(struct jobfile *jf)
{
    for (size_t i = 0; i < jf->n_marks; i++) {
        heap_free(jf->mark_list[i]->topic);
        heap_free(jf->mark_list[i]->spans);
        heap_free(jf->mark_list[i]);
    }
    heap_free(jf->mark_list);
}

int outbox_reload(struct jobfile *jf, struct err *e)
{
    int rc;

    outbox_unload(jf);
    hashmap_deinit(&jf->marks);
    hashmap_init(&jf->marks, random_entropy_u64());
    jf->mark_list = NULL;
    jf->n_marks = jf->cap_marks = 0;
    jf->counts.waiting = 0;
    jf->outbox_undropped = false;
    rc = outbox_load(jf, e);
    jf->committed = jf->counts;
    return rc;
}

int outbox_put_mark(struct jobfile *jf, const struct jf_mark *m, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_RELAY_PUT, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, m->topic);
    db_bind_blob(s, 2, bytes_of(m->topic_id.b, sizeof m->topic_id.b));
    db_bind_int(s, 3, m->partition);
    db_bind_int(s, 4, m->published_seq);
    db_bind_int(s, 5, m->next_seq);
    db_bind_int(s, 6, m->last_batch);
    return db_run(s, e);
}

static int drop_run(struct jobfile *jf, int64_t first, int64_t last, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_OUTBOX_DROP, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, first);
    db_bind_int(s, 2, last);
    return db_run(s, e);
}

// Finds the batches that are published and still there. `out` may be NULL, to count them.
static size_t published_spans(const struct jobfile *jf, struct jf_span *out)
{
    size_t n = 0;

    for (size_t i = 0; i < jf->n_marks; i++) {
        const struct jf_mark *m = jf->mark_list[i];
        for (size_t k = m->first_span; k < m->n_spans && m->spans[k].seq <= m->published_seq; k++) {
            if (m->spans[k].seq <= m->dropped_seq)
                continue;
            if (out != NULL)
                out[n] = m->spans[k];
            n++;
        }
    }
    return n;
}

static int drop_some(struct jobfile *jf, struct err *e)
{
    struct jf_span *spans = heap_alloc((published_spans(jf, NULL) + 1) * sizeof *spans);
    size_t n = published_spans(jf, spans), end;
    int rc = 0;

    qsort(spans, n, sizeof *spans, compare_spans);
    for (size_t i = 0; i < n && rc == 0; i = end) {
        end = i + 1;
        while (end < n && spans[end].id == spans[end - 1].id + spans[end - 1].n)
            end++;
        rc = drop_run(jf, spans[i].id, spans[end - 1].id, e);
    }
    heap_free(spans);
    return rc;
}

static int drop_all(struct jobfile *jf, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_OUTBOX_EMPTY, &s, e);

    return rc < 0 ? rc : db_run(s, e);
}

// When nothing is left the table is emptied, which gives its pages back without touching them.
static int drop_published(struct jobfile *jf, struct err *e)
{
    int rc = 0;

    if (!jf->outbox_undropped)
        return 0;
    rc = jf->counts.waiting == 0 ? drop_all(jf, e) : drop_some(jf, e);
    for (size_t i = 0; i < jf->n_marks && rc == 0; i++)
        jf->mark_list[i]->dropped_seq = jf->mark_list[i]->published_seq;
    jf->outbox_undropped = rc != 0;
    return rc;
}

int outbox_flush(struct jobfile *jf, struct err *e)
{
    int rc = drop_published(jf, e);

    for (size_t i = 0; i < jf->n_marks && rc == 0; i++)
        if (jf->mark_list[i]->dirty)
            rc = outbox_put_mark(jf, jf->mark_list[i], e);
    if (rc == 0 && jf->counts.outbox_id != jf->committed.outbox_id)
        rc = jf_meta_put_int(jf, "outbox_id", jf->counts.outbox_id, e);
    DEBUG_ASSERT(outbox_is_sound(jf, jf->counts.waiting));
    return rc;
}

void outbox_committed(struct jobfile *jf)
{
    for (size_t i = 0; i < jf->n_marks; i++) {
        struct jf_mark *m = jf->mark_list[i];
        m->was_published_seq = m->published_seq;
        m->was_next_seq = m->next_seq;
        m->was_last_batch = m->last_batch;
        m->dirty = false;
        forget_spans(m);
        ASSERT(spans_end(m) == m->next_seq);
    }
    DEBUG_ASSERT(outbox_is_sound(jf, jf->counts.waiting));
}

void outbox_aborted(struct jobfile *jf)
{
    jf->outbox_undropped = false;
    for (size_t i = 0; i < jf->n_marks; i++) {
        struct jf_mark *m = jf->mark_list[i];
        m->published_seq = m->dropped_seq = m->was_published_seq;
        m->next_seq = m->was_next_seq;
        m->last_batch = m->was_last_batch;
        while (m->n_spans > m->first_span && m->spans[m->n_spans - 1].seq >= m->next_seq)
            m->n_spans--;
        m->dirty = false;
    }
    DEBUG_ASSERT(outbox_is_sound(jf, jf->committed.waiting));
}

void outbox_undo(struct jobfile *jf, size_t n_added)
{
    while (jf->n_added > n_added) {
        struct jf_added *a = &jf->added[--jf->n_added];
        a->mark->next_seq = a->mark->spans[--a->mark->n_spans].seq;
        a->mark->last_batch = a->last_batch;
        DEBUG_ASSERT(mark_is_sound(a->mark));
    }
}

static void note_added(struct jobfile *jf, struct jf_mark *m)
{
    if (jf->n_saves == 0)
        return;
    if (jf->n_added == jf->cap_added) {
        jf->cap_added = jf->cap_added ? 2 * jf->cap_added : 64;
        jf->added = heap_realloc(jf->added, jf->cap_added * sizeof *jf->added);
    }
    jf->added[jf->n_added++] = (struct jf_added){.mark = m, .last_batch = m->last_batch};
}

int outbox_insert(struct jobfile *jf, const struct outbox_batch *b, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_OUTBOX_ADD, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, b->id);
    db_bind_text(s, 2, b->topic);
    db_bind_blob(s, 3, bytes_of(b->topic_id.b, sizeof b->topic_id.b));
    db_bind_int(s, 4, b->partition);
    db_bind_int(s, 5, b->seq);
    db_bind_int(s, 6, b->batch_no);
    db_bind_int(s, 7, b->n);
    db_bind_int(s, 8, b->payload);
    db_bind_int(s, 9, b->commit_id);
    db_bind_text(s, 10, b->places);
    db_bind_blob(s, 11, b->bytes);
    return db_run(s, e);
}

int outbox_add(struct store *store, struct outbox_batch *b, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct jf_mark *m;
    int rc = jf_inside(jf, e);

    if (rc == 0 && jf->n_saves == 0)
        rc = jf_error(jf, drop_published(jf, e), e); // so that the new ones take their place
    if (rc < 0)
        return rc;
    m = mark_find(jf, b->topic_id, b->partition);
    if (m == NULL)
        m = mark_make(jf, b->topic, b->topic_id, b->partition);
    ASSERT(b->n > 0 && b->seq == m->next_seq && b->batch_no > m->last_batch);
    b->id = jf->counts.outbox_id + 1;
    b->commit_id = jf->commit_id + 1;
    rc = outbox_insert(jf, b, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    note_added(jf, m);
    note_span(m, (struct jf_span){b->id, b->seq, b->n});
    m->next_seq += b->n;
    m->last_batch = b->batch_no;
    m->dirty = true;
    jf->counts.outbox_id += b->n;
    jf->counts.waiting += b->n;
    jf->outbox_bytes += (int64_t)(b->places.n + b->bytes.n);
    DEBUG_ASSERT(mark_is_sound(m));
    return 0;
}

int outbox_last(struct store *store, struct uuid topic_id, int32_t partition, int64_t *seq,
                int64_t *batch_no, struct err *e)
{
    const struct jf_mark *m = mark_find(jobfile_of(store), topic_id, partition);

    (void)e;
    *seq = m != NULL ? m->next_seq - 1 : -1;
    *batch_no = m != NULL ? m->last_batch : -1;
    return 0;
}

struct publisher_mark *outbox_marks(struct store *store, size_t *n)
{
    const struct jobfile *jf = jobfile_of(store);
    struct publisher_mark *marks = heap_alloc((jf->n_marks + 1) * sizeof *marks);

    ASSERT(!jf->in_step);
    for (size_t i = 0; i < jf->n_marks; i++) {
        const struct jf_mark *m = jf->mark_list[i];
        marks[i] = (struct publisher_mark){.topic = m->topic,
                                           .id = m->topic_id,
                                           .partition = m->partition,
                                           .published = m->published_seq + 1,
                                           .made = m->next_seq};
    }
    *n = jf->n_marks;
    return marks;
}

// SQLite does not notice damage inside a blob. The batch's own checksum does.
static int read_batch(struct db_stmt *s, struct outbox_batch *b, struct err *e)
{
    struct batch_header h;

    *b = (struct outbox_batch){
        .id = db_column_int(s, 0),
        .topic = db_column_text(s, 1),
        .topic_id = outbox_column_uuid(s, 2),
        .partition = (int32_t)db_column_int(s, 3),
        .seq = db_column_int(s, 4),
        .batch_no = db_column_int(s, 5),
        .n = (int32_t)db_column_int(s, 6),
        .bytes = db_column_blob(s, 7),
    };
    if (batch_read(b->bytes, &h, NULL) == 0 && batch_validate(b->bytes, &h, NULL) == 0 &&
        h.n_records == b->n && h.base_sequence == (b->seq & INT32_MAX))
        return 0;
    return err_set(e, LEAT_ECORRUPT,
                   "row %lld of _leat_batches, for %.*s/%d, is damaged: restore the job database "
                   "from a backup",
                   (long long)b->id, BYTES_FMT(b->topic), b->partition);
}

int outbox_scan(struct store *store, int64_t after, int max,
                int (*each)(void *arg, const struct outbox_batch *b), void *arg, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;

    if (after >= jf->committed.outbox_id) // saves a read transaction after a step without outputs
        return 0;

    int rc = jf_own(jf, JF_OUTBOX_SCAN, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, after);
    db_bind_int(s, 2, jf->committed.outbox_id);
    while (rc == 0 && max > 0 && (rc = db_next(s, e)) == 1) {
        struct outbox_batch b;

        rc = read_batch(s, &b, e);
        if (rc == 0)
            rc = each(arg, &b);
        max -= b.n;
    }
    db_reset(s);
    return rc;
}

static void publish(struct jobfile *jf, struct jf_mark *m, int64_t seq)
{
    size_t k = m->first_span;

    while (k < m->n_spans && m->spans[k].seq + m->spans[k].n <= seq)
        k++;
    ASSERT(k < m->n_spans && m->spans[k].seq + m->spans[k].n - 1 == seq); // a batch goes whole
    jf->counts.waiting -= seq - m->published_seq;
    m->published_seq = seq;
    m->dirty = true;
    jf->outbox_undropped = true;
}

static int write_marks(struct jobfile *jf, struct err *e)
{
    int rc;

    if (jf->broken.code != 0)
        return err_set(e, LEAT_ESTOPPED, "%s", jf->broken.text);
    rc = db_begin(jf->db, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    rc = outbox_flush(jf, e);
    if (rc == 0)
        rc = db_commit(jf->db, e);
    if (rc != 0)
        db_rollback(jf->db);
    return jf_error(jf, rc, e);
}

// Commits marks by themselves when the job is idle. Losing them is harmless: the rows are sent
// again and recognised.
static int commit_marks(struct jobfile *jf, struct err *e)
{
    int rc = write_marks(jf, e);

    if (rc == 0) {
        outbox_committed(jf);
        jf->committed = jf->counts;
    } else {
        outbox_aborted(jf);
        jf->counts = jf->committed;
    }
    return rc;
}

// What was marked before a failure is true all the same, and is committed.
int outbox_marking(struct store *store, int (*marks)(void *arg, struct err *e), void *arg,
                   struct err *e)
{
    struct jobfile *jf = jobfile_of(store);

    jf->marking = true;
    int rc = marks(arg, e);
    jf->marking = false;
    if (jf->in_step || jf->counts.waiting == jf->committed.waiting)
        return rc;
    int stored = commit_marks(jf, e);
    return stored != 0 ? stored : rc;
}

int outbox_mark(struct store *store, struct uuid topic_id, int32_t partition, int64_t seq,
                struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct jf_mark *m = mark_find(jf, topic_id, partition);
    int rc = failpoint("before_mark");

    if (rc < 0)
        return err_set(e, rc, "failpoint before_mark");
    ASSERT(m != NULL && seq < m->was_next_seq && jf->n_saves == 0);
    if (seq <= m->published_seq)
        return 0;
    publish(jf, m, seq);
    if (!jf->in_step && !jf->marking)
        rc = commit_marks(jf, e);
    if (rc < 0)
        return rc;
    rc = failpoint("after_mark");
    DEBUG_ASSERT(mark_is_sound(m));
    return rc < 0 ? err_set(e, rc, "failpoint after_mark") : 0;
}

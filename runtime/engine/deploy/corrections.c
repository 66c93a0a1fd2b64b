// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deploy/corrections.h"

#include <limits.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/keys/key_text.h"

// The position of a correction has the number of its append, a bit for "not a deletion", and this
// many bits for its number in the append.
enum { ORDINAL_BITS = 40 };
enum { HEAD_BYTES = 12, STEP_BYTES_MAX = 4 * 1024 * 1024 };

void correction_encode(const struct outbox_row *r, struct buf *out)
{
    buf_append_be64(out, (uint64_t)r->time);
    buf_append_be32(out, (uint32_t)r->n_headers);
    delivery_id_field(out, bytes_of(r->topic.p, r->topic.n + 1)); // with its NUL
    delivery_id_field(out, r->key);
    delivery_id_field(out, r->value);
    delivery_id_field(out, r->headers);
    delivery_id_field(out, r->cause);
}

bool correction_decode(struct bytes in, struct outbox_row *r)
{
    struct bytes *fields[] = {&r->topic, &r->key, &r->value, &r->headers, &r->cause};
    size_t at = HEAD_BYTES;

    if (in.n < HEAD_BYTES)
        return false;
    *r = (struct outbox_row){.time = (int64_t)load_be64(in.p),
                             .n_headers = (int32_t)load_be32(in.p + sizeof(uint64_t))};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        uint32_t n;

        if (in.n - at < sizeof n)
            return false;
        n = load_be32(in.p + at);
        at += sizeof n;
        if (n != UINT32_MAX && n > in.n - at)
            return false;
        *fields[i] = n == UINT32_MAX ? BYTES_NULL : bytes_of(in.p + at, n);
        at += fields[i]->n;
    }
    return r->topic.n > 0 && r->topic.p[--r->topic.n] == 0;
}

static int open_state(struct store *s, struct state **out, struct err *e)
{
    static const char *const names[] = {"part"};
    struct state_spec spec = {
        .id = CORRECTIONS, .table = -1, .windowed = true, .key_names = names, .n_key = 1};

    return s->states->ops->open(s->states, &spec, out, e);
}

// Sets *out to the queue, or leaves it NULL if there is none.
static int open_existing(struct store *s, struct state **out, struct err *e)
{
    int64_t appends = 0;
    int rc = s->ops->number_get(s, NUMBER(CORRECTIONS), &appends, e);

    return rc <= 0 ? rc : open_state(s, out, e);
}

static int drop_numbers(struct store *s, struct err *e)
{
    int rc = s->ops->number_drop(s, NUMBER(CORRECTIONS), e);

    return rc == 0 ? s->ops->number_drop(s, NUMBER(CORRECTIONS_COMMIT), e) : rc;
}

// --- writing ---

static int begin_append(struct corrections_writer *w, struct err *e)
{
    int64_t appends = 0;
    int rc = w->store->ops->number_get(w->store, NUMBER(CORRECTIONS), &appends, e);

    w->first = appends << (ORDINAL_BITS + 1);
    if (rc >= 0)
        rc = w->store->ops->number_put(w->store, NUMBER(CORRECTIONS), appends + 1, e);
    if (rc == 0)
        rc = w->store->ops->number_put(w->store, NUMBER(CORRECTIONS_COMMIT), w->last_commit, e);
    return rc == 0 ? open_state(w->store, &w->state, e) : rc;
}

int corrections_add(struct corrections_writer *w, struct bytes encoded, bool deletes, struct err *e)
{
    struct value part = value_int(0);
    int rc = w->state == NULL ? begin_append(w, e) : 0;
    struct state_key k = {.window = w->first + ((int64_t)!deletes << ORDINAL_BITS) + w->n++,
                          .parts = &part,
                          .fresh = true};

    return rc == 0 ? w->store->states->ops->put(w->state, &k, NULL, encoded, e) : rc;
}

int corrections_clear(struct store *s, struct err *e)
{
    struct state *st = NULL;
    int rc = open_existing(s, &st, e);

    if (rc != 0 || st == NULL)
        return rc;
    do
        rc = s->states->ops->purge(st, INT64_MAX, INT_MAX - 1, e);
    while (rc == 1);
    return rc == 0 ? drop_numbers(s, e) : rc;
}

static int count_one(void *arg, const struct outbox_row *r)
{
    (void)r;
    ++*(int64_t *)arg;
    return 0;
}

int corrections_drop_if_stale(struct store *s, int64_t last_commit, struct err *e)
{
    int64_t known = 0, dropped = 0;
    int rc = s->ops->number_get(s, NUMBER(CORRECTIONS_COMMIT), &known, e);

    if (rc <= 0 || known == last_commit)
        return rc < 0 ? rc : 0;
    rc = s->ops->number_get(s, NUMBER(CORRECTIONS_DROPPED), &dropped, e);
    if (rc >= 0)
        rc = corrections_each(s, count_one, &dropped, e);
    if (rc == 0 && dropped > 0)
        rc = s->ops->number_put(s, NUMBER(CORRECTIONS_DROPPED), dropped, e);
    return rc == 0 ? corrections_clear(s, e) : rc;
}

// --- reading ---

struct reading {
    int (*each)(void *arg, const struct outbox_row *r);
    void *arg;
    int64_t last; // the position of the last correction that was read, or -1
    struct err *err;
};

static int read_one(void *arg, const struct state_key *k, struct bytes blob)
{
    struct reading *x = arg;
    struct outbox_row row;

    if (!correction_decode(blob, &row))
        return err_set(x->err, LEAT_ECORRUPT, "a queued correction of an output cannot be read");
    x->last = k->window;
    return x->each(x->arg, &row);
}

int corrections_each(struct store *s, int (*each)(void *arg, const struct outbox_row *r), void *arg,
                     struct err *e)
{
    struct reading x = {each, arg, -1, e};
    struct state *st = NULL;
    int rc = open_existing(s, &st, e);

    return rc != 0 || st == NULL ? rc : s->states->ops->scan(st, 0, INT64_MAX, read_one, &x, e);
}

int corrections_open(struct run *r, struct err *e)
{
    int rc = open_existing(r->store, &r->corrections, e);

    r->has_corrections = r->corrections != NULL;
    return rc;
}

static void add_record(struct run *r, const struct outbox_row *row)
{
    int dest = routed_topics_dest(&r->out, (const char *)row->topic.p);
    size_t size = row->key.n + row->value.n + row->headers.n;

    if (dest >= 0 && (int64_t)size > r->out.dests[dest].row_bytes_max) {
        char key[256];

        // The row would block the outbox.
        key_text_format(row->key, key, sizeof key);
        warn_job(CODE("outputs-stale"), plan_instance(r->plan),
                 "key %s of topic %s keeps its old value, because the new one has %zu bytes: raise "
                 "the topic's max.message.bytes, and write the row again",
                 key, r->out.dests[dest].topic, size);
    } else {
        outputs_add_again(&r->out, row);
    }
}

// Returns 1 when the step is full.
static int publish_one(void *arg, const struct outbox_row *row)
{
    struct run *r = arg;

    if (topic_is_sink(row->topic))
        delivery_buffer_add_row(r->deliveries, row);
    else
        add_record(r, row);
    return (int64_t)r->out.bytes.n >= min_i64(r->plan->commit.bytes, STEP_BYTES_MAX) ||
           delivery_buffer_is_full(r->deliveries);
}

int corrections_publish(struct run *r, struct err *e)
{
    struct reading x = {publish_one, r, -1, e};

    if (r->replays_corrections)
        r->views_full = true;
    if (!r->has_corrections)
        return 0;
    const struct states_ops *ops = r->store->states->ops;
    int rc = ops->scan(r->corrections, 0, INT64_MAX, read_one, &x, e);
    if (rc < 0)
        return rc;
    if (x.last < 0) {
        r->has_corrections = false;
        return drop_numbers(r->store, e);
    }
    r->views_full = true; // the changes of views are later outputs
    rc = ops->purge(r->corrections, x.last + 1, INT_MAX - 1, e);
    if (rc >= 0 && (rc = failpoint("corrections_taken")) != 0)
        return err_set(e, rc, "failpoint corrections_taken");
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
//
// Blanks dead letters by the rules for skipped records (record_rules.c). Letters outlive their
// rows, and a rebuild changes the rows' ids, so the topic is read and matched by input positions.
// A letter stays for as long as its record is parked with the original contents.
#include "runtime/jobs/erasure/record_sweep.h"

#include <stdlib.h>

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/broker/broker.h"
#include "runtime/broker/storage/redactions.h"
#include "runtime/engine/dlq/dead_letter.h"

#define ERRORS LETTER_ERRORS
#define KEPT_HEADERS                                                                               \
    "[\"" ERRORS "topic\",\"" ERRORS "partition\",\"" ERRORS "offset\",\"" ERRORS                  \
    "connector.name\",\"" ERRORS "task.id\",\"" ERRORS "stage\",\"" ERRORS                         \
    "exception.class.name\",\"leat.parked.id\",\"" LETTER_SOURCE "topic\",\"" LETTER_SOURCE        \
    "partition\",\"" LETTER_SOURCE "offset\"]"

enum { ORDER_OFFSETS_MAX = 4096 };

struct letters {
    struct sweep *sweep;
    struct broker *broker;
    struct hashmap parked; // the positions of the records whose letters stay
    struct err *e;
    struct redaction_order order;
    int64_t offsets[ORDER_OFFSETS_MAX];
};

// One record may have failed at several sinks.
static struct bytes position_of(struct sweep *s, const struct parked_row *r)
{
    struct bytes sink = bytes_starts(r->entry, BYTES_LIT(SINK_PREFIX)) ? r->entry : BYTES_LIT("");

    return bytes_str(arena_printf(&s->arena, "%.*s:%d@%lld %.*s", BYTES_FMT(r->topic), r->partition,
                                  (long long)r->offset, BYTES_FMT(sink)));
}

static int add_parked(void *letters, struct db_stmt *row)
{
    struct letters *l = letters;
    struct sweep *s = l->sweep;
    struct row_edit x = {.db = s->reader, .row = row};
    struct parked_row r = parked_read(row);
    struct batch_record record = {.headers = r.headers, .n_headers = r.n_headers};

    arena_reset(&s->arena);
    int rc = s->purge->is_preview ? rule_for_parked(s, &x, l->e) : 0;
    if (x.changed == 0 && bytes_is_null(sweep_header(s, &record, REDACTED_HEADER)))
        hashmap_put(&l->parked, position_of(s, &r), l);
    return rc;
}

// Returns the letter's topic, partition or offset, under whichever prefix it has.
static struct bytes position_header(struct sweep *s, const struct batch_record *r, const char *name)
{
    struct bytes text = sweep_header(s, r, arena_printf(&s->arena, ERRORS "%s", name));

    return text.n > 0 ? text
                      : sweep_header(s, r, arena_printf(&s->arena, LETTER_SOURCE "%s", name));
}

static int64_t header_number(struct sweep *s, const struct batch_record *r, const char *name)
{
    struct bytes text = position_header(s, r, name);

    return text.n > 0 ? strtoll((const char *)text.p, NULL, 10) : -1;
}

// Returns how many parts of the letter pass the test.
static int count_parts(struct sweep *s, const struct batch_record *r,
                       bool (*test)(struct sweep *, struct bytes))
{
    struct header *h = NULL;
    int n = test(s, r->key) + test(s, r->value);

    if (batch_record_headers(r, &s->arena, &h, NULL) != 0)
        return n + test(s, r->headers);
    for (int32_t i = 0; i < r->n_headers; i++)
        n += test(s, h[i].name) + test(s, h[i].value);
    return n;
}

enum verdict { STAYS, IS_BLANKED, IS_OF_OTHER_SHARD };

// Returns the verdict on one of the job's letters, or an error.
static int classify_letter(struct letters *l, const struct batch_record *r, struct err *e)
{
    static const char reads[] =
        "SELECT max(partition = ?2) FROM _leat_offsets WHERE topic = ?1 AND ?3 >= 0 GROUP BY topic";
    struct sweep *s = l->sweep;
    struct parked_row row = {.entry = sweep_header(s, r, ERRORS "stage"),
                             .topic = position_header(s, r, "topic"),
                             .partition = (int32_t)header_number(s, r, "partition"),
                             .offset = header_number(s, r, "offset"),
                             .record_key = r->key,
                             .value = r->value};
    struct row_cause cause;
    int64_t is_ours = 1;
    int rc = 1;

    if (s->plan->shard.count > 1) // the letter of a timer or a window does not name its shard
        rc = db_query_number(s->reader, reads,
                             DB_ARGS(db_text(row.topic), db_int(row.partition), db_int(row.offset)),
                             &is_ours, e);
    if (rc < 0 || !is_ours)
        return rc < 0 ? rc : rc == 0 && s->purge->job->shard == 0 ? STAYS : IS_OF_OTHER_SHARD;
    if (row.topic.n == 0 || hashmap_get(&l->parked, position_of(s, &row)) != NULL)
        return STAYS;
    if (s->commands == NULL || count_parts(s, r, sweep_has_value) > 0)
        return IS_BLANKED;
    if (bytes_eq_str(row.topic, s->commands->commands_topic))
        return sweep_covers_command(s, &row) ? IS_BLANKED : STAYS;
    rc = sweep_find_cause(s, &row, &cause, e);
    return rc != 0 ? rc : cause.is_covered ? IS_BLANKED : STAYS;
}

static int submit(struct letters *l, struct err *e)
{
    int rc = 0;

    if (l->order.n_offsets > 0 && !l->sweep->purge->is_preview) {
        purge_assert_may_change(l->sweep->purge);
        rc = purge_confirm(l->sweep->purge, e);
        if (rc == 0)
            rc = broker_redact(l->broker, &l->order, e);
        (void)failpoint("purge_letters_blanked");
    }
    l->order.n_offsets = 0;
    return rc;
}

static int sweep_letter(struct letters *l, const struct batch_record *r, struct err *e)
{
    struct sweep *s = l->sweep;
    struct purge_note note = {PURGE_REMOVED, "dead_letters", l->order.topic, 1, NULL, NULL};
    // A letter that is blank already has no message.
    bool is_own = bytes_eq_str(sweep_header(s, r, ERRORS "connector.name"), s->plan->job) &&
                  !bytes_is_null(sweep_header(s, r, ERRORS "exception.message"));
    int rc = is_own ? classify_letter(l, r, e) : STAYS;

    note.item = arena_printf(&s->arena, "%d@%lld", l->order.partition, (long long)r->offset);
    if (rc == IS_BLANKED) {
        purge_note(s->purge, &note);
        l->offsets[l->order.n_offsets++] = r->offset;
        return l->order.n_offsets == ORDER_OFFSETS_MAX ? submit(l, e) : 0;
    }
    if (rc != STAYS)
        return rc < 0 ? rc : 0;
    s->is_ambiguous = false;
    int n_found = count_parts(s, r, sweep_find);
    if (n_found == 0)
        sweep_note_ambiguous(s, l->order.topic);
    note.outcome = PURGE_KEPT;
    note.advice =
        "These letters may have the data. Retry or skip their records with `leat dlq`, "
        "and purge the job that wrote them. Others stay until the topic's retention ends.";
    if (s->reports && (n_found > 0 || (is_own && s->commands == NULL)))
        purge_note(s->purge, &note);
    return 0;
}

static int sweep_partition(struct letters *l, struct err *e)
{
    struct slot *slot = NULL;
    struct batch_record r;
    struct scan scan;
    int rc = broker_partition(l->broker, bytes_str(l->order.topic), l->order.partition, &slot, e);

    if (rc != 0)
        return rc;
    // The end is fixed first, so that the row of each letter before it is committed.
    scan_init(&scan);
    scan_begin(&scan, broker_slot_partition(slot), 0, INT64_MAX);
    rc = db_each(l->sweep->reader, "SELECT * FROM _leat_parked WHERE state <> 'skipped'", NULL,
                 add_parked, l, e);
    while (rc == 0 && (rc = scan_next(&scan, &r, e)) == 1) {
        arena_reset(&l->sweep->arena);
        rc = sweep_letter(l, &r, e);
        if (rc == 0)
            rc = purge_progress(l->sweep->purge, r.offset, scan.to, e);
    }
    int64_t start = partition_start(broker_slot_partition(slot)); // a segment may begin before it
    if (rc == 0 && start > 0 && !l->sweep->purge->is_preview)
        rc = broker_redact_before(l->broker, l->order.topic, l->order.partition, start, e);
    scan_deinit(&scan);
    broker_slot_release(slot);
    return rc == 0 ? submit(l, e) : rc;
}

int sweep_dead_letters(struct sweep *s, struct err *e)
{
    struct letters l = {.sweep = s,
                        .e = e,
                        .broker = s->purge->host->home->broker,
                        .order = {.topic = s->plan->errors.dead,
                                  .how = {true, BYTES_LIT("[]"), BYTES_LIT(KEPT_HEADERS)},
                                  .offsets = l.offsets}};
    struct broker_topic topic;

    if (l.order.topic == NULL)
        return 0;
    if (l.broker == NULL) {
        purge_note(s->purge,
                   &(struct purge_note){PURGE_UNREACHED, "dead_letters", l.order.topic, -1, NULL,
                                        "leat cannot change records on an external cluster. "
                                        "Delete them there."});
        return 0;
    }
    int rc = broker_topic_info(l.broker, bytes_str(l.order.topic), &topic, e);
    hashmap_init(&l.parked, 0);
    for (; rc == 0 && l.order.partition < topic.n_partitions; l.order.partition++)
        rc = sweep_partition(&l, e);
    hashmap_deinit(&l.parked);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

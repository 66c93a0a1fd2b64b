// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/reused_ids.h"

#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/diagnostic.h"
#include "runtime/connect/postgres/outbox.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/sinks/plan_sinks.h"

enum { FIRST_SLOTS = 4, SLOT_BYTES = 16, RANGE_BYTES = 2 * SLOT_BYTES, RANGES_MAX = 32 };

#define RANGES_TAG "ranges----------" // fills a slot
#define DISCARDS "A receiver discards a row that has the id, key and body of an earlier one"

struct reused_ids {
    const char *job;
    struct buf *notes;    // the table's notes
    uint32_t sequence;    // the oid of the sequence that feeds the column, or 0
    bool is_snapshot_new; // a snapshot has no row that was read before
    bool has_warned;
};

// Finds the column's sequence, and warns if a table that keeps its rows allows an id twice.
static int check_column(struct pg_session *v, const struct pg_table *t, const char *id,
                        struct err *e)
{
    const char *c[3];
    const char *sql = arena_printf(
        &v->scratch,
        "select typoutput = 'uuid_out'::regproc, exists (select from pg_index"
        " where indrelid = attrelid and indkey[0] = attnum and indisunique and indisvalid"
        " and indnkeyatts = 1 and indpred is null), (select min(seqrelid) from pg_sequence"
        " where typcategory = 'N' and seqincrement > 0 and seqmin >= 0 and not seqcycle and"
        " (attidentity <> '' and seqrelid = pg_get_serial_sequence(%s, attname)::regclass or"
        " pg_get_expr(adbin, adrelid) = format('nextval(%%L::regclass)', seqrelid::regclass)))"
        " from pg_attribute join pg_type y on y.oid = atttypid"
        " left join pg_attrdef on adrelid = attrelid and adnum = attnum"
        " where attrelid = %u and attname = (parse_ident(%s))[1]",
        pg_conn_literal(&v->scratch, t->name), t->oid, pg_conn_literal(&v->scratch, id));
    int rc = pg_conn_row(v->conn, sql, &v->scratch, c, ARRAY_LEN(c), e);
    bool is_kept = t->plan->outbox.after == OUTBOX_KEEP || t->plan->outbox.after == OUTBOX_MARK;

    if (rc != 1 || *c[0] == 't') {
        return rc < 0 ? rc : 0;
    }
    t->ids->sequence = (uint32_t)strtoul(c[2], NULL, 10);
    if (is_kept && *c[1] != 't') {
        warn_job(
            CODE("delivery-id-unsafe"), t->ids->job,
            "PostgreSQL: column %s of %s identifies deliveries, but has no unique index. " DISCARDS
            ": create unique index on %s (%s), or set columns = { id = false }",
            id, t->name, t->name, id);
    }
    return 0;
}

int reused_ids_begin(struct pg_session *v, struct pg_session_table *t, bool same_history,
                     struct err *e)
{
    if (t->table.kind->keyed || t->table.stream.identified_from == 0 ||
        !plan_has_sinks(v->receiver->plan) ||
        bytes_is_null(plan_postgres_column(&t->table.plan->postgres, "id"))) {
        return 0;
    }
    bool is_recreated = strtoul(buf_cstr(&t->notes[TABLE_MEMBERSHIP]), NULL, 10) != t->table.oid;
    const char *id = pg_outbox_column(&t->table, "id", &v->scratch);
    struct buf *sample = &t->notes[TABLE_ID_SAMPLE];

    t->table.ids = arena_alloc(&v->arena, sizeof *t->table.ids);
    *t->table.ids = (struct reused_ids){
        .job = v->receiver->plan->job,
        .notes = t->notes,
        .is_snapshot_new = is_recreated || (same_history && pg_outbox_is_cleaned(&t->table))};
    int rc = id != NULL ? check_column(v, &t->table, id, e) : 0;
    bool has_ranges = strncmp(buf_cstr(sample), RANGES_TAG, SLOT_BYTES) == 0;

    if (rc == 0 && has_ranges != (t->table.ids->sequence != 0)) {
        pg_session_set_note(sample, has_ranges ? "" : RANGES_TAG);
    }
    return rc == 0 ? reused_ids_check_sequence(v, &t->table, e) : rc;
}

int reused_ids_check_sequence(struct pg_session *v, const struct pg_table *t, struct err *e)
{
    struct reused_ids *ids = t->ids;
    const char *name;

    if (ids == NULL || ids->sequence == 0 || ids->has_warned) {
        return 0;
    }
    struct buf *ranges = &ids->notes[TABLE_ID_SAMPLE];
    long long highest = strtoll(buf_cstr(ranges) + ranges->n - SLOT_BYTES, NULL, 16);
    const char *sql = arena_printf(
        &v->scratch,
        "select id::regclass from (select %u::oid) s (id) where case when"
        " has_sequence_privilege(id, 'select, usage') then pg_sequence_last_value(id) < %lld end",
        ids->sequence, highest);
    int rc = pg_conn_row(v->conn, sql, &v->scratch, &name, 1, e);

    if (rc == 1) {
        ids->has_warned = true;
        warn_job(CODE("delivery-id-reused"), ids->job,
                 "PostgreSQL: deliveries may be lost: sequence %s is below the id %lld, which %s "
                 "has had. " DISCARDS ": set the sequence above that id with setval()",
                 name, highest, t->name);
    }
    return rc < 0 && rc != LEAT_ESQL ? rc : 0; // a locked sequence is checked the next time
}

static void format_slot(char out[SLOT_BYTES + 1], uint64_t value)
{
    (void)snprintf(out, SLOT_BYTES + 1, "%016llx", (unsigned long long)value);
}

static void remove_two_slots(struct buf *ranges, size_t at)
{
    ranges->n -= RANGE_BYTES;
    memmove(ranges->p + at, ranges->p + at + RANGE_BYTES, ranges->n - at);
}

// Adds an id to the ranges. Returns true if they had it already. Slots compare like their numbers.
static bool add_to_ranges(struct buf *ranges, uint64_t id)
{
    char slot[SLOT_BYTES + 1];
    size_t at = ranges->n;

    format_slot(slot, id);
    while (at > RANGE_BYTES && memcmp(ranges->p + at - SLOT_BYTES, slot, SLOT_BYTES) >= 0) {
        at -= RANGE_BYTES;
        if (memcmp(ranges->p + at, slot, SLOT_BYTES) <= 0) {
            return true;
        }
    }
    size_t n_above = ranges->n - at;

    buf_append_str(ranges, RANGES_TAG RANGES_TAG); // makes room
    memmove(ranges->p + at + RANGE_BYTES, ranges->p + at, n_above);
    memcpy(ranges->p + at, slot, SLOT_BYTES);
    memcpy(ranges->p + at + SLOT_BYTES, slot, SLOT_BYTES);
    format_slot(slot, id + 1);
    if (n_above > 0 && memcmp(ranges->p + at + RANGE_BYTES, slot, SLOT_BYTES) == 0) {
        remove_two_slots(ranges, at + SLOT_BYTES);
    }
    format_slot(slot, id - 1);
    if (memcmp(ranges->p + at - SLOT_BYTES, slot, SLOT_BYTES) == 0) {
        remove_two_slots(ranges, at - SLOT_BYTES);
    }
    if (ranges->n / RANGE_BYTES > RANGES_MAX) {
        remove_two_slots(ranges, SLOT_BYTES + RANGE_BYTES);
    }
    return false;
}

static bool is_sampled(const struct buf *sample, const char *hash)
{
    for (size_t at = 0; at + SLOT_BYTES <= sample->n; at += SLOT_BYTES) {
        if (memcmp(sample->p + at, hash, SLOT_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

static void add_to_sample(struct buf *sample, int64_t offset, const char *hash)
{
    size_t slot = sample->n / SLOT_BYTES;

    if (slot >= FIRST_SLOTS) {
        slot = FIRST_SLOTS + (size_t)__builtin_ctzll((uint64_t)offset);
    }
    while (sample->n < (slot + 1) * SLOT_BYTES) {
        buf_append_byte(sample, '-');
    }
    memcpy(sample->p + (slot * SLOT_BYTES), hash, SLOT_BYTES);
}

// Remembers an id. Returns true if it is known to have been read before.
static bool remember(const struct pg_table *t, struct bytes id)
{
    struct buf *sample = &t->ids->notes[TABLE_ID_SAMPLE];
    char hash[SLOT_BYTES + 1];

    if (t->ids->sequence != 0) {
        long long number = strtoll((const char *)arena_copy(t->arena, id).p, NULL, 10);

        return number >= 0 && add_to_ranges(sample, (uint64_t)number);
    }
    format_slot(hash, bytes_hash(id, 0));
    bool is_known = is_sampled(sample, hash);

    add_to_sample(sample, t->stream.end, hash);
    return is_known;
}

void reused_ids_check(const struct pg_table *t, const struct row_record *r)
{
    struct reused_ids *ids = t->ids;

    if (ids == NULL || r->n_headers == 0 || !bytes_eq_str(r->headers[0].name, "id") ||
        r->headers[0].value.n == 0) {
        return;
    }
    struct bytes id = r->headers[0].value;
    bool may_be_reread = ids->notes[TABLE_READ].n == 0 && !ids->is_snapshot_new;

    if (remember(t, id) && !may_be_reread && !ids->has_warned) {
        ids->has_warned = true;
        warn_job(CODE("delivery-id-reused"), ids->job,
                 "PostgreSQL: deliveries may be lost: %s reuses the id %.*s. " DISCARDS
                 ". If a sequence was restarted, set it above all earlier ids with setval()",
                 t->name, BYTES_FMT(id));
    }
}

void reused_ids_warn_of_offsets(const struct pg_session *v, const struct pg_table *t)
{
    bool has_ids = t->kind->keyed || !bytes_is_null(plan_postgres_column(&t->plan->postgres, "id"));

    if (plan_has_sinks(v->receiver->plan) && (!has_ids || t->stream.identified_from == 0)) {
        warn_job(CODE("delivery-id-reused"), v->receiver->plan->job,
                 "PostgreSQL: deliveries of %s are identified by offsets, and after this restore "
                 "those offsets are reused. A receiver may discard new events as repeats: compare "
                 "it with the source",
                 t->name);
    }
}

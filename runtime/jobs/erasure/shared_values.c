// SPDX-License-Identifier: Apache-2.0
//
// Finds the erased values that other people have too, such as a date of birth or an address: those
// in the `personal` fields of events that no erasure covers. That takes a pass over the events, so
// it is done lazily, at a round's first match, unless sweep_events needs it anyway. The pass also
// marks the range of the events that may have copies. Only that range is read again to report
// them, since any later event may show that a value is shared.
#include "runtime/jobs/erasure/record_sweep.h"

#include "runtime/base/failpoint.h"
#include "runtime/broker/broker.h"
#include "runtime/jobs/erasure/event_findings.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_get.h"

enum { IDS_MAX = 1 << 17 };

struct pass {
    struct sweep *sweep;
    bool reports;          // whether the shared values are known
    struct hashmap erased; // the versions of the latest erasures, by "ENTITY ID" and by " ID"
    struct arena versions, arena;
};

static struct bytes name_of(struct pass *p, struct bytes entity, struct bytes id)
{
    return bytes_str(arena_printf(&p->arena, "%.*s %.*s", BYTES_FMT(entity), BYTES_FMT(id)));
}

static int add_erased(void *arg, struct db_stmt *row)
{
    struct pass *p = arg;
    int64_t *version = arena_alloc(&p->versions, sizeof *version);

    *version = db_column_int(row, 2);
    hashmap_put(&p->erased, name_of(p, db_column_text(row, 0), db_column_text(row, 1)), version);
    hashmap_put(&p->erased, name_of(p, BYTES_LIT(""), db_column_text(row, 1)), version);
    arena_reset(&p->arena);
    return 0;
}

// Returns the last version that an erasure covers, or 0. An empty `entity` stands for any.
static int64_t erased_through(struct pass *p, struct bytes entity, struct bytes id)
{
    const int64_t *version = hashmap_get(&p->erased, name_of(p, entity, id));

    for (const struct erasure_link *l = hashmap_get(&p->sweep->erasures, id); l; l = l->next)
        if (entity.n == 0 || bytes_eq(l->erasure->entity, entity))
            return l->erasure->version;
    return version != NULL ? *version : 0;
}

// Tests whether the data names an erased entity of another kind, as an order names its customer.
// The recursion is as deep as value_decode allows.
static bool refers_to_erased(struct pass *p, struct bytes entity, struct value data)
{
    struct value_iter it;
    struct value item;
    struct bytes name;

    if (data.type == VALUE_INT)
        data = value_text(bytes_str(arena_printf(&p->arena, "%lld", (long long)data.i)));
    if (data.type == VALUE_TEXT)
        return erased_through(p, BYTES_LIT(""), data.s) > 0 &&
               erased_through(p, entity, data.s) == 0;
    if (!value_is_object(&data) && !value_is_array(&data))
        return false;
    for (value_iter_init(&it, &data, &p->arena); value_iter_next(&it, &name, &item, NULL) == 1;)
        if (refers_to_erased(p, entity, item))
            return true;
    return false;
}

static void note_event(struct pass *p, int64_t offset, struct bytes entity, struct bytes json)
{
    struct sweep *s = p->sweep;
    struct purge_note note = {PURGE_OUTSIDE,
                              "possible_copy",
                              s->commands->events_topic,
                              1,
                              arena_printf(&p->arena, "offset %lld", (long long)offset),
                              POSSIBLE_COPY_ADVICE};

    if (erased_values_find(s->values, json)) {
        note.outcome = PURGE_KEPT;
        note.kind = "event";
        note.name = arena_printf(&p->arena, "%.*s", BYTES_FMT(entity));
        note.advice = "These events have an erased value that no erasure covers. Erase their "
                      "entities too, with that field in `personal`, and purge again.";
        if (!s->reports || event_findings_has(s->findings, offset))
            return;
    }
    purge_note(s->purge, &note);
}

static int read_event(struct pass *p, const struct batch_record *r, struct err *e)
{
    struct sweep *s = p->sweep;
    struct arena *a = &p->arena;
    struct bytes json = r->value;
    struct value v;
    int rc = 0;

    if (!erased_values_match_tied(s->values, json) ||
        value_decode(FORMAT_JSON, json, a, &v, NULL) != 0)
        return 0;
    struct bytes entity = json_get_bytes(&v, "entity", a), id = json_get_bytes(&v, "id", a);
    int node = plan_entity_find(s->plan, entity);
    const char *fields = node >= 0 ? plan_node_entity(&s->plan->nodes[node])->personal : NULL;
    bool is_covered = json_get_int(&v, "version", 0, a) <= erased_through(p, entity, id);
    bool is_tied = !is_covered && (refers_to_erased(p, entity, json_get(&v, "id", a)) ||
                                   refers_to_erased(p, entity, json_get(&v, "data", a)));

    // Leaves out what is someone else's, and what this purge redacts.
    if (fields != NULL && !is_tied)
        rc = redact_json(erasure_redaction(&(struct erasure){.fields = bytes_str(fields)}, a).paths,
                         &json, a, is_covered || p->reports ? NULL : erased_values_share, s->values,
                         e);
    for (const struct erasure_link *l = hashmap_get(&s->erasures, id); l && rc >= 0; l = l->next)
        if (is_covered && bytes_eq(l->erasure->entity, entity))
            rc = redact_json(erasure_redaction(l->erasure, a).paths, &json, a, NULL, NULL, e);
    if (rc < 0 || (!is_tied && erased_values_grade(s->values, json) != MATCH_DISTINCT))
        return rc;
    if (p->reports) {
        note_event(p, r->offset, entity, json);
    } else {
        s->copies_from = s->copies_to > 0 ? s->copies_from : r->offset;
        s->copies_to = r->offset + 1;
    }
    return 0;
}

static int read_events(struct sweep *s, bool reports, struct err *e)
{
    static const char erased[] =
        "SELECT entity, entity_id, version FROM (SELECT * FROM _leat_erasures"
        " WHERE sequence <= ?1 OR purged_at ORDER BY sequence DESC LIMIT ?2) ORDER BY sequence";
    struct broker *broker = s->purge->host->home->broker;
    struct pass p = {.sweep = s, .reports = reports};
    struct slot *slot = NULL;
    struct batch_record r;
    struct scan scan;

    if (s->commands == NULL || broker == NULL || fail_switch("purge_shares_nothing"))
        return 0;
    int rc = broker_partition(broker, bytes_str(s->commands->events_topic), 0, &slot, e);
    if (rc != 0)
        return rc;
    rc = db_query_exists(s->reader, "SELECT 1 FROM pragma_table_info('_leat_erasures')", NULL, e);
    if (rc == 1)
        rc = db_each(s->reader, erased, DB_ARGS(db_int(s->purge->through), db_int(IDS_MAX)),
                     add_erased, &p, e);
    scan_init(&scan);
    if (!reports)
        s->copies_from = s->copies_to = 0;
    scan_begin(&scan, broker_slot_partition(slot), s->copies_from,
               reports ? s->copies_to : INT64_MAX);
    while (rc >= 0 && (rc = scan_next(&scan, &r, e)) == 1) {
        arena_reset(&p.arena);
        rc = read_event(&p, &r, e);
        if (rc >= 0)
            rc = purge_progress(s->purge, r.offset, scan.to, e);
    }
    scan_deinit(&scan);
    broker_slot_release(slot);
    hashmap_deinit(&p.erased);
    arena_deinit(&p.versions);
    arena_deinit(&p.arena);
    // A damaged segment must not stall the purge. Values that were not seen stay distinct.
    return rc == LEAT_ECORRUPT ? 0 : rc;
}

// A job with one kind of entity is spared the pass, unless a value stays or has stayed before.
// With several kinds, an order may have its customer's address long after its result has expired.
int sweep_events(struct sweep *s, struct err *e)
{
    int kinds = 0, rc = 0;

    for (int i = 0; i < s->plan->n_nodes; i++)
        kinds += plan_node_entity(&s->plan->nodes[i]) != NULL;
    if (s->shared_size == 0 && !s->purge->is_check && erased_values_size(s->values) > 0 &&
        (kinds > 1 || erased_values_has_loaded(s->values)))
        rc = read_events(s, false, e);
    return rc == 0 && s->copies_to > 0 ? read_events(s, true, e) : rc;
}

static enum match grade(struct sweep *s, struct bytes data)
{
    enum match m = erased_values_grade(s->values, data);

    if (m != MATCH_DISTINCT || s->shared_size > 0 || s->purge->is_check)
        return m;
    if (s->is_writing || s->failure.code != 0 ||
        (s->failure.code = read_events(s, false, &s->failure)) != 0)
        return MATCH_AMBIGUOUS;
    s->shared_size = erased_values_size(s->values);
    return erased_values_grade(s->values, data);
}

bool sweep_has_value(struct sweep *s, struct bytes data)
{
    return grade(s, data) == MATCH_DISTINCT;
}

bool sweep_find(struct sweep *s, struct bytes data)
{
    enum match m = grade(s, data);

    s->is_ambiguous |= m == MATCH_AMBIGUOUS;
    return m == MATCH_DISTINCT && erased_values_find(s->values, data);
}

void sweep_note_ambiguous(struct sweep *s, const char *place)
{
    if (s->is_ambiguous)
        purge_note(s->purge,
                   &(struct purge_note){PURGE_OUTSIDE, "equal_values", "", 1, place,
                                        "These have an erased value that others can have too, such "
                                        "as a name. Nothing ties them to an erased entity."});
}

// SPDX-License-Identifier: Apache-2.0
//
// What a purge removes from the rows of system tables. A row is tied to an erasure if a covered
// event has caused it, or if it is a command for the entity from before the erasure.
//
//   row                        is changed if it           and then
//   result with events         is tied                    is redacted, and loses its fingerprint
//   other result               is tied or has a value     loses its detail and its fingerprint
//   skipped record             is tied or has a value *   is cleared
//   parked command             is tied                    is skipped and cleared
//   parked event               is tied                    is redacted, and stays parked
//   failed delivery            is tied and has a value    is skipped and cleared: see may_skip
//   action in the journal      is tied or has a value *   loses what a replay does not need
//   repair of a mirror         exists                     loses its result, which quotes keys
//   other operator action      has a value                loses its reason
//
// * In a job without entities, always.
//
// These failed deliveries stay: those of the erasing command, updates of a row that no DELETE
// follows, and one that blocks more erased data.
//
// In a row that is not tied, only a distinct value counts (enum match).
#include "runtime/jobs/erasure/record_sweep.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/base64.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hex.h"
#include "runtime/broker/broker.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/jobs/dlq/parked_id.h"
#include "runtime/plan/entities/command_caller.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/record/json_get.h"

enum { READ_ON_RECORDS = 1000 }; // a longer gap between two causes is not read

// --- cells ---

static int column(const struct row_edit *x, const char *name)
{
    int i = 0;

    while (strcmp(db_column_name(x->row, i), name) != 0)
        i++;
    ASSERT(i < EDIT_COLUMNS_MAX);
    return i;
}

static struct bytes cell(const struct row_edit *x, const char *name)
{
    return db_column_blob(x->row, column(x, name));
}

// Replaces a cell, unless it is empty or null.
static void replace(struct row_edit *x, const char *name, struct bytes value)
{
    if (cell(x, name).n == 0 || bytes_eq(cell(x, name), value))
        return;
    x->cells[column(x, name)] = value;
    x->changed |= UINT32_C(1) << column(x, name);
}

// For a row that is tied.
static bool has_any_value(struct sweep *s, struct bytes data)
{
    return erased_values_match_tied(s->values, data);
}

static struct value decode(struct sweep *s, struct bytes json)
{
    struct value v;

    return json.n > 0 && value_decode(FORMAT_JSON, json, &s->arena, &v, NULL) == 0 ? v
                                                                                   : VALUE_OF_NULL;
}

struct bytes sweep_header(struct sweep *s, const struct batch_record *r, const char *name)
{
    struct header *h = NULL;

    if (r->n_headers == 0 || batch_record_headers(r, &s->arena, &h, NULL) != 0)
        return BYTES_NULL;
    for (int32_t i = 0; i < r->n_headers; i++)
        if (bytes_eq_str(h[i].name, name))
            return arena_copy(&s->arena, h[i].value);
    return BYTES_NULL;
}

struct bytes sweep_subject_key(struct sweep *s, struct bytes subject)
{
    struct buf key = BUF_EMPTY;
    size_t at = subject.n;

    while (at > 0 && hex_digit(subject.p[at - 1]) >= 0)
        at--;
    for (; at + 1 < subject.n; at += 2)
        buf_append_byte(&key,
                        (uint8_t)(hex_digit(subject.p[at]) * 16 + hex_digit(subject.p[at + 1])));
    return arena_move(&s->arena, &key);
}

struct bytes sweep_delivery_record(struct sweep *s, struct bytes options)
{
    size_t at = delivery_request_options(&(struct delivery){.options = options}).n + 1;
    struct bytes record;

    if (at < options.n && base64_read(bytes_of(options.p + at, options.n - at), &s->arena, &record))
        return record;
    return BYTES_NULL;
}

const char *sweep_parked_id(struct sweep *s, int64_t number)
{
    int shard = s->plan->shard.count > 1 ? s->purge->job->shard : PARKED_NO_SHARD;

    return arena_strdup(&s->arena, parked_id_format(parked_id_of(shard, number)).text);
}

// --- ties ---

// Returns -1 for an imported event, which precedes every erasure.
static int64_t sequence_of(struct sweep *s, const struct batch_record *r)
{
    struct header h = {BYTES_LIT(EVENT_HEADER_SEQUENCE), sweep_header(s, r, EVENT_HEADER_SEQUENCE)};

    return event_sequence(s->plan, &(struct event){.headers = &h, .n_headers = 1});
}

// Returns 1 and the record at the position, or 0 if it is not found in the embedded broker.
static int read_input(struct sweep *s, const struct parked_row *at, struct batch_record *out,
                      struct err *e)
{
    struct broker *broker = s->purge->host->home->broker;
    struct slot *slot = NULL;

    if (broker == NULL || at->offset < 0 || at->topic.n == 0)
        return 0;
    int rc = broker_partition(broker, at->topic, at->partition, &slot, e);
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : rc;
    if (slot != s->input_slot || at->offset < s->input.next || at->offset >= s->input.to ||
        at->offset > s->input.next + READ_ON_RECORDS)
        scan_begin(&s->input, broker_slot_partition(slot), at->offset, INT64_MAX);
    if (s->input_slot != NULL)
        broker_slot_release(s->input_slot);
    s->input_slot = slot;
    s->input.next = at->offset;
    rc = scan_next(&s->input, out, e);
    if (!s->has_gaps || !bytes_eq_str(at->topic, s->commands->events_topic) ||
        bytes_eq_str(at->entry, EVENTS_ENTRY))
        return rc == 1 ? out->offset == at->offset : rc;
    // What the job has made of an event has its sequence number in place of the offset.
    for (int n = 0; rc == 1 && n < READ_ON_RECORDS && sequence_of(s, out) < at->offset; n++)
        rc = scan_next(&s->input, out, e);
    return rc == 1 ? sequence_of(s, out) == at->offset : rc;
}

// Applies the round's erasures to one of the job's events.
static int redact_event(struct sweep *s, struct row_cause *c, struct err *e)
{
    struct value event = decode(s, c->record.value);
    struct bytes entity = json_get_bytes(&event, "entity", &s->arena);
    const struct erasure_link *l =
        hashmap_get(&s->erasures, json_get_bytes(&event, "id", &s->arena));
    int64_t sequence = sequence_of(s, &c->record);
    int rc = 0;

    for (; l != NULL && rc >= 0; l = l->next) {
        if (!bytes_eq(l->erasure->entity, entity) || sequence > l->erasure->sequence)
            continue;
        struct redaction how = erasure_redaction(l->erasure, &s->arena);
        c->is_covered = true;
        rc = redact_record(&how, &c->record, &s->arena, e);
    }
    return rc < 0 ? rc : 0;
}

int sweep_find_cause(struct sweep *s, const struct parked_row *at, struct row_cause *out,
                     struct err *e)
{
    struct batch_record r = {0};
    int rc = read_input(s, at, &r, e);

    *out = (struct row_cause){.record = r};
    if (rc != 1 || bytes_is_null(r.value))
        return rc < 0 ? rc : 0;
    out->record.value = arena_copy(&s->arena, r.value);
    out->record.headers = arena_copy(&s->arena, r.headers);
    out->is_covered = !bytes_is_null(sweep_header(s, &r, REDACTED_HEADER));
    if (s->commands != NULL && bytes_eq_str(at->topic, s->commands->events_topic) &&
        (rc = redact_event(s, out, e)) != 0)
        return rc;

    // A command's events are consecutive, and only the last has the header.
    struct bytes command = sweep_header(s, &r, EVENT_HEADER_OFFSET);
    for (rc = out->is_covered; rc == 1; rc = scan_next(&s->input, &r, e)) {
        if (!bytes_eq(command, sweep_header(s, &r, EVENT_HEADER_OFFSET)))
            break;
        out->is_erasing = !bytes_is_null(sweep_header(s, &r, EVENT_HEADER_ERASE));
        if (out->is_erasing || command.n == 0)
            break;
    }
    return rc < 0 ? rc : 0;
}

// Finds the id as command_read does, but also in a command that is not valid.
bool sweep_covers_command(struct sweep *s, const struct parked_row *command)
{
    struct arena *a = &s->arena;
    struct value v = decode(s, bytes_is_null(command->edited) ? command->value : command->edited);
    struct value id = json_get(&v, "id", a), params = json_get(&v, "params", a);
    const struct plan_command *declared =
        plan_command_find(s->commands, json_get_bytes(&v, "command", a));

    if (value_is_nil(&id))
        id = json_get(&params, "id", a);
    if (value_is_nil(&id))
        id = value_text(command->record_key);
    if (id.type == VALUE_INT)
        id = value_text(bytes_str(arena_printf(a, "%lld", (long long)id.i)));
    const struct erasure_link *l = id.type == VALUE_TEXT ? hashmap_get(&s->erasures, id.s) : NULL;
    for (; l != NULL; l = l->next) {
        const struct erasure *x = l->erasure;
        // The time counts too, since offsets begin again in a recreated topic.
        if ((declared == NULL || bytes_eq_str(x->entity, declared->entity)) &&
            command->parked_at <= x->at &&
            (x->command_offset < 0 || command->offset < x->command_offset))
            return true;
    }
    return false;
}

// --- results ---

int rule_for_result(struct sweep *s, struct row_edit *x, struct err *e)
{
    enum { CODE = 7, DETAIL, ENTITY_ID, VERSION, SEQUENCE, EVENTS }; // there may be millions
    const struct erasure_link *l = hashmap_get(&s->erasures, db_column_text(x->row, ENTITY_ID));
    struct bytes code = db_column_text(x->row, CODE), detail = db_column_text(x->row, DETAIL);
    struct bytes events = l != NULL ? db_column_text(x->row, EVENTS) : BYTES_NULL;
    struct value list = decode(s, events), first;
    bool is_erased = false;
    int rc = value_element(&list, 1, &s->arena, &first, e);

    for (; l != NULL && rc >= 0; l = l->next) {
        struct bytes entity = json_get_bytes(&first, "entity", &s->arena); // a refusal has none
        if (db_column_int(x->row, SEQUENCE) - (entity.n > 0) > l->erasure->sequence ||
            (entity.n > 0 && !bytes_eq(entity, l->erasure->entity)))
            continue;
        is_erased = true;
        // A restored database has values that the topic has lost.
        rc = redact_json(erasure_redaction(l->erasure, &s->arena).paths, &events, &s->arena,
                         erased_values_add, s->values, e);
        replace(x, "events", events);
    }
    if (rc < 0 || !(is_erased || sweep_has_value(s, code) || sweep_has_value(s, detail)))
        return rc < 0 ? rc : 0;
    replace(x, "fingerprint", BYTES_LIT("-1"));
    if (has_any_value(s, code))
        replace(x, "code", BYTES_LIT("erased"));
    if (has_any_value(s, detail) ||
        !command_result_is_conflict(&(struct command_result){.code = code, .detail = detail}))
        replace(x, "detail", BYTES_LIT(CLEARED_TEXT));
    return 0;
}

// --- parked records ---

// Tests whether replays and rebuilds repeat the actions on the records of this entry.
static bool is_replayed(struct bytes entry)
{
    return !bytes_starts(entry, BYTES_LIT(COMMANDS_ENTRY)) &&
           !bytes_starts(entry, BYTES_LIT(SINK_PREFIX));
}

static void clear_parked(struct sweep *s, struct row_edit *x, const struct parked_row *r)
{
    static const char *const contents[] = {"record_key", "value", "headers", "edited"};

    x->skips = r->state != PARKED_SKIPPED;
    for (size_t i = 0; i < ARRAY_LEN(contents); i++)
        replace(x, contents[i], BYTES_NULL);
    replace(x, "n_headers", BYTES_LIT("0"));
    replace(x, "message", BYTES_LIT(CLEARED_TEXT));
    if (!is_replayed(r->entry))
        replace(x, "key", BYTES_NULL);
    if (has_any_value(s, r->reason))
        replace(x, "reason", BYTES_LIT(CLEARED_TEXT));
}

// The row begins with a delivery's target, options and body.
static bool delivery_has_value(struct sweep *s, struct db_stmt *d)
{
    enum { TARGET, OPTIONS, BODY };

    for (int i = TARGET; i <= BODY; i++)
        if (has_any_value(s, db_column_blob(d, i)))
            return true;
    return has_any_value(s, sweep_delivery_record(s, db_column_blob(d, OPTIONS)));
}

// Returns 1 if skipping a failed delivery would send erased data that it blocks.
static int blocks_erased_deliveries(struct sweep *s, int64_t parked_id, struct err *e)
{
    enum { TOPIC = 3, PARTITION, OFFSET };
    static const char sql[] =
        "SELECT n.target, n.options, n.body, n.topic, n.partition, n.offset"
        " FROM _leat_deliveries d CROSS JOIN _leat_deliveries n USING (sink, key)"
        " WHERE d.parked_id = ?1 AND d.parked AND n.seq > d.seq AND NOT n.parked";
    struct db_stmt *d = NULL;
    int rc = db_query_first(s->reader, sql, DB_ARGS(db_int(parked_id)), &d, e);

    for (; rc == 1; rc = db_next(d, e)) {
        struct parked_row at = {.topic = db_column_text(d, TOPIC),
                                .partition = (int32_t)db_column_int(d, PARTITION),
                                .offset = db_column_int(d, OFFSET)};
        struct row_cause cause = {0};

        rc = delivery_has_value(s, d) ? sweep_find_cause(s, &at, &cause, e) : 0;
        if (rc != 0 || (rc = cause.is_covered && !cause.is_erasing) == 1)
            break;
    }
    db_stmt_free(d);
    return rc;
}

// Returns 1 if a failed delivery has a value, and the receiver can do without it. One that keeps
// rows by key can do so only if the row's deletion follows.
static int may_skip(struct sweep *s, struct row_edit *x, const struct parked_row *r, bool has_value,
                    struct err *e)
{
    static const char sql[] =
        "SELECT target, options, body FROM _leat_deliveries d WHERE parked_id = ?1 AND parked"
        " AND NOT mirror AND iif((SELECT kind FROM _leat_sinks WHERE name = sink) <> 'http',"
        " NOT ?2, NOT ?2 AND options GLOB 'POST*' OR options NOT GLOB 'DELETE*' AND EXISTS"
        " (SELECT 1 FROM _leat_deliveries WHERE seq BETWEEN d.seq AND d.seq + 20000 AND"
        " (sink, key, target) = (d.sink, d.key, d.target) AND options GLOB 'DELETE*'))";
    const char *sink = (const char *)r->entry.p + strlen(SINK_PREFIX);
    bool gets_changes = plan_sink_gets_changes(s->plan, sink, false);
    struct db_stmt *d = NULL;
    int rc = db_query_first(x->db, sql, DB_ARGS(db_int(r->id), db_int(gets_changes)), &d, e);

    if (rc == 1)
        rc = has_value || delivery_has_value(s, d);
    db_stmt_free(d);
    // That reads the whole queue, so the job's thread relies on the reader's result.
    if (rc == 1 && !s->is_writing && (rc = blocks_erased_deliveries(s, r->id, e)) >= 0)
        rc = !rc;
    return rc;
}

// Tests whether the row is a copy of the event, and not something that the job has made of it.
static bool is_copy(const struct sweep *s, const struct parked_row *r, const struct row_cause *c)
{
    for (int i = 0; i < s->plan->n_nodes; i++)
        if (s->plan->nodes[i].kind == NODE_SOURCE && bytes_eq_str(r->entry, s->plan->nodes[i].id))
            return r->timestamp == c->record.timestamp;
    return false;
}

int rule_for_parked(struct sweep *s, struct row_edit *x, struct err *e)
{
    struct parked_row r = parked_read(x->row);
    struct bytes parts[] = {r.key, r.message, r.record_key, r.value, r.headers, r.edited, r.reason};
    bool is_skipped = r.state == PARKED_SKIPPED, has_value = false;
    struct row_cause cause = {0};
    int rc = is_skipped && s->commands == NULL;

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        has_value = has_value || has_any_value(s, parts[i]);
        rc = rc || (is_skipped && sweep_has_value(s, parts[i]));
    }
    if (rc == 0 && bytes_eq_str(r.entry, COMMANDS_ENTRY))
        rc = sweep_covers_command(s, &r);
    else if (rc == 0)
        rc = sweep_find_cause(s, &r, &cause, e);

    if (rc == 0 && cause.is_covered) {
        if (is_skipped) {
            rc = 1;
        } else if (r.class == LEAT_ESINK) {
            if (r.state == PARKED_FINAL &&
                (!cause.is_erasing || fail_switch("purge_skips_erasing")))
                rc = may_skip(s, x, &r, has_value, e);
        } else if (is_copy(s, &r, &cause)) {
            replace(x, "value", cause.record.value);
            if (x->changed != 0 || has_value)
                replace(x, "message", BYTES_LIT(CLEARED_TEXT));
            x->cells[column(x, "headers")] = cause.record.headers;
            x->changed |= (uint32_t)!bytes_eq(r.headers, cause.record.headers)
                          << column(x, "headers");
            replace(x, "n_headers",
                    bytes_str(arena_printf(&s->arena, "%d", cause.record.n_headers)));
        }
    }
    if (rc == 1)
        clear_parked(s, x, &r);
    return rc < 0 ? rc : 0;
}

// --- operator actions ---

// Returns 1 if the record of an action has been cleared, or will be.
static int is_record_cleared(struct sweep *s, const struct row_edit *action, struct err *e)
{
    struct row_edit x = {.db = action->db};
    int64_t id = db_column_int(action->row, column(action, "number"));
    int rc = db_query_first(x.db, "SELECT * FROM _leat_parked WHERE id = ?1", DB_ARGS(db_int(id)),
                            &x.row, e);

    if (rc == 1 && (rc = rule_for_parked(s, &x, e)) == 0)
        rc = x.changed != 0 || bytes_eq_str(cell(&x, "message"), CLEARED_TEXT);
    db_stmt_free(x.row);
    return rc;
}

int rule_for_journal(struct sweep *s, struct row_edit *x, struct err *e)
{
    struct bytes subject = cell(x, "subject"), content = cell(x, "content"), kind = cell(x, "kind");

    if (subject.n == 0)
        return 0;
    struct bytes key = sweep_subject_key(s, subject);
    struct parked_row edit = {
        .value = content, .record_key = key, .parked_at = db_column_int(x->row, column(x, "at"))};
    int rc = s->commands == NULL || sweep_has_value(s, content) || sweep_has_value(s, key) ||
             (bytes_starts(subject, BYTES_LIT(COMMANDS_ENTRY)) && sweep_covers_command(s, &edit));

    if (rc == 0)
        rc = is_record_cleared(s, x, e);
    if (rc != 1)
        return rc;
    if (!is_replayed(subject))
        replace(x, "subject", bytes_of(subject.p, subject.n - 2 * key.n));
    bool is_edit = bytes_eq_str(kind, "edit") || bytes_eq_str(kind, "inherited-edit");
    bool is_skip = bytes_eq_str(kind, "skip") || bytes_eq_str(kind, "inherited-skip");

    if (is_edit ? !is_replayed(subject) : !is_skip || has_any_value(s, content))
        replace(x, "content", BYTES_LIT(CLEARED_TEXT));
    return 0;
}

int rule_for_action(struct sweep *s, struct row_edit *x, struct err *e)
{
    (void)e;
    if (sweep_has_value(s, cell(x, "reason")))
        replace(x, "reason", BYTES_LIT(CLEARED_TEXT));
    if (bytes_eq_str(cell(x, "what"), "repair") || sweep_has_value(s, cell(x, "result")))
        replace(x, "result", BYTES_LIT(CLEARED_TEXT));
    return 0;
}

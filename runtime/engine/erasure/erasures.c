// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/erasure/erasures.h"

#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/entities/result_recovery.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

// Returns a JSON array of the list's strings, each after `prefix`.
static struct bytes prefixed(const char *prefix, const struct value *list, struct arena *a)
{
    struct buf out = BUF_EMPTY;
    struct value_iter it;
    struct bytes none;
    struct value field;

    json_put_open(&out, NULL, '[');
    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &none, &field, NULL) == 1) {
        if (field.type == VALUE_TEXT) {
            json_put_textf(&out, NULL, "%s%.*s", prefix, BYTES_FMT(field.s));
        }
    }
    json_put_close(&out, ']');
    return arena_move(a, &out);
}

// The fingerprint is a hash of the parameters, so it would confirm a guess.
struct redaction erasure_redaction(const struct erasure *x, struct arena *a)
{
    struct value fields;
    int rc = value_decode(FORMAT_JSON, x->fields, a, &fields, NULL);

    ASSERT(rc == 0 && value_is_array(&fields));
    return (struct redaction){.paths = prefixed("data.", &fields, a),
                              .headers = BYTES_LIT("[\"" EVENT_HEADER_FINGERPRINT "\"]")};
}

// --- the table ---

// Writes the argument `personal` of struct erasure_store.
static struct bytes declared_fields(const struct plan *p, struct buf *out)
{
    json_put_open(out, NULL, '{');
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_entity *entity = plan_node_entity(&p->nodes[i]);

        if (entity != NULL && entity->personal != NULL) {
            json_put_raw(out, entity->name, bytes_str(entity->personal));
        }
    }
    json_put_close(out, '}');
    return buf_bytes(out);
}

static int count_pending(struct job *j, struct pending_erasures *out, struct err *e)
{
    struct buf json = BUF_EMPTY;

    if (out->next == 0) {
        (void)failpoint("erasures_scanned");
    }
    int rc = j->store->results->erasures->count(j->store, declared_fields(j->plan, &json), out, e);

    buf_deinit(&json);
    return rc;
}

int job_erasures_load(struct job *j, struct err *e)
{
    struct decider *d = decider_of(&j->run);

    d->pending = d->counted = (struct pending_erasures){0};
    return count_pending(j, &d->pending, e);
}

int job_erasures_rewind(struct job *j, struct err *e)
{
    struct decider *d = decider_of(&j->run);

    if (!j->ready) {
        d->counted = (struct pending_erasures){0};
    }
    int rc = count_pending(j, &d->counted, e);
    d->pending = d->counted;
    return rc;
}

bool erasure_read_header(struct bytes text, struct erasure *x, struct arena *a)
{
    struct value header;

    if (value_decode(FORMAT_JSON, text, a, &header, NULL) != 0) {
        return false;
    }
    struct value fields = json_get(&header, "fields", a);
    x->uid = json_get_bytes(&header, "id", a);
    x->n_events = json_get_int(&header, "events", 1, a);
    x->fields = value_is_array(&fields) ? prefixed("", &fields, a) : BYTES_NULL;
    return x->uid.n > 0 && x->fields.n > 0 && x->n_events > 0 && x->n_events <= COMMAND_EVENTS_MAX;
}

int job_erasures_note(struct job *j, const struct event *ev, struct err *e)
{
    struct bytes header = event_header(ev, EVENT_HEADER_ERASE);
    struct arena *a = &j->arena;

    if (bytes_is_null(header)) {
        return 0;
    }
    struct decider *d = decider_of(&j->run);
    struct erasure x = {.sequence = event_sequence(j->plan, ev),
                        .entity = json_get_bytes(&ev->view.root, "entity", a),
                        .id = json_get_bytes(&ev->view.root, "id", a),
                        .version = json_get_int(&ev->view.root, "version", 0, a),
                        .command_offset = recovery_command_offset(ev, d->commands_id),
                        .at = ev->timestamp};

    // An imported event may have inherited the header from an event of another entity.
    if (x.sequence < 0 || bytes_is_null(x.entity) || bytes_is_null(x.id) ||
        !erasure_read_header(header, &x, a)) {
        warn_job(CODE("erased-data-remains"), j->plan->job,
                 "the event at %.*s:0@%lld has a header " EVENT_HEADER_ERASE
                 " that this job did not write, so it erases nothing: to erase its entity, send a "
                 "command that calls ctx:erase()",
                 BYTES_FMT(ev->topic), (long long)ev->offset);
        return 0;
    }
    int rc = j->store->results->erasures->add(j->store, &x, e);
    if (rc == 1 && d->pending.count++ == 0) {
        d->pending.since = x.at;
    }
    if (rc == 1 && x.sequence < d->counted.next) {
        d->counted = (struct pending_erasures){0};
    }
    return rc < 0 ? rc : 0;
}

int job_erasures_list(struct job *j, struct erasure_page *page, struct arena *a, struct err *e)
{
    struct buf json = BUF_EMPTY;

    if (j->entities == NULL) {
        page->n = 0;
        return 0;
    }
    int rc =
        j->store->results->erasures->list(j->store, declared_fields(j->plan, &json), page, a, e);
    buf_deinit(&json);
    return rc;
}

int job_erasures_mark(struct job *j, int64_t through, int64_t now, struct err *e)
{
    struct buf json = BUF_EMPTY;

    if (j->entities == NULL) {
        return 0;
    }
    int rc = j->store->results->erasures->mark(j->store, declared_fields(j->plan, &json), through,
                                               now, e);
    buf_deinit(&json);
    return rc == 0 ? job_erasures_load(j, e) : rc;
}

// --- states ---

// Prepares a call of the entity's operator between steps. Returns NULL if it is not declared.
static struct operator *enter_entity(struct job *j, struct bytes entity)
{
    int node = plan_entity_find(j->plan, entity);

    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    return node >= 0 ? j->run.ops[node] : NULL;
}

int job_entity_fold(struct job *j, struct entity_fold *f, const struct batch_record *event,
                    struct err *e)
{
    struct operator *o = enter_entity(j, f->entity);
    struct header *headers = NULL;

    if (o == NULL) {
        f->version++;
        return 0;
    }
    int rc = batch_record_headers(event, &j->arena, &headers, e);
    struct event ev = {.topic = bytes_str(plan_commands(j->plan)->events_topic),
                       .offset = event->offset,
                       .timestamp = event->timestamp,
                       .time = event->timestamp,
                       .headers = headers,
                       .n_headers = (size_t)event->n_headers};
    if (rc == 0) {
        rc = view_scan(&ev.view, o->node->fields, FORMAT_JSON, event->value, &j->arena, e);
    }
    return rc == 0 ? decider_of(&j->run)->fold(o, f, &ev, e) : rc;
}

struct replacement {
    struct job *job;
    const struct entity_fold *folds;
    size_t n;
};

static int write_states(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    const struct replacement *r = arg;
    struct job *j = r->job;
    int rc = 0;

    (void)s, (void)c;
    for (size_t i = 0; i < r->n && rc == 0; i++) {
        struct operator *o = enter_entity(j, r->folds[i].entity);

        rc = o != NULL ? decider_of(&j->run)->replace(o, &r->folds[i], e) : 0;
    }
    for (int i = 0; i < j->plan->n_nodes && rc == 0; i++) {
        if (plan_node_entity(&j->plan->nodes[i]) != NULL) {
            rc = j->run.ops[i]->type->flush(j->run.ops[i], e);
        }
    }
    return rc;
}

int job_entities_replace(struct job *j, const struct entity_fold *folds, size_t n, struct err *e)
{
    struct replacement r = {j, folds, n};
    struct job_transaction t = {.now = job_clock(j), .write = write_states, .arg = &r};
    struct err ignored;

    if (n == 0) {
        return 0;
    }
    int rc = job_transact(j, &t, e);
    int reloaded = job_abort(j, rc == 0 ? e : &ignored); // drops the cached states in either case
    return rc != 0 ? rc : reloaded;
}

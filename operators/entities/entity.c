// SPDX-License-Identifier: Apache-2.0
//
// entity: a left fold of an entity's events into its state, with a version that counts them. Each
// event of the entity is passed on after `evolve` has been applied to it.
//
// The operator treats a new event and one that is read from the topic alike. A failure here stops
// the job if the event is in the topic already (job_entities_must_stop).
#include "operators/entities/entity.h"

#include "operators/cache/keyed.h"
#include "operators/support/object_builder.h"
#include "runtime/base/diagnostic.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/plan/erasure/erasure.h"
#include "runtime/plan/entities/fn_entity.h"
#include "runtime/record/conform.h"
#include "runtime/record/type_tags.h"

static const char *const event_fields[] = {"entity", "id", "version", "type", "data"};
enum { FIELD_ENTITY, FIELD_ID, FIELD_VERSION, FIELD_TYPE, FIELD_DATA, EVENT_FIELDS };

static const struct value_object no_fields = {0};
static const struct value empty_object = {.type = VALUE_OBJECT, .object = &no_fields};

struct entity {
    struct operator op;
    struct keyed keyed;
    struct entity_states states;
    struct event_index index;
    int slots[EVENT_FIELDS];
    bool is_first; // whether this is the job's first entity, which counts events of unknown ones
    bool has_warned_of_null;
};

static const struct plan_entity *settings_of(const struct operator *o)
{
    return o->node->settings;
}

static int entity_open(struct operator *o, struct err *e)
{
    struct entity *x = (struct entity *)o;

    x->is_first = true;
    for (const struct plan_node *n = run_plan(o->run)->nodes; n < o->node; n++)
        x->is_first = x->is_first && plan_node_entity(n) == NULL;
    for (int i = 0; i < EVENT_FIELDS; i++) {
        x->slots[i] = fieldplan_member_slot(o->node->fields, bytes_str(event_fields[i]));
        ASSERT(x->slots[i] >= 0);
    }
    entity_states_init(&x->states, &x->keyed);
    return keyed_open(&x->keyed, o, -1, e);
}

int entity_find(struct operator *entity, struct bytes id, struct entity_state *out, struct err *e)
{
    return entity_state_find(&((struct entity *)entity)->states, id, out, e);
}

static int inspect(struct operator *entity, struct bytes id, struct entity_state *s, struct err *e)
{
    struct keyed *keyed = &((struct entity *)entity)->keyed;
    bool was_clean = keyed->first.cache.n_dirty == 0;
    int rc = entity_find(entity, id, s, e);

    if (was_clean) // drop the entry of an unknown id, since no commit follows that would
        keyed_committed(keyed);
    return rc;
}

int entity_inspect_state(struct operator *entity, struct bytes id, int64_t *version,
                         struct value *state, struct err *e)
{
    struct entity_state s = {0};
    int rc = inspect(entity, id, &s, e);

    *version = s.body.version;
    return rc == 0 ? entity_state_value(&s, state, e) : rc;
}

int entity_inspect_events(struct operator *entity, struct event_page *page, struct err *e)
{
    struct entity_state s;
    int rc = inspect(entity, page->id, &s, e);

    return rc == 0 ? event_index_read(&s, page, e) : rc;
}

static int read_envelope(struct entity *x, struct event *ev, struct value *fields, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < FIELD_DATA; i++)
        fields[i] = VALUE_OF_MISSING;
    for (int i = 0; i < FIELD_DATA && rc == 0 && value_is_object(&ev->view.root); i++)
        rc = view_slot(&ev->view, x->slots[i], &fields[i], e);
    if (rc == 0 &&
        (fields[FIELD_ENTITY].type != VALUE_TEXT || fields[FIELD_ID].type != VALUE_TEXT ||
         fields[FIELD_VERSION].type != VALUE_INT || fields[FIELD_TYPE].type != VALUE_TEXT))
        return err_set(e, LEAT_ESCHEMA,
                       "an event needs the strings entity, id and type, and an integer version");
    return rc;
}

static bool is_redacted(const struct event *ev)
{
    for (size_t i = 0; i < ev->n_headers; i++)
        if (bytes_eq(ev->headers[i].name, BYTES_LIT(REDACTED_HEADER)))
            return true;
    return false;
}

// Gives the event's data the types that it was written with, and then the declared ones. Its text
// stays as it is. The tags of an imported event may describe other data, so they are ignored.
static int restore_types(struct entity *x, struct event *ev, struct bytes kind, struct err *e)
{
    const struct type *all = settings_of(&x->op)->events.type;
    const struct type *declared = all != NULL ? type_member(all, kind) : NULL;
    struct bytes tags = event_header(ev, EVENT_HEADER_TYPES);
    struct arena *a = run_arena(x->op.run);
    struct value_object *o;
    struct value data;
    struct view text = ev->view;

    bool has_tags = !type_tags_are_empty(tags) && event_sequence(run_plan(x->op.run), ev) >= 0;
    if (declared == NULL && !has_tags)
        return 0;
    int rc = view_slot_token(&ev->view, x->slots[FIELD_DATA], &data, e);
    if (rc != 0)
        return rc;
    if (value_is_nil(&data))
        data = empty_object;
    if (has_tags)
        rc = type_tags_apply(tags, &data, a, e);
    if (rc == 0 && declared != NULL)
        rc = is_redacted(ev) ? conform_redacted(declared, &data, a, e)
                             : conform_value(declared, &data, a, e);
    if (rc == 0)
        rc = object_builder_copy(&text.root, 1, a, &o, e);
    if (rc != 0)
        return err_wrap(e, rc, "data");
    object_builder_put(o, BYTES_LIT("data"), data);
    view_of(&ev->view, text.plan, (struct value){.type = VALUE_OBJECT, .object = o}, a);
    ev->view.raw = text.raw;
    ev->view.format = text.format;
    return 0;
}

static int not_next(int64_t version, struct err *e)
{
    return err_set(e, LEAT_EKEY, "the entity is at version %lld, so this is not its next event",
                   (long long)version);
}

static int evolve(struct entity *x, struct event *ev, int64_t version, struct err *e)
{
    struct entity_state s;
    int rc = entity_state_find(&x->states, ev->key.s, &s, e);

    if (rc != 0)
        return rc;
    if (version != s.body.version + 1)
        return not_next(s.body.version, e);
    event_index_append(&x->index, &s, ev->offset);
    return entity_state_evolve(&s, ev, e);
}

// Returns the event with the entity's id as its key. The sequence number stands for the offset,
// which is not known when an event is decided.
static struct event keyed_event(const struct plan *p, const struct event *ev, struct value id)
{
    int64_t sequence = event_sequence(p, ev);
    struct event own = *ev;

    own.offset = sequence >= 0 ? sequence : ev->offset;
    own.key = id;
    own.key_raw = id.s;
    return own;
}

static int name_event(const struct value *fields, int rc, struct err *e)
{
    return err_wrap(e, rc, "event %.*s of %.*s \"%.*s\", version %lld",
                    BYTES_FMT(fields[FIELD_TYPE].s), BYTES_FMT(fields[FIELD_ENTITY].s),
                    BYTES_FMT(fields[FIELD_ID].s), (long long)fields[FIELD_VERSION].i);
}

// Returns an assumed field that is null in the object or in those below it, or NULL.
static const struct assumed_field *find_null(const struct assumed_field *assumed,
                                             const struct value *object, struct arena *a)
{
    const struct assumed_field *found = NULL;
    struct value_iter it;
    struct value member;
    struct bytes name;

    if (!value_is_object(object))
        return NULL;
    value_iter_init(&it, object, a);
    while (found == NULL && value_iter_next(&it, &name, &member, NULL) == 1) {
        found = find_null(assumed, &member, a);
        for (const struct assumed_field *f = assumed; f != NULL && found == NULL; f = f->next)
            found = value_is_nil(&member) && bytes_eq(f->name, name) ? f : NULL;
    }
    return found;
}

// `leat check` warns only of the nulls that commands can produce.
static void check_imported_nulls(struct entity *x, struct event *ev)
{
    const struct assumed_field *f = settings_of(&x->op)->assumed;
    struct value data;

    if (f == NULL || x->has_warned_of_null || event_sequence(run_plan(x->op.run), ev) >= 0 ||
        view_slot(&ev->view, x->slots[FIELD_DATA], &data, NULL) != 0 ||
        (f = find_null(f, &data, run_arena(x->op.run))) == NULL)
        return;
    x->has_warned_of_null = true;
    warn_job(CODE("null-dropped"), run_plan(x->op.run)->job,
             "the imported event at offset %lld has a null in %.*s, which is dropped when it is "
             "copied from the state of entity %s, so the column %s.%.*s may keep an old value. "
             "Append `or null` where a function copies it from the state",
             (long long)ev->offset, BYTES_FMT(f->name), settings_of(&x->op)->name, f->table,
             BYTES_FMT(f->column));
}

static int entity_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct entity *x = (struct entity *)o;
    const struct plan *p = run_plan(o->run);
    struct value fields[FIELD_DATA];
    int rc = read_envelope(x, ev, fields, e);

    (void)input;
    if (rc != 0)
        return rc;
    if (!bytes_eq_str(fields[FIELD_ENTITY].s, settings_of(o)->name)) {
        if (x->is_first && plan_entity_find(p, fields[FIELD_ENTITY].s) < 0)
            run_skipped(o->run, o);
        return 0;
    }

    struct event own = keyed_event(p, ev, fields[FIELD_ID]);
    operator_touch(o, &own.key, TOUCH_ORDER | TOUCH_STRICT);
    rc = restore_types(x, &own, fields[FIELD_TYPE].s, e);
    if (rc == 0)
        rc = evolve(x, &own, fields[FIELD_VERSION].i, e);
    if (rc != 0)
        return name_event(fields, rc, e);
    if (fields[FIELD_VERSION].i > 1) // a new entity has no old values
        check_imported_nulls(x, ev);
    if (!bytes_is_null(event_header(ev, EVENT_HEADER_ERASE)) && event_sequence(p, ev) >= 0)
        decider_note_erasing(o->run, ev);
    return operator_emit(o, OUT_MAIN, &own, e);
}

int entity_fold_event(struct operator *entity, struct entity_fold *f, struct event *ev,
                      struct err *e)
{
    struct entity *x = (struct entity *)entity;
    struct value fields[FIELD_DATA];
    int rc = read_envelope(x, ev, fields, e);

    if (rc != 0)
        return rc;

    struct event own = keyed_event(run_plan(entity->run), ev, fields[FIELD_ID]);
    if (fields[FIELD_VERSION].i != f->version + 1)
        rc = not_next(f->version, e);
    if (rc == 0)
        rc = restore_types(x, &own, fields[FIELD_TYPE].s, e);
    if (rc == 0)
        rc = entity_state_fold(&x->states, &f->state, &own, e);
    if (rc != 0)
        return name_event(fields, rc, e);
    f->version++;
    return 0;
}

int entity_replace_state(struct operator *entity, const struct entity_fold *f, struct err *e)
{
    struct entity *x = (struct entity *)entity;
    struct entity_state s;

    entity_states_clear(&x->states); // between steps, the cache has all that the working copies do
    int rc = entity_find(entity, f->id, &s, e);
    if (rc != 0)
        return rc;
    if (s.body.version > f->version)
        return err_set(e, LEAT_EAGAIN, "%.*s \"%.*s\" has new events", BYTES_FMT(f->entity),
                       BYTES_FMT(f->id));
    if (s.body.version < f->version)
        return err_set(e, LEAT_ESTOPPED,
                       "the job has not applied version %lld of %.*s \"%.*s\": retry its parked "
                       "event with `leat dlq retry`",
                       (long long)s.body.version + 1, BYTES_FMT(f->entity), BYTES_FMT(f->id));
    s.body.state = buf_bytes(&f->state);
    return f->version > 0 ? keyed_set(&x->keyed, s.entry, &s.body, false, e) : 0;
}

static int entity_flush(struct operator *o, struct err *e)
{
    struct entity *x = (struct entity *)o;

    state_edits_flush(&x->states.edits);
    int rc = keyed_flush(&x->keyed, e);
    return rc == 0 ? event_index_flush(&x->index, &x->keyed, e) : rc;
}

static void entity_committed(struct operator *o)
{
    struct entity *x = (struct entity *)o;

    event_index_clear(&x->index);
    entity_states_committed(&x->states);
    keyed_committed(&x->keyed);
}

static void entity_aborted(struct operator *o)
{
    struct entity *x = (struct entity *)o;

    event_index_clear(&x->index);
    entity_states_clear(&x->states);
    keyed_aborted(&x->keyed);
}

static size_t entity_held(struct operator *o)
{
    struct entity *x = (struct entity *)o;

    return keyed_held(&x->keyed) + state_edits_held(&x->states.edits) + x->index.arena.used;
}

static void entity_shrink(struct operator *o, size_t bytes)
{
    struct entity *x = (struct entity *)o;
    size_t room = 2 * state_edits_held(&x->states.edits); // so that the next working copies stay

    state_edits_flush(&x->states.edits);
    entity_states_clear(&x->states);
    keyed_shrink(&x->keyed, room < bytes / 2 ? bytes - room : bytes / 2);
}

static void entity_close(struct operator *o)
{
    struct entity *x = (struct entity *)o;

    event_index_clear(&x->index);
    entity_states_clear(&x->states);
    keyed_close(&x->keyed);
}

static const struct operator_type operator_entity = {
    .size = sizeof(struct entity),
    .open = entity_open,
    .process = entity_process,
    .flush = entity_flush,
    .committed = entity_committed,
    .aborted = entity_aborted,
    .held = entity_held,
    .shrink = entity_shrink,
    .close = entity_close,
};

// --- the definitions ---

// Returns the type of an event, and adds its fields to the field plan.
static struct plan_types entity_gives(struct plan *p, const struct plan_node *n)
{
    static const struct type *const types[] = {&type_text, &type_text, &type_integer, &type_text,
                                               &type_any};
    struct type_field *fields = arena_alloc(&p->arena, EVENT_FIELDS * sizeof *fields);

    for (int i = 0; i < EVENT_FIELDS; i++) {
        fields[i] = (struct type_field){bytes_str(event_fields[i]), types[i]};
        (void)fieldplan_add(n->fields, &(struct path_step){.name = fields[i].name}, 1);
    }
    return (struct plan_types){.value = type_object(&p->arena, fields, EVENT_FIELDS, false)};
}

// Tests whether the type declares the path, or a part of it whose contents are not checked.
static bool declares(const struct type *t, struct bytes path)
{
    if (t->kind == TYPE_ARRAY)
        return declares(t->element, path);
    for (size_t i = 0; i < t->n_fields; i++) {
        size_t n = t->fields[i].name.n;

        if (bytes_starts(path, t->fields[i].name) &&
            (path.n == n ||
             (path.p[n] == '.' &&
              declares(t->fields[i].type, bytes_of(path.p + n + 1, path.n - n - 1)))))
            return true;
    }
    return t->kind == TYPE_ANY || t->kind == TYPE_JSON;
}

// Warns of a misspelt personal field, which would erase nothing. `events` need not name all fields,
// so a parameter counts too.
static void entity_lint(struct plan *p, const struct plan_node *n)
{
    const struct plan_entity *x = n->settings;
    const struct plan_commands *all = plan_commands(p);
    struct value paths, path;
    struct value_iter it;
    struct bytes none;

    if (x->personal == NULL ||
        value_decode(FORMAT_JSON, bytes_str(x->personal), &p->arena, &paths, NULL) != 0)
        return;
    value_iter_init(&it, &paths, &p->arena);
    while (value_iter_next(&it, &none, &path, NULL) == 1) {
        bool is_known = false;

        for (size_t i = 0; x->events.type != NULL && i < x->events.type->n_fields; i++)
            is_known = is_known || declares(x->events.type->fields[i].type, path.s);
        for (int i = 0; i < all->n; i++)
            if (all->items[i].params.type != NULL && strcmp(all->items[i].entity, x->name) == 0)
                is_known = is_known || declares(all->items[i].params.type, path.s);
        if (!is_known)
            plan_warn(p, CODE("personal-field-unknown"), n->line,
                      "in entity: no declared event or parameter of %s has the personal field "
                      "\"%.*s\", so it may erase nothing: correct its path within the events' "
                      "data, or declare it in `events`",
                      x->name, BYTES_FMT(path.s));
    }
}

static void entity_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p, (void)n;
    buf_append_str(out, "entity");
}

static void entity_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p, (void)n;
    buf_append_str(out, "  state: 1 row per entity");
}

static const struct setting settings[] = {
    {SETTING("name", TEXT, struct plan_entity, name),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The kind of entity, which each of its events names."},
    {SETTING("evolve", FN, struct plan_entity, evolve), .flags = SETTING_ALWAYS,
     .type = "fun(s: table, e: any): table?",
     .about = "Applies an event to the state, by changing `s` or by returning a new state. "
              "An entity without state needs none.",
     .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE)},
    {SETTING("state", VALUE, struct plan_entity, state),
     .about = "The state before the first event; without it, an empty table.",
     .example = ENTITY_EXAMPLE("state = { balance = 100 },", "", ENTITY_EXAMPLE_DECIDE)},
    {SETTING("events", SCHEMA, struct plan_entity, events), .flags = SETTING_BY_LUA,
     .type = "table",
     .about = "For each kind of event, the types of its data as in a schema, or `bytes`. They "
              "also apply to the events that are stored already.",
     .example = ENTITY_EXAMPLE("events = { Opened = { amount = \"decimal(12,2)\" } },", "",
                               ENTITY_EXAMPLE_DECIDE)},
    {SETTING("keep_results", DURATION, struct plan_entity, keep_ms),
     .flags = SETTING_WHEN | SETTING_POSITIVE, .fallback = INT64_C(24) * 3600 * 1000,
     .about = "How long the result of a command is kept, and so how long its idempotency key "
              "prevents a repeat.",
     .example = ENTITY_EXAMPLE("keep_results = \"7d\",", "", ENTITY_EXAMPLE_DECIDE)},
    {SETTING("personal", TEXT, struct plan_entity, personal),
     .flags = SETTING_BY_LUA | SETTING_WHEN, .type = "string[]",
     .about = "The fields of the events' data, such as `address.street`, that become null after "
              "`ctx:erase()` and `leat purge`.",
     .example = ENTITY_EXAMPLE("personal = { \"amount\" },", "", ENTITY_EXAMPLE_DECIDE)},
    {0},
};

const struct word word_entity = {
    .name = "entity",
    .about = "Declares an event-sourced entity, whose state is computed from its events in the "
             "topic `JOB.events`.",
    .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE),
    .after = PLACE_FILE,
    .returns = PLACE_ENTITY,
    .settings = settings,
    .size = sizeof(struct plan_entity),
    .traits = {.flags = TRAIT_READ_ONLY | TRAIT_SAME_VALUE | TRAIT_IMMEDIATE},
    .effects = {.key = KEY_KEPT, .order = ORDER_OF_KEY, .deletions = DELETIONS_KEPT},
    .gives = entity_gives,
    .lint = entity_lint,
    .shape = entity_shape,
    .details = entity_details,
    .runs = &operator_entity,
};

static const struct setting no_settings[] = {{0}};

const struct word word_events = {
    .name = "events",
    .about = "Returns the entity's events as a stream of `{ entity, id, version, type, data }`, "
             "keyed by `id`. Its operators run in the transaction of the command.",
    .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE),
    .after = PLACE_ENTITY,
    .no_node = true,
    .settings = no_settings,
};

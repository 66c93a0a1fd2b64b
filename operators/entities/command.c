// SPDX-License-Identifier: Apache-2.0
//
// command: the decider pattern. One node decides all commands of a job, each as one record:
//
//   the idempotency key has a result     nothing happens
//   the entity is absent, or exists      the result is "not_found", or "exists" for `create`
//   it has another version               the result is "wrong_version"
//   `decide` calls ctx:reject            the result is that rejection
//   otherwise                            each event is emitted, to be published, and is applied
//
// The job stores the result once the whole record has succeeded (engine/entities/job_entities.h).
#include "operators/entities/entity.h"

#include "operators/entities/restored_command.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/plan/erasure/erasure.h"
#include "runtime/plan/entities/command_caller.h"
#include "runtime/plan/entities/command_defaults.h"
#include "runtime/plan/entities/fn_entity.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/conform.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/type_tags.h"

enum { EVENT_HEADERS_MAX = 9 };

// A command that is being decided.
struct attempt {
    struct entity_command command;
    struct operator *entity;
    struct event event; // the command's record, at the decision's time and with the entity's id
    struct stored_result outcome;
    struct fn_entity call;
    size_t tag_bytes;     // the size of the type tags of its events so far
    struct bytes erasure; // the EVENT_HEADER_ERASE of its last event, or BYTES_NULL
    bool is_restored;     // whether the command has its events (restored_command.h)
};

struct command_operator {
    struct decider decider;
    int events_source;
    int *entity_nodes; // by command: the node of its entity
    struct arena arena;
    struct buf json; // the JSON array of the running command's events
    struct fn_event events[COMMAND_EVENTS_MAX];
    struct attempt peeked; // the decision of DECIDER_PEEKS, for the trial that directly follows it
};

static const struct plan_commands *settings_of(const struct operator *o)
{
    return o->node->settings;
}

static int command_open(struct operator *o, struct err *e)
{
    struct command_operator *x = (struct command_operator *)o;
    const struct plan_commands *all = settings_of(o);
    const struct plan *p = run_plan(o->run);

    (void)e;
    arena_init(&x->arena);
    x->decider.read_state = entity_inspect_state;
    x->decider.read_events = entity_inspect_events;
    x->decider.fold = entity_fold_event;
    x->decider.replace = entity_replace_state;
    x->entity_nodes = arena_alloc(&x->arena, ((size_t)all->n + 1) * sizeof *x->entity_nodes);
    for (int i = 0; i < all->n; i++)
        x->entity_nodes[i] = plan_entity_find(p, bytes_str(all->items[i].entity));
    while (strcmp(p->nodes[x->events_source].id, EVENTS_ENTRY) != 0)
        x->events_source++;
    return 0;
}

static void command_close(struct operator *o)
{
    arena_deinit(&((struct command_operator *)o)->arena);
    buf_deinit(&((struct command_operator *)o)->json);
}

// --- deciding ---

// Derives a UUID (version 8) from the command's identity, so that a replica decides the same.
static struct bytes generate_id(const struct stored_result *r, int64_t timestamp, struct arena *a)
{
    char *text = arena_alloc(a, UUID_TEXT_SIZE);
    struct uuid id;

    for (uint64_t half = 0; half < 2; half++)
        store_be64(id.b + 8 * half,
                   bytes_hash(r->key, bytes_hash(r->user, (uint64_t)timestamp * 2 + half)));
    id.b[6] = (id.b[6] & 0x0f) | 0x80;
    id.b[8] = (id.b[8] & 0x3f) | 0x80;
    uuid_text(id, text);
    return bytes_str(text);
}

// Returns 1 for a restore's command that is forged, or left over from another run.
static int read_command(struct command_operator *x, const struct event *ev, struct attempt *t,
                        struct err *e)
{
    struct decider *d = &x->decider;
    struct bytes token = event_header(ev, COMMAND_HEADER_RESTORE);
    struct entity_command *c = &t->command;
    struct arena *a = run_arena(d->op.run);

    t->is_restored = token.n == sizeof d->restore_token &&
                     json_get_flag(&ev->view.root, "uid", a) &&
                     !json_get_flag(&ev->view.root, "command", a);
    if (t->is_restored) {
        if (d->restore_token == 0 ||
            !bytes_eq(token, bytes_of(&d->restore_token, sizeof d->restore_token)))
            return 1;
        *c = restored_command_read(&ev->view.root, a);
        t->entity = decider_operator(
            d, plan_entity_find(run_plan(d->op.run), bytes_str(c->declared->entity)));
        return 0;
    }
    int rc = command_read(settings_of(&d->op), &ev->view.root, ev->key_raw, a, c, e);
    if (rc == 0)
        t->entity = decider_operator(d, x->entity_nodes[c->declared - settings_of(&d->op)->items]);
    return rc;
}

static int begin_attempt(struct command_operator *x, struct event *ev, struct attempt *t,
                         struct err *e)
{
    struct operator *o = &x->decider.op;
    struct arena *a = run_arena(o->run);
    struct entity_command *c = &t->command;
    struct stored_result *r = &t->outcome;

    if (ev->view.raw.n > COMMAND_BYTES_MAX)
        return err_set(e, LEAT_ESCHEMA, "the command has %zu bytes, and the limit is %d",
                       ev->view.raw.n, COMMAND_BYTES_MAX);
    int rc = read_command(x, ev, t, e);
    if (rc != 0)
        return rc;
    *r = (struct stored_result){.user = c->user, .key = c->key, .offset = ev->offset};
    if (bytes_is_null(r->key))
        r->key = bytes_str(
            arena_printf(a, "@%lld.%lld", (long long)ev->offset, (long long)ev->timestamp));
    r->result = (struct command_result){
        .status = COMMAND_ACCEPTED,
        .id = bytes_is_null(c->id) ? generate_id(r, ev->timestamp, a) : c->id,
        .events = BYTES_LIT("[]"),
        .sequence = x->decider.sequence,
        .fingerprint = command_fingerprint(c, a)};
    t->erasure = BYTES_NULL;
    t->event = event_with_value(ev, command_with_defaults(c->declared, &c->params, a), a);
    t->event.key = value_text(r->result.id);
    t->event.key_raw = r->result.id;
    t->event.time = max_i64(run_now(o->run), x->decider.earliest);
    if (__builtin_add_overflow(t->event.time, plan_node_entity(t->entity->node)->keep_ms,
                               &r->expires_at))
        r->expires_at = INT64_MAX;
    return 0;
}

// Refuses a command whose entity does not have the required version. Returns whether it did.
static bool check_version(struct attempt *t, struct arena *a)
{
    const struct entity_command *c = &t->command;
    struct command_result *r = &t->outcome.result;
    const char *code = "wrong_version", *why;

    if (r->version == 0 && !c->declared->create) {
        r->status = COMMAND_NO_ENTITY;
        code = "not_found";
        why = "does not exist";
    } else if (r->version > 0 && c->declared->create) {
        r->status = COMMAND_REJECTED;
        code = "exists";
        why = "exists already";
    } else if (c->version == COMMAND_VERSION_NONE || c->version == r->version ||
               (c->version == COMMAND_VERSION_ANY && r->version > 0) ||
               fail_switch("command_no_version_check")) {
        return false;
    } else {
        r->status = COMMAND_WRONG_VERSION;
        why = arena_printf(a, "is at version %lld", (long long)r->version);
    }
    r->code = bytes_str(code);
    r->detail =
        bytes_str(arena_printf(a, "%s \"%.*s\" %s", c->declared->entity, BYTES_FMT(r->id), why));
    return true;
}

// Carries out ctx:erase(). The erasure's id omits the parameters, which may be personal.
static int prepare_erasure(struct attempt *t, struct arena *a, struct err *e)
{
    const struct plan_entity *entity = plan_node_entity(t->entity->node);
    uint64_t seed = bytes_hash(t->outcome.result.id, (uint64_t)t->event.timestamp);

    if (entity->personal == NULL)
        return err_set(e, LEAT_ELUA,
                       "ctx:erase() has nothing to erase: name the fields of the events, as in "
                       "entity \"%s\" { personal = { \"email\" } }",
                       entity->name);
    if (t->call.n_events == 0)
        return err_set(e, LEAT_ELUA,
                       "ctx:erase() marks the command's last event, but there is none: add one, "
                       "such as ctx:event \"Forgotten\"");
    t->erasure = erasure_header(&(struct erasure){.uid = generate_id(&t->outcome, (int64_t)seed, a),
                                                  .fields = bytes_str(entity->personal),
                                                  .n_events = (int64_t)t->call.n_events},
                                a);
    return 0;
}

static int decide(struct command_operator *x, struct attempt *t, struct err *e)
{
    struct operator *o = &x->decider.op;
    struct tables *tables = run_tables(o->run);
    struct command_result *r = &t->outcome.result;
    struct entity_state state;

    t->call = (struct fn_entity){.decides = true, .user = t->command.user, .events = x->events};
    operator_touch(t->entity, &t->event.key, TOUCH_ORDER | TOUCH_STRICT);
    int rc = entity_find(t->entity, r->id, &state, e);
    if (rc != 0)
        return rc;
    t->call.version = r->version = state.body.version;
    if (check_version(t, run_arena(o->run)))
        return 0;
    tables->time = t->event.time;
    if (t->is_restored)
        return restored_command_events(&t->command.params, &t->call, &t->erasure, run_arena(o->run),
                                       e);
    tables->read_only = true;
    rc = entity_state_decide(&state, o, t->command.declared->decide, &t->event, &t->call, e);
    tables->read_only = false;
    if (rc == 0 && t->call.erases && bytes_is_null(t->call.code))
        return prepare_erasure(t, run_arena(o->run), e);
    if (bytes_is_null(t->call.code) || (rc != 0 && rc != LEAT_ELUA))
        return rc;
    r->status = COMMAND_REJECTED; // ctx:reject ends the function by raising an error
    r->code = t->call.code;
    r->detail = t->call.detail;
    t->call.n_events = 0;
    return 0;
}

// --- events ---

static struct bytes number_text(const char *prefix, int64_t n, struct arena *a)
{
    size_t length = strlen(prefix);
    char *text = arena_alloc(a, length + 1 + NUMBER_TEXT_SIZE);

    memcpy(text, prefix, length + 1);
    if (length > 0)
        text[length++] = ':';
    return bytes_of(text, length + number_format_int(n, text + length));
}

// Derives the id of the entity's newest event. After a restore another event may get its version,
// so the id also covers the command: its content, and its idempotency key. A command without a key
// is known by the event that a saga has made it from, or else by its timestamp, which for a
// deadline is the time when that was due. Offsets and the clock are left out, since they change.
static struct bytes derive_event_id(const struct attempt *t, struct bytes type, struct arena *a)
{
    const struct command_result *r = &t->outcome.result;
    struct bytes origin = t->command.key;
    char *text = arena_alloc(a, UUID_BASE64_SIZE);
    uint8_t numbers[3 * sizeof(uint64_t)];
    struct uuid id;

    if (bytes_is_null(origin))
        origin = event_header(&t->event, EVENT_HEADER_ID);
    store_be64(numbers, (uint64_t)r->version);
    store_be64(numbers + 8, (uint64_t)r->fingerprint);
    store_be64(numbers + 16, bytes_is_null(origin) ? (uint64_t)t->event.timestamp : 0);

    struct bytes fields[] = {bytes_str(t->command.declared->entity), r->id,  type,
                             bytes_of(numbers, sizeof numbers),      origin, t->command.user};
    for (uint64_t half = 0; half < 2; half++) {
        uint64_t hash = half;

        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
            hash = bytes_hash(fields[i], hash + fields[i].n);
        store_be64(id.b + 8 * half, hash);
    }
    uuid_base64(id, text);
    return bytes_str(text);
}

static void set_headers(const struct decider *d, const struct attempt *t, struct bytes type,
                        struct bytes tags, struct event *ev)
{
    const struct stored_result *r = &t->outcome;
    struct arena *a = run_arena(d->op.run);
    struct header *h = arena_alloc(a, EVENT_HEADERS_MAX * sizeof *h);
    size_t n = 5;
    char *topic = arena_alloc(a, UUID_BASE64_SIZE);

    uuid_base64(d->commands_id, topic);
    h[0] = (struct header){BYTES_LIT(EVENT_HEADER_SEQUENCE),
                           number_text(run_plan(d->op.run)->job, ev->offset, a)};
    h[1] = (struct header){BYTES_LIT(EVENT_HEADER_KEY), r->key};
    h[2] = (struct header){BYTES_LIT(EVENT_HEADER_FINGERPRINT),
                           number_text("", r->result.fingerprint, a)};
    h[3] = (struct header){BYTES_LIT(EVENT_HEADER_OFFSET), number_text("", r->offset, a)};
    h[4] = (struct header){BYTES_LIT(EVENT_HEADER_TOPIC), bytes_str(topic)};
    if (r->user.n > 0)
        h[n++] = (struct header){BYTES_LIT(EVENT_HEADER_USER), r->user};
    if (!bytes_is_null(tags))
        h[n++] = (struct header){BYTES_LIT(EVENT_HEADER_TYPES), tags};
    if (d->records_ids)
        h[n++] = (struct header){BYTES_LIT(EVENT_HEADER_ID), derive_event_id(t, type, a)};
    if (!bytes_is_null(t->erasure) && ev->offset + 1 == d->sequence + (int64_t)t->call.n_events)
        h[n++] = (struct header){BYTES_LIT(EVENT_HEADER_ERASE), t->erasure};
    ev->headers = h;
    ev->n_headers = n;
}

// Appends the entity's next event to x->json, and gives a copy of its text, and its type tags.
static int write_event(struct command_operator *x, struct attempt *t, const struct fn_event *event,
                       struct bytes *text, struct bytes *tags, struct err *e)
{
    struct command_result *r = &t->outcome.result;
    struct buf *out = &x->json;

    json_put_open(out, NULL, '{');
    size_t start = out->n - 1;
    json_put_text(out, "entity", t->command.declared->entity);
    json_put_bytes(out, "id", r->id);
    json_put_int(out, "version", ++r->version);
    json_put_bytes(out, "type", event->type);
    json_put_name(out, "data");
    int rc = value_write_json(&event->data, out, e);
    json_put_close(out, '}');
    if (rc == 0 && x->decider.records_types)
        *tags = type_tags_of(&event->data, run_arena(x->decider.op.run));
    t->tag_bytes += tags->n;
    if (rc == 0 && out->n + t->tag_bytes > COMMAND_BYTES_MAX)
        return err_set(e, LEAT_EBUDGET, "the events of one command exceed %d bytes",
                       COMMAND_BYTES_MAX);
    *text = arena_copy(run_arena(x->decider.op.run), bytes_of(out->p + start, out->n - start));
    return rc;
}

// Publishes and applies an event. It is applied from its text, exactly as a rebuild will read it.
static int emit_event(struct command_operator *x, struct attempt *t, const struct fn_event *event,
                      struct err *e)
{
    struct operator *o = &x->decider.op;
    const struct plan_node *source = &run_plan(o->run)->nodes[x->events_source];
    struct event ev = {.topic = bytes_str(source->source.topic),
                       .offset = t->outcome.result.sequence++,
                       .timestamp = t->event.time,
                       .time = t->event.time,
                       .key = t->event.key,
                       .key_raw = t->event.key_raw};
    struct bytes text, tags = BYTES_NULL;
    int rc = write_event(x, t, event, &text, &tags, e);

    set_headers(&x->decider, t, event->type, tags, &ev);
    if (rc == 0)
        rc = view_scan(&ev.view, source->fields, FORMAT_JSON, text, run_arena(o->run), e);
    if (rc == 0)
        rc = operator_emit(o, OUT_MAIN, &ev, e);
    return rc == 0 ? decider_apply(&x->decider, x->events_source, &ev, e) : rc;
}

static int emit_events(struct command_operator *x, struct attempt *t, struct err *e)
{
    int rc = 0;

    t->tag_bytes = 0;
    buf_clear(&x->json);
    buf_append_byte(&x->json, '[');
    for (size_t i = 0; i < t->call.n_events && rc == 0; i++)
        rc = emit_event(x, t, &x->events[i], e);
    buf_append_byte(&x->json, ']');
    t->outcome.result.events = buf_bytes(&x->json);
    return rc;
}

static int command_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct command_operator *x = (struct command_operator *)o;
    struct decider *d = &x->decider;
    struct attempt t;
    int64_t fingerprint = 0;

    (void)input;
    if (d->mode == DECIDER_SKIPS)
        return 0;
    if (d->mode == DECIDER_WAITS)
        return err_set(e, LEAT_EMISSING, "the job has yet to apply events of topic %s",
                       settings_of(o)->events_topic);
    if (d->mode == DECIDER_TRIES) {
        t = x->peeked;
        run_tables(o->run)->time = t.event.time;
        return decider_end_trial(d, emit_events(x, &t, e), e);
    }
    int rc = begin_attempt(x, ev, &t, e);
    if (rc == 1)
        return 0;
    if (rc == 0 && !t.is_restored && !fail_switch("command_no_result_lookup"))
        rc = decider_has_result(d, t.outcome.user, t.outcome.key, &fingerprint, e);
    d->is_request = command_is_request(ev->headers, ev->n_headers, ev->topic);
    if (rc == 1 && d->mode == DECIDER_DECIDES) {
        run_undo_bytes(o->run, &d->reuses_key, sizeof d->reuses_key);
        d->reuses_key = command_differs(fingerprint, t.outcome.result.fingerprint);
        d->outcome = t.outcome;
    }
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = decide(x, &t, e);
    if (rc != 0)
        return err_wrap(e, rc, "command %s", t.command.declared->name);
    d->would_emit = t.call.n_events > 0;
    if (d->mode == DECIDER_PEEKS) {
        x->peeked = t;
        return 0;
    }
    rc = emit_events(x, &t, e);
    run_undo_bytes(o->run, &d->decided, sizeof d->decided);
    d->decided = rc == 0;
    d->outcome = t.outcome;
    return rc;
}

static const struct operator_type operator_command = {
    .size = sizeof(struct command_operator),
    .open = command_open,
    .process = command_process,
    .close = command_close,
};

// --- the definition ---

static int check_writers(struct plan *p, const struct plan_node *own, struct err *e)
{
    const char *topic = ((const struct plan_commands *)own->settings)->events_topic;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_TO && &p->nodes[n->inputs[0].node] != own && n->to.topic != NULL &&
            strcmp(n->to.topic, topic) == 0)
            return plan_reject(p, n->line, e,
                               "in to: only `decide` creates the events in \"%s\": send a command "
                               "to \"%s.commands\" instead",
                               topic, p->job);
    if (p->errors.dead != NULL && strcmp(p->errors.dead, topic) == 0)
        return plan_reject(p, p->errors.line, e,
                           "errors: \"%s\" is the topic of the job's events: choose another",
                           topic);
    return 0;
}

static int check_defaults(struct plan *p, const struct plan_command *c, struct err *e)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    struct err why;

    if (!value_is_object(&c->defaults))
        return 0;
    value_iter_init(&it, &c->defaults, &p->arena);
    while (value_iter_next(&it, &name, &v, NULL) == 1)
        if (conform_value(type_field(c->params.type, name)->type, &v, &p->arena, &why) != 0)
            return plan_reject(p, c->line, e, "in command: the default of %.*s: %s",
                               BYTES_FMT(name), why.text);
    return 0;
}

static int commands_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const struct plan_commands *all = n->settings;

    for (int i = 0; i < all->n; i++) {
        int rc = check_defaults(p, &all->items[i], e);

        if (rc != 0)
            return rc;
    }
    if (plan_is_sharded(p))
        return plan_reject(p, n->line, e,
                           "in entity: a job with entities decides its commands in one order, so "
                           "it cannot have shards: move the sharded work into a job of its own");
    if (!p->rebuild.mute)
        return plan_reject(p, n->line, e,
                           "in entity: a new version must take over the commands of the old one, "
                           "so remove rebuild = { outputs = \"publish\" }");
    if (p->rebuild.carry)
        return plan_reject(p, n->line, e,
                           "in entity: a new version computes all state from the events, so remove "
                           "`carry` from the job's `rebuild`");
    return check_writers(p, n, e);
}

static void commands_explain(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct plan_commands *all = n->settings;

    (void)p;
    for (int i = 0; i < all->n; i++)
        buf_printf(out, " %s", all->items[i].name);
}

#define DERIVED(text, k, field)                                                                    \
    SETTING(text, k, struct plan_command, field), .flags = SETTING_DERIVED

static const struct setting command_rows[] = {
    {DERIVED("name", TEXT, name)},
    {DERIVED("entity", TEXT, entity)},
    {DERIVED("path", TEXT, path)},
    {DERIVED("create", FLAG, create)},
    {DERIVED("params", SCHEMA, params)},
    {DERIVED("decide", FN, decide)},
    SETTING_LINE(struct plan_command),
    {DERIVED("defaults", VALUE, defaults)},
    // These decide only who may send the command. The plan's JSON has them in `open_commands`.
    {DERIVED("allow", TEXT, access.allow) | SETTING_WHEN | SETTING_UNSTORED},
    {DERIVED("claims", VALUE, access.claims) | SETTING_WHEN | SETTING_UNSTORED},
    {0},
};

static const struct setting settings[] = {
    {SPELLING("name"), .flags = SETTING_ARGUMENT | SETTING_REQUIRED, .type = "string",
     .about = "The name of the command, which is unique in the job."},
    {SPELLING("decide"), .flags = SETTING_REQUIRED, .type = "fun(c: any, s: table, ctx: leat.Ctx)",
     .about = "Gets the parameters and the state, and calls `ctx:event` or `ctx:reject`. It can "
              "read `ctx.db`, but changes nothing."},
    {SPELLING("params"), .type = "table|leat.Schema",
     .about = "The parameters by name, with their types as in a schema, or `bytes`. Others are "
              "refused. `\"integer = 5\"` gives a default.",
     .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE)},
    {SPELLING("create"), .type = "boolean",
     .about = "Whether the command creates its entity, which must not exist. An id is generated if "
              "none is given.",
     .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE)},
    {SPELLING("path"), .type = "string",
     .about = "An HTTP path for POST requests. `:id` in it is the entity's id, and any other "
              "`:name` is a parameter.",
     .example = ENTITY_EXAMPLE("", " path = \"/accounts\",", ENTITY_EXAMPLE_DECIDE)},
    {SPELLING("allow"), .type = "\"users\"",
     .about = "`\"users\"` opens the command to every end user who has logged in with a JWT. "
              "`ctx.user` is then `Jwt:` and the claim `sub`.",
     .example = ENTITY_EXAMPLE("", " allow = \"users\",", ENTITY_EXAMPLE_DECIDE)},
    {SPELLING("claims"), .type = "table<string, string>",
     .about = "With `allow`: the parameters from an end user's token, each with its claim, plus "
              "`?` if optional. `id` is the entity's id. Other callers pass them as usual.",
     .example = ENTITY_EXAMPLE("", "\n  allow = \"users\", claims = { id = \"sub\" },",
                               ENTITY_EXAMPLE_DECIDE)},
    {SETTING("commands_topic", TEXT, struct plan_commands, commands_topic),
     .flags = SETTING_DERIVED},
    {SETTING("events_topic", TEXT, struct plan_commands, events_topic), .flags = SETTING_DERIVED},
    {SETTING_ARRAY("commands", LIST, struct plan_commands, items, n), .flags = SETTING_DERIVED,
     .rows = command_rows, .element_size = sizeof(struct plan_command)},
    {0},
};

const struct word word_command = {
    .name = "command",
    .about = "Declares a command of an entity. Commands are read from the topic `JOB.commands` and "
             "decided one at a time.",
    .example = ENTITY_EXAMPLE("", "", ENTITY_EXAMPLE_DECIDE),
    .after = PLACE_ENTITY,
    .returns = PLACE_FILE,
    .settings = settings,
    .size = sizeof(struct plan_commands),
    .traits = {.flags = TRAIT_READ_ONLY | TRAIT_IMMEDIATE},
    .effects = {.key = KEY_REPLACED, .order = ORDER_OF_KEY, .deletions = DELETIONS_ENDED},
    .check = commands_check,
    .explain = commands_explain,
    .runs = &operator_command,
};

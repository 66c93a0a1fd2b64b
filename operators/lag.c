// SPDX-License-Identifier: Apache-2.0
//
// lag, like SQL's LAG: adds fields with the values that expressions had for the previous record of
// the same key. "Previous" is in reading order, so nothing waits. The first record of a key has no
// such fields. A tombstone passes through and is not remembered.
//
// A key's state (cache/keyed.h) is one object with the remembered values. It is tagged with a hash
// of the operator's settings, so each key starts from scratch after the settings change.
#include "operators/cache/keyed.h"
#include "operators/support/cells.h"
#include "operators/support/object_builder.h"
#include "operators/support/mixed_keys.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_key_flow.h"

struct lag_settings {
    struct plan_field *fields;
    int n;
    int64_t ttl_ms; // how long an inactive key is remembered; -1: forever
    bool skip_nil;  // a nil value keeps the previously remembered value
};

struct lag {
    struct operator op;
    struct keyed keyed;
    struct buf packed; // the key's state after the current record
};

static const struct lag_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static struct keyed *keyed_of(struct operator *o)
{
    return &((struct lag *)o)->keyed;
}

static bool is_forgotten(const struct lag *l, const struct keyed_body *b, int64_t time)
{
    return bytes_is_null(b->state) || b->version != (int64_t)l->op.node->own ||
           keyed_expired(&l->keyed, b, time);
}

// Adds the previous record's values to `out`, and packs this record's values into l->packed.
static int exchange(struct lag *l, struct event *ev, const struct value *before,
                    struct value_object *out, struct err *e)
{
    const struct lag_settings *s = settings_of(l->op.node);
    struct arena *a = run_arena(l->op.run);
    struct value_object *state = object_builder_new((size_t)s->n, a);

    for (int i = 0; i < s->n; i++) {
        struct value was = VALUE_OF_MISSING, now;
        int rc = field_eval(&l->op, &s->fields[i].expr, ev, &now, e);

        if (rc == 0 && !value_is_nil(before))
            rc = value_member_token(before, s->fields[i].name, a, &was, e);
        if (rc < 0)
            return cells_blame(e, rc, s->fields[i].name);
        if (field_is_omitted(&l->op, &now))
            now = VALUE_OF_MISSING;
        object_builder_put(out, s->fields[i].name, was);
        object_builder_put(state, s->fields[i].name, s->skip_nil && value_is_nil(&now) ? was : now);
    }
    buf_clear(&l->packed);
    return value_write_state(&(struct value){.type = VALUE_OBJECT, .object = state}, &l->packed, e);
}

// Updates the key's state in b. The old state is copied, since the emitted record points into it.
static int advance(struct lag *l, struct event *ev, struct keyed_body *b, struct value_object *out,
                   struct err *e)
{
    struct arena *a = run_arena(l->op.run);
    struct value before = VALUE_OF_MISSING;
    bool is_new = is_forgotten(l, b, ev->time);
    int rc = 0;

    if (l->keyed.ttl_ms > 0)
        horizon_use_state(&l->op, ev, is_new ? INT64_MIN : b->touched, l->keyed.ttl_ms);
    if (!is_new)
        rc = value_decode(FORMAT_STATE, arena_copy(a, b->state), a, &before, e);
    if (rc == 0)
        rc = exchange(l, ev, &before, out, e);
    b->state = buf_bytes(&l->packed);
    b->version = (int64_t)l->op.node->own;
    if (settings_of(l->op.node)->ttl_ms <= 0)
        b->touched = INT64_MIN;
    else if (ev->time > b->touched)
        b->touched = ev->time;
    return rc;
}

static int lag_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct lag *l = (struct lag *)o;
    struct value_object *out;
    struct keyed_entry *entry = NULL;
    struct keyed_body body;
    int rc;

    (void)input;
    if (value_is_nil(&ev->view.root)) {
        o->late = ON_TIME;
        return operator_emit(o, OUT_MAIN, ev, e);
    }
    rc = object_builder_copy(&ev->view.root, (size_t)settings_of(o->node)->n, run_arena(o->run),
                             &out, e);
    if (rc == 0)
        rc = keyed_find(&l->keyed, &ev->key, &entry, e);
    if (rc == 0)
        rc = keyed_unpack(entry, run_arena(o->run), &body, e);
    if (rc == 0)
        rc = advance(l, ev, &body, out, e);
    if (rc == 0)
        rc = keyed_set(&l->keyed, entry, &body, true, e);
    return rc == 0 ? object_builder_emit(o, ev, out, e) : rc;
}

static int64_t lag_horizon(const struct operator *o, int input)
{
    (void)input;
    return horizon_of_expiry(o, MARK_OLDEST, settings_of(o->node)->ttl_ms);
}

static int lag_open(struct operator *o, struct err *e)
{
    return keyed_open(keyed_of(o), o, settings_of(o->node)->ttl_ms, e);
}

static int lag_resume(struct operator *o, const struct value *key, int64_t since, struct err *e)
{
    (void)since;
    return keyed_resume(&((struct lag *)o)->keyed, key, e);
}

static int lag_flush(struct operator *o, struct err *e)
{
    return keyed_flush(keyed_of(o), e);
}

static void lag_committed(struct operator *o)
{
    keyed_committed(keyed_of(o));
}

static void lag_aborted(struct operator *o)
{
    keyed_aborted(keyed_of(o));
}

static void lag_prefetch(struct operator *o, const uint64_t *hashes, int n)
{
    keyed_prefetch(keyed_of(o), hashes, n);
}

static size_t lag_held(struct operator *o)
{
    return keyed_held(keyed_of(o));
}

static void lag_shrink(struct operator *o, size_t bytes)
{
    keyed_shrink(keyed_of(o), bytes);
}

static void lag_close(struct operator *o)
{
    keyed_close(keyed_of(o));
    buf_deinit(&((struct lag *)o)->packed);
}

static void lag_conditions(const struct operator *o, struct diagnostics *out)
{
    condition_list(&((const struct lag *)o)->keyed.spellings.warning, out);
}

static const struct operator_type operator_lag = {
    .size = sizeof(struct lag),
    .open = lag_open,
    .process = lag_process,
    .hash_key = keyed_hash_key,
    .prefetch = lag_prefetch,
    .watermark = operator_nothing_due,
    .horizon = lag_horizon,
    .due = operator_never_due,
    .touches = keyed_touches,
    .resume = lag_resume,
    .flush = lag_flush,
    .committed = lag_committed,
    .aborted = lag_aborted,
    .held = lag_held,
    .shrink = lag_shrink,
    .conditions = lag_conditions,
    .close = lag_close,
};

// --- the operator definition ---

static struct plan_types lag_gives(struct plan *p, const struct plan_node *n)
{
    const struct type *added = plan_fields_type(p, settings_of(n)->fields, settings_of(n)->n);

    return plan_gives_fields(p, n, added->fields, added->n_fields);
}

// Describes the state's layout. Fields are read by name, so only the number of key parts matters.
static void lag_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_printf(out, "lag %d", n->n_key_names);
}

static void lag_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p, (void)n;
    buf_append_str(out, "  state: 1 row per key");
}

// Tests for an option, such as ttl = "1d", that the user has put among the fields by mistake.
static bool is_meant_as_option(const struct plan_field *f)
{
    return (f->expr.text == NULL && f->expr.fn == NULL) || bytes_eq_str(f->name, "ttl") ||
           bytes_eq_str(f->name, "by");
}

static int lag_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const struct lag_settings *s = settings_of(n);

    if (s->n == 0)
        return plan_reject(p, n->line, e,
                           "in lag: no fields are given: :lag { before = \"amount\" }");
    for (int i = 0; i < s->n; i++)
        if (is_meant_as_option(&s->fields[i]))
            return plan_reject(
                p, n->line, e,
                "in lag: '%.*s' would be a field. The key is set before it and options follow: :by "
                "\"id\" :lag({ before = \"amount\" }, { ttl = \"30d\" })",
                BYTES_FMT(s->fields[i].name));
    return 0;
}

static void lag_shard(struct key_flow_step *s)
{
    const struct lag_settings *x = s->node->settings;

    for (int i = 0; i < x->n; i++)
        key_flow_assign(s, x->fields[i].name, NULL);
}

static void lag_effects(struct declaring *d)
{
    d->effects->of.has_ttl = settings_of(d->node)->ttl_ms >= 0;
}

static void lag_fields(struct declaring *d)
{
    const struct lag_settings *s = settings_of(d->node);

    d->effects->lacks_writes = "for the first record of a key";
    for (int i = 0; i < s->n; i++)
        declare_write(d, (struct field_write){s->fields[i].name, &s->fields[i].expr, false});
}

static const struct setting settings[] = {
    {SETTING_ARRAY("fields", COLUMNS, struct lag_settings, fields, n),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about = "Each field gets the value that its expression had for the previous record. `num(x)` "
              "or a schema keeps a bad value from being remembered and failing the next record."},
    {SETTING("ttl", DURATION, struct lag_settings, ttl_ms),
     .flags = SETTING_POSITIVE | SETTING_WHEN, .fallback = -1,
     .about = "The previous record expires once it is this much older than the next record or the "
              "watermark.",
     .example = ":lag({ before = \"amount\" }, { ttl = \"10m\" }) :select { \"id\", \"before\" }"},
    {SETTING("skip_nil", FLAG, struct lag_settings, skip_nil),
     .about = "Each field gets the last value that was not nil.",
     .example =
         ":lag({ before = \"amount\" }, { skip_nil = true }) :select { \"id\", \"before\" }"},
    {0},
};

const struct word word_lag = {
    .name = "lag",
    .about = "Adds fields with values of the previous record of the same key, in reading order and "
             "not by event time. They are nil for a key's first record. A record needs a key, and "
             "a tombstone passes through without being remembered. `:where \"amount ~= before\"` "
             "then keeps only changes, and a second `:lag` looks two records back.",
    .example = ":lag { before = \"amount\" } :select { \"id\", change = \"amount - before\" }",
    .settings = settings,
    .size = sizeof(struct lag_settings),
    .traits = {.flags = TRAIT_KEEPS_FIELDS | TRAIT_IMMEDIATE,
               .for_events = "lag is",
               .rules = RULE_BIT(RULE_NULLS)},
    .effects = {.key = KEY_KEPT,
                .order = ORDER_OF_KEY,
                .deletions = DELETIONS_KEPT,
                .state = KEY_ORDER_REPLACES},
    .tables = lag_effects,
    .fields = lag_fields,
    .check = lag_check,
    .gives = lag_gives,
    .shape = lag_shape,
    .state_has_own_hash = true,
    .details = lag_details,
    .shard = lag_shard,
    .lint = lint_mixed_keys,
    .runs = &operator_lag,
};

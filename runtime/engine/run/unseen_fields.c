// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/run/unseen_fields.h"

#include <stdio.h>

#include "runtime/base/heap.h"
#include "runtime/base/lookalike.h"
#include "runtime/base/suggest.h"
#include "runtime/engine/job_parts.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/effects/expected_fields.h"
#include "runtime/record/cleared_fields.h"

enum {
    RECORDS_IF_SIMILAR = 20,
    RECORDS_OTHERWISE = 1000,
    LOOKUPS_MAX = 100000,
    NESTED_VALUES_MAX = 256, // searched in one record for a field at any depth
    FIELD_NAME_SIZE = 64,
};

struct watched_field {
    const struct expected_field *is;
    int node, source; // the reader, and where its records begin
    int in_case;      // the index of the case of :match, or -1
    bool is_open, is_open_at_source;
    int64_t n_lookups, n_source_lookups; // at the reader, and at the source
    int64_t n_lacking;
    struct suggestion closest;
    bool is_very_similar; // `closest` is hardly a field of its own
};

enum sighting { SIGHTING_NONE, SIGHTING_LACKS, SIGHTING_HAS }; // NONE: the record proves nothing

struct field_lookup {
    const struct unseen_fields *all;
    struct watched_field *field;
    struct arena *arena;
    bool compares_names;
    int n_values;
};

struct unseen_fields *unseen_fields_new(const struct plan *p)
{
    struct unseen_fields *u = heap_zalloc(sizeof *u);

    u->plan = p;
    arena_init(&u->arena);

    const struct expected_field *all = expected_fields(p, &u->arena);
    for (const struct expected_field *x = all; x != NULL; x = x->next)
        u->n++;
    u->fields = arena_alloc(&u->arena, (size_t)(u->n + 1) * sizeof *u->fields);
    for (const struct expected_field *x = all; x != NULL; x = x->next)
        u->fields[u->n_open++] = (struct watched_field){
            .is = x,
            .node = (int)(x->node - p->nodes),
            .source = (int)(plan_origin(p, x->node) - p->nodes),
            .in_case = x->in_case != NULL ? (int)(x->in_case - x->node->match.cases) : -1,
            .is_open = true,
            .is_open_at_source = true,
            .closest.name = arena_printf(&u->arena, "%.*s", BYTES_FMT(x->name))};
    u->n_at_sources = u->n;
    return u;
}

void unseen_fields_free(struct unseen_fields *u)
{
    if (u != NULL)
        arena_deinit(&u->arena);
    heap_free(u);
}

void job_share_unseen_fields(struct job *j, struct unseen_fields *u)
{
    unseen_fields_free(j->run.unseen);
    u->is_shared = u->has_begun = u->is_first_run = true;
    j->run.unseen =
        bytes_eq(j->plan->code, u->plan->code) && j->plan->n_nodes == u->plan->n_nodes ? u : NULL;
}

// --- similar names ---

static bool is_also_read(const struct field_lookup *l, struct bytes name)
{
    for (const struct watched_field *f = l->all->fields; f < l->all->fields + l->all->n; f++)
        if (f->node == l->field->node && bytes_eq(f->is->name, name))
            return true;
    return false;
}

static void compare_name(const struct field_lookup *l, struct bytes name)
{
    struct watched_field *f = l->field;
    struct suggestion s = {.name = f->closest.name};
    char text[FIELD_NAME_SIZE];

    if (name.n >= sizeof text || f->is_very_similar)
        return;
    snprintf(text, sizeof text, "%.*s", BYTES_FMT(name));
    bool looks_alike = name_looks_like(f->is->name, name);

    if (looks_alike)
        s.distance = 1;
    else
        suggest(&s, text);
    if (s.distance == 0)
        return;
    f->is_very_similar = looks_alike && !is_also_read(l, name);
    if (f->is_very_similar || f->closest.distance == 0 || s.distance < f->closest.distance) {
        f->closest.distance = s.distance;
        memcpy(f->closest.best, text, sizeof text);
    }
}

// --- records ---

// Looks at each name of an object, and for a field at any depth also at the values inside.
static enum sighting search_names(struct field_lookup *l, const struct value *of)
{
    const struct expected_field *x = l->field->is;
    enum sighting result = value_is_object(of) ? SIGHTING_LACKS : SIGHTING_NONE;
    struct value_iter it;
    struct value v;
    struct bytes name;

    value_iter_init(&it, of, l->arena);
    while (value_iter_token(&it, &name, &v, NULL) == 1) {
        // The path a.b also reads a field that is named "a.b".
        if (bytes_starts(name, x->name) && (name.n == x->name.n || name.p[x->name.n] == '.'))
            return SIGHTING_HAS;
        if (l->compares_names && name.n > 0)
            compare_name(l, name);
        if (!x->is_at_any_depth)
            continue;
        if (++l->n_values > NESTED_VALUES_MAX)
            return SIGHTING_NONE;

        bool is_nested = value_is_object(&v) || value_is_array(&v);
        enum sighting inner = is_nested ? search_names(l, &v) : SIGHTING_NONE;
        if (inner == SIGHTING_HAS)
            return inner;
        result = inner == SIGHTING_LACKS ? inner : result;
    }
    return l->n_values > NESTED_VALUES_MAX ? SIGHTING_NONE : result;
}

// Moves *at to a field or an element, and returns false if it cannot have one.
static bool step_into(struct field_lookup *l, struct view *record, struct value *at,
                      struct path_step step)
{
    struct value of = *at;

    if (bytes_is_null(step.name))
        return value_is_array(&of) && value_element_token(&of, step.index, l->arena, at, NULL) == 0;
    if (!value_is_object(&of))
        return false;
    if (record != NULL && record->arena != NULL)
        return view_member_token(record, step.name, at, NULL) == 0;
    return value_member_token(&of, step.name, l->arena, at, NULL) == 0;
}

static enum sighting look_up(struct field_lookup *l, struct view *record)
{
    const struct expected_field *x = l->field->is;
    struct value parent = record->root, v;

    for (size_t i = 0; i < x->n_parent; i++, record = NULL)
        if (!step_into(l, record, &parent, x->parent[i]))
            return SIGHTING_NONE;
    if (x->is_at_any_depth && value_is_array(&parent))
        return search_names(l, &parent);
    v = parent;
    if (!step_into(l, record, &v, (struct path_step){.name = x->name}) || value_is_cleared(&v))
        return SIGHTING_NONE;
    if (v.type != VALUE_MISSING)
        return SIGHTING_HAS;
    return l->compares_names || x->is_at_any_depth ? search_names(l, &parent) : SIGHTING_LACKS;
}

// Returns whether a table's column is filled from a field of this name, at this line or at any (0).
static bool is_column_name(const struct plan *p, struct bytes name, int line)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        for (size_t i = 0; i < n->effects->n_uses && (line == 0 || n->line == line); i++)
            if (n->effects->uses[i].role == ROLE_COLUMN && n->effects->uses[i].expr == NULL &&
                bytes_eq(n->effects->uses[i].name, name))
                return true;
    return false;
}

static bool is_due(const struct unseen_fields *u, const struct watched_field *f)
{
    if (!f->is_open || f->n_lacking < RECORDS_IF_SIMILAR)
        return false;
    if (f->n_lacking < RECORDS_OTHERWISE) // a column's own warning takes that long, and comes first
        return f->is_very_similar && !is_column_name(u->plan, f->is->name, 0);
    return f->is_very_similar || (!f->is->is_conditional && u->is_first_run);
}

static void check_field(struct run *r, struct watched_field *f, bool is_reader, struct event *ev)
{
    struct field_lookup l = {.all = r->unseen,
                             .field = f,
                             .arena = ev->view.arena != NULL ? ev->view.arena : r->arena,
                             .compares_names = is_reader && f->n_lacking < RECORDS_OTHERWISE};
    enum sighting sighting = look_up(&l, &ev->view);
    int64_t n_lookups = is_reader ? ++f->n_lookups : ++f->n_source_lookups;

    f->n_lacking += is_reader && sighting == SIGHTING_LACKS;
    if (sighting != SIGHTING_HAS && (n_lookups != LOOKUPS_MAX || is_due(r->unseen, f)))
        return;
    // A reader that gets few records keeps its check, but no longer costs anything at the source.
    r->unseen->n_at_sources -= f->is_open_at_source;
    f->is_open_at_source = false;
    if (sighting == SIGHTING_HAS || is_reader) {
        f->is_open = false;
        r->unseen->n_open--;
    }
}

bool unseen_fields_note(struct run *r, const struct plan_node *n, const struct plan_case *c,
                        struct event *ev)
{
    struct unseen_fields *u = r->unseen;
    int node = (int)(n - r->plan->nodes), in_case = c != NULL ? (int)(c - n->match.cases) : -1;
    bool is_needed = false;

    if (u == NULL || r->probe != 0)
        return u != NULL;
    for (struct watched_field *f = u->fields; f < u->fields + u->n; f++) {
        bool is_reader = f->node == node && f->in_case == in_case;

        if (!(is_reader ? f->is_open : f->is_open_at_source && f->source == node))
            continue;
        check_field(r, f, is_reader, ev);
        is_needed = true;
    }
    return is_needed;
}

// --- reports ---

static void report_field(const struct watched_field *f, struct diagnostic_place at,
                         const char *records)
{
    const struct expected_field *x = f->is;
    struct suggestion closest = f->closest;
    struct buf what = BUF_EMPTY;

    buf_printf(&what, "%s%s reads the field '", x->node->n_inputs > 0 ? ":" : "",
               plan_node_word(x->node));
    for (size_t i = 0; i < x->n_parent && !x->is_at_any_depth; i++) {
        if (bytes_is_null(x->parent[i].name))
            buf_printf(&what, "[%lld]", (long long)x->parent[i].index);
        else
            buf_printf(&what, "%s%.*s", i > 0 ? "." : "", BYTES_FMT(x->parent[i].name));
    }
    buf_printf(&what, "%s%.*s'", x->n_parent > 0 && !x->is_at_any_depth ? "." : "",
               BYTES_FMT(x->name));
    if (x->is_at_any_depth)
        buf_printf(&what, " inside '%.*s'", BYTES_FMT(x->parent[0].name));
    if (x->in_case != NULL)
        buf_printf(&what, " in the case %.*s",
                   BYTES_FMT(bytes_is_null(x->in_case->type) ? BYTES_LIT("_") : x->in_case->type));
    at.line = x->node->line;
    (void)diagnostic_report(CODE("field-never-seen"), at,
                            "%s, which %s has had%s, so it gets nil. Correct the name; if the "
                            "field is optional, give it a default with `or`",
                            buf_cstr(&what), records, suggest_text(&closest));
    buf_deinit(&what);
}

static bool is_reported_as_column(const struct unseen_fields *u, const struct watched_field *f,
                                  const struct diagnostics *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->items[i].kind == CODE("column-never-filled") && f->is->n_parent == 0 &&
            is_column_name(u->plan, f->is->name, list->items[i].line))
            return true;
    return false;
}

void unseen_fields_conditions(const struct unseen_fields *u, struct diagnostics *out)
{
    if (u == NULL || u->is_shared || u->n_open == 0)
        return;
    for (const struct watched_field *f = u->fields; f < u->fields + u->n; f++)
        if (is_due(u, f) && !is_reported_as_column(u, f, out))
            report_field(f, (struct diagnostic_place){.list = out, .file = u->plan->file},
                         u->is_first_run ? "no record" : "no record since the job's start");
}

void unseen_fields_report_tests(const struct unseen_fields *u, bool has_failed)
{
    struct diagnostic_place at = {.about.job = u->plan->job, .file = u->plan->file};

    for (const struct watched_field *f = u->fields; f < u->fields + u->n; f++) {
        bool is_likely = f->is_very_similar || (has_failed && !f->is->is_conditional);

        if (f->is_open && f->n_lacking > 0 && (is_likely || is_due(u, f)))
            report_field(f, at, "no record of the tests");
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// The differences between the operators of two plans. Each operator that is new, gone or changed is
// one difference. Its class is that of its worst effect: on the rows that it keeps, or on the rows
// of anything that it feeds. An operator without state that only feeds new or removed operators
// leaves that effect to their differences.
// Nor is it a difference that branches begin or cease to share such an operator.
//
// The hashes have the last word: an operator that keeps rows and whose inputs mean something
// else is a rebuild, whether or not a cause was found (streams that were joined up another way).
#include "projections/deploy/differences_parts.h"
#include "projections/deploy/new_results.h"
#include "projections/deploy/protobuf_names.h"
#include "projections/deploy/view_outputs.h"
#include "runtime/plan/changelogs/plan_changelog_analysis.h"
#include "runtime/record/json_get.h"

#include <string.h>

static bool is_kind(const struct sketch_node *n, const char *kind)
{
    return strcmp(n->kind, kind) == 0;
}

// Numbers of another format cannot be compared: then the texts are all there is to compare, and
// functions count as the same.
static bool means_the_same(struct finding *f, const struct sketch_node *was,
                           const struct sketch_node *is)
{
    if (f->was->format == f->is->format)
        return was->own == is->own;
    return settings_text(f->arena, is->settings, &was->config, &is->config, SETTINGS_TEXTS)[0] == 0;
}

static bool reads_the_same(struct finding *f, const struct sketch_node *was,
                           const struct sketch_node *is)
{
    if (f->was->format == f->is->format && was->input == is->input)
        return true;
    if (was->n_inputs != is->n_inputs)
        return false;
    for (int i = 0; i < is->n_inputs; i++)
        if (strcmp(f->was->nodes[was->inputs[i].node].id, f->is->nodes[is->inputs[i].node].id) !=
                0 ||
            strcmp(was->inputs[i].port, is->inputs[i].port) != 0)
            return false;
    return true;
}

// The first operator after the one at `from` in `o` that keeps rows and stands in the other
// sketch too; NULL when there is none.
static const struct sketch_node *keeper_behind(struct finding *f, const struct sketch *o,
                                               const struct sketch *other, int from)
{
    bool *reached = sketch_dependents(o, from, f->arena);

    for (int i = from + 1; i < o->n_nodes; i++)
        if (reached[i] && o->nodes[i].stateful && sketch_find_node(other, o->nodes[i].id) >= 0)
            return &o->nodes[i];
    return NULL;
}

static bool feeds_any_of(struct finding *f, const struct sketch *o, const struct sketch *other,
                         int from)
{
    bool *reached = sketch_dependents(o, from, f->arena);

    for (int i = from + 1; i < o->n_nodes; i++)
        if (reached[i] && sketch_find_node(other, o->nodes[i].id) >= 0)
            return true;
    return false;
}

static void node_differs(struct finding *f, const struct sketch_node *n, struct difference d)
{
    d.what = "operator";
    d.name = n->id;
    d.subject = arena_printf(f->arena, "`%s`", n->kind);
    if (d.sign != '-')
        d.line = n->line;
    else if (n->line > 0)
        d.subject = arena_printf(f->arena, "%s (formerly on line %d)", d.subject, n->line);
    finding_add(f, &d);
}

void finding_feeds_keeper(struct finding *f, struct difference *d, const struct sketch_node *keeper)
{
    const struct sketch_node *now = &f->is->nodes[sketch_find_node(f->is, keeper->id)];

    d->class = UPGRADE_REBUILD;
    d->from_now = true;
    d->why =
        arena_printf(f->arena, "it feeds `%s` on line %d, whose state comes from the old logic",
                     now->kind, now->line);
}

// --- new ---

// Returns the changelog() whose rows a new output gets, if its table may have rows already.
static const struct plan_node *filled_changelog_of(struct finding *f, int i)
{
    const struct plan *p = f->is->plan;

    if (p == NULL || !plan_node_has(&p->nodes[i], TRAIT_SINK))
        return NULL;
    for (int k = 0; k < i; k++) {
        const struct plan_node *n = &p->nodes[k];

        if (plan_is_table_changelog(n) && plan_rows_reach(p, i, k) &&
            sketch_find_table(f->was, n->changes.name) != NULL)
            return n;
    }
    return NULL;
}

static bool published_to(struct finding *f, const struct sketch_node *to)
{
    const char *topic = json_get_text(&to->config, "topic", "", f->arena);

    for (const struct sketch_node *n = f->was->nodes; n < f->was->nodes + f->was->n_nodes; n++)
        if (is_kind(n, "to") &&
            strcmp(json_get_text(&n->config, "topic", "", f->arena), topic) == 0)
            return true;
    return false;
}

static void new_node(struct finding *f, int i)
{
    const struct sketch_node *n = &f->is->nodes[i], *keeper = keeper_behind(f, f->is, f->was, i);
    struct difference d = {.class = UPGRADE_FROM_NOW, .sign = '+', .text = "is new", .why = ""};
    bool ends = is_kind(n, "to"), starts = n->n_inputs == 0;
    const char *of_view = ends ? view_outputs_explain(f->was, f->is, i, f->arena) : NULL;
    const struct plan_node *rows = filled_changelog_of(f, i);

    if (rows != NULL && ends && sketch_retracts(n) && published_to(f, n)) {
        d.class = UPGRADE_REBUILD;
        d.from_now = true;
        d.why = arena_printf(f->arena, "it could not retract the rows of %s that the topic has",
                             rows->changes.name);
    } else if (of_view != NULL)
        d.text = of_view;
    else if (keeper != NULL)
        finding_feeds_keeper(f, &d, keeper);
    else if (n->stateful) {
        d.class = UPGRADE_REBUILD;
        d.from_now = !is_kind(n, "entity"); // the topic may have events of it
        d.why = "it would begin empty";
    } else if (rows != NULL && !(ends && published_to(f, n)))
        d.text = arena_printf(f->arena, "is new, but lacks the existing rows of %s%s",
                              rows->changes.name,
                              ends ? ": to publish them, use the changelog() of a new materialized "
                                     "view that selects from it"
                                   : "");
    else if (ends)
        d.why = "earlier records are not published";
    else if (sketch_is_output(n, f->arena))
        d.why = "earlier records are not delivered";
    else if (is_kind(n, "from"))
        d.why = "it is read from its start";
    else if (!starts && !feeds_any_of(f, f->is, f->was, i))
        return;
    node_differs(f, n, d);
}

// --- changed ---

// Of an operator that keeps rows and means something else.
static void changed_keeper(struct finding *f, struct difference *d, const struct sketch_node *was,
                           const struct sketch_node *is)
{
    bool process = is_kind(is, "process");
    struct value upgrade = json_get(&is->config, "upgrade", f->arena);

    d->class = UPGRADE_REBUILD;
    d->from_now = was->shape == is->shape;
    d->why = d->from_now ? "its state comes from the old logic" : "its state has the old layout";
    if (is_kind(is, "entity"))
        d->from_now = false; // states from two definitions would decide differently
    if (!process)
        return;
    if (was->shape == is->shape || value_is_object(&upgrade)) {
        d->class = UPGRADE_IN_PLACE;
        d->why = was->shape == is->shape ? "the state is kept" : "upgrade converts the old states";
    } else {
        d->from_now = false;
        d->remedy = "Give it an `upgrade` function";
        d->why = "the initial state has a different shape, and there is no upgrade for old states";
    }
}

static void gains_results(struct finding *f, struct difference *d, int i)
{
    struct new_results found = new_results_find(f->was, f->is, i, f->arena);

    if (found.is_new == NULL)
        return;
    d->from_now = found.refusal == NULL;
    if (d->from_now)
        d->short_why = found.has_other_changes ? "its state comes from the old logic"
                                               : "a new result would lack the earlier records";
    d->why =
        !d->from_now
            ? found.refusal
            : arena_printf(f->arena,
                           "%s--from-now keeps its results, and counts only records "
                           "from now on for %s; a new version recomputes all "
                           "results, even with carry",
                           found.has_other_changes ? "its state comes from the old logic; " : "",
                           found.names);
}

// Adds a difference for each result that an aggregate can lose in place.
static void loses_results(struct finding *f, const struct lost_results *lost,
                          const struct sketch_node *n)
{
    const char *table = json_get_text(&n->config, "table", "", f->arena);
    const struct sketch_table *was = sketch_find_table(f->was, table),
                              *is = sketch_find_table(f->is, table);

    for (const char **name = lost->names; *name != NULL; name++) {
        bool is_column = was != NULL && is != NULL && sketch_find_column(was, *name) != NULL &&
                         sketch_find_column(is, *name) == NULL;
        const char *deleted =
            is_column ? finding_name_column(f, table, *name)
                      : arena_printf(f->arena, "result %s of `%s` on line %d", *name, n->kind,
                                     n->line);

        node_differs(f, n,
                     (struct difference){.class = UPGRADE_REBUILD,
                                         .from_now = true,
                                         .sign = '~',
                                         .text = arena_printf(f->arena, "result %s is gone", *name),
                                         .why = "its values would be lost",
                                         .deleted = deleted});
    }
}

// Tests whether a duration for which the operator keeps something has grown. -1 means forever.
static bool keeps_longer(struct finding *f, const struct sketch_node *was,
                         const struct sketch_node *is, const char *name)
{
    const struct setting *s = is->settings != NULL ? settings_find(is->settings, name) : NULL;
    const char *member = arena_printf(f->arena, "%s_ms", name);
    int64_t fallback = s != NULL ? s->fallback : -1;
    int64_t old = json_get_int(&was->config, member, fallback, f->arena),
            new = json_get_int(&is->config, member, fallback, f->arena);

    return old >= 0 && (new < 0 || new > old);
}

static void changed_node(struct finding *f, const struct sketch_node *was, int i)
{
    const struct sketch_node *is = &f->is->nodes[i], *keeper = keeper_behind(f, f->is, f->was, i);
    struct difference d = {.class = UPGRADE_FROM_NOW, .sign = '~', .why = ""};

    d.text = settings_text(f->arena, is->settings, &was->config, &is->config, SETTINGS_MEANING);
    if (d.text[0] == 0)
        d.text = "its logic has changed";
    else
        d.short_text =
            settings_text(f->arena, is->settings, &was->config, &is->config, SETTINGS_FIRST);
    if (is->stateful || was->stateful)
        changed_keeper(f, &d, was, is);
    gains_results(f, &d, i);
    if (was->lost != NULL && was->lost->refusal != NULL) {
        d.why = was->lost->refusal;
    } else if (was->lost != NULL) {
        loses_results(f, was->lost, is);
        if (!was->lost->has_other_changes)
            return;
        d.from_now = true;
        d.why = "its state comes from the old logic";
    }
    if (keeper != NULL && d.class != UPGRADE_REBUILD)
        finding_feeds_keeper(f, &d, keeper);
    if (is_kind(is, "command")) {
        d.class = UPGRADE_IN_PLACE;
        d.text = "its commands have changed";
        d.why = WHY_COMMANDS;
    }
    if (d.class == UPGRADE_FROM_NOW)
        d.why = "earlier results are not recomputed";
    node_differs(f, is, d);
}

static void changed_timing(struct finding *f, const struct sketch_node *was,
                           const struct sketch_node *is)
{
    const char *text =
        settings_text(f->arena, is->settings, &was->config, &is->config, SETTINGS_TIMING);
    const char *why = keeps_longer(f, was, is, "ttl")            ? WHY_EXPIRED_RESULTS
                      : keeps_longer(f, was, is, "keep_results") ? WHY_EXPIRED
                                                                 : "";

    if (text[0])
        node_differs(f, is,
                     (struct difference){.class = UPGRADE_IN_PLACE,
                                         .sign = '~',
                                         .text = text,
                                         .why = why,
                                         .lacks_expired = why[0] != 0});
}

// An earlier leat took the versions of a row for events.
static void begins_to_remember(struct finding *f, const struct sketch_node *was,
                               const struct sketch_node *is)
{
    bool counts = is_kind(is, "aggregate");

    if (!sketch_retracts(is) || sketch_retracts(was))
        return;
    node_differs(f, is,
                 (struct difference){
                     .class = UPGRADE_FROM_NOW,
                     .sign = '~',
                     .text = counts ? "each changelog row counts once, with its current value"
                                    : "changelog rows that no longer arrive here are retracted",
                     .why = counts ? "earlier counts are kept: a new version recounts them"
                            : is_kind(is, "http")
                                ? "remove earlier stale rows at the receiver"
                                : "earlier rows are kept: a new version corrects them"});
}

// A lost name is a rebuild even without state, because a comparison with it would never match.
static void changed_names(struct finding *f, const struct sketch_node *was, int i)
{
    const struct sketch_node *is = &f->is->nodes[i];
    struct difference d = {.sign = '~', .text = protobuf_name_lost(was, is, f->arena)};

    if (d.text != NULL) {
        d.class = UPGRADE_REBUILD;
        d.from_now = true;
        d.why = "the job's code, tables or state may have the old name";
    } else if (keeper_behind(f, f->is, f->was, i) != NULL) {
        d.class = UPGRADE_FROM_NOW;
        d.text = protobuf_symbol_added(was, is, f->arena);
        d.why = "if records already had it, a new version corrects their results";
    }
    if (d.text != NULL)
        node_differs(f, is, d);
}

// Counts the sorts that compete for an id: those on the same path, and those downstream of them.
static int count_rivals(const struct sketch *o, const char *id)
{
    const char *number = strrchr(id, '#');
    bool is_numbered = number != NULL && strchr(number, '/') == NULL;
    size_t stem = is_numbered ? (size_t)(number - id) : strlen(id);
    int n = 0;

    for (int i = 0; i < o->n_nodes; i++)
        n += is_kind(&o->nodes[i], "sort") && strncmp(o->nodes[i].id, id, stem) == 0;
    return n;
}

// When a sort is added or removed, its id may pass to another one, along with the buffered records.
static void changed_place(struct finding *f, int old, int i)
{
    const struct sketch_node *is = &f->is->nodes[i];

    if (!is_kind(is, "sort") || (f->is->plan != NULL && f->is->plan->nodes[i].name != NULL) ||
        count_rivals(f->was, is->id) == count_rivals(f->is, is->id) ||
        (reads_the_same(f, &f->was->nodes[old], is) &&
         sketch_shared_outputs(f->was, old, f->is, f->arena) ==
             sketch_shared_outputs(f->is, i, f->was, f->arena)))
        return;
    struct difference d = {.class = UPGRADE_REBUILD,
                           .sign = '~',
                           .text = "is now at another place",
                           .short_text = "it is now at another place",
                           .why = "its buffered records would be emitted there"};

    node_differs(f, is, difference_checked(d, f->is->edition));
}

// --- gone ---

// Tests whether an operator may have timers, windows or records that it has yet to emit.
static bool may_wait(struct finding *f, int node)
{
    const struct sketch_node *n = &f->was->nodes[node];
    struct value timer = json_get(&n->config, "timer", f->arena);

    if (is_kind(n, "aggregate"))
        return strcmp(json_get_text(&n->config, "window", "", f->arena), "last") == 0 ||
               sketch_has_final_reader(f->was, node);
    if (is_kind(n, "join") && n->n_inputs > 1)
        return strcmp(json_get_text(&n->config, "join", "", f->arena), "inner") != 0;
    if (is_kind(n, "join"))
        return strcmp(json_get_text(&n->config, "with", "", f->arena), "as-of") == 0 &&
               json_get_int(&n->config, "wait_ms", -1, f->arena) >= 0;
    return is_kind(n, "sort") || (is_kind(n, "process") && value_is_object(&timer));
}

static void gone_node(struct finding *f, int i)
{
    const struct sketch_node *n = &f->was->nodes[i], *keeper = keeper_behind(f, f->was, f->is, i);
    struct difference d = {.class = UPGRADE_FROM_NOW, .sign = '-', .text = "is gone", .why = ""};

    // --from-now alone must not drop what waits. The queue of a temporal join has no shape.
    if ((keeper != NULL || n->shape == 0) && may_wait(f, i)) {
        struct difference waiting = d;

        waiting.class = UPGRADE_REMOVED;
        waiting = difference_checked(waiting, f->is->edition);
        waiting.why = waiting.is_warning ? "what it has yet to emit is lost"
                                         : "what it has yet to emit is deleted";
        node_differs(f, n, waiting);
    }
    if (keeper != NULL)
        finding_feeds_keeper(f, &d, keeper);
    else if (n->shape != 0) {
        d.class = UPGRADE_REMOVED;
        d.why = "its state is deleted";
    } else if (n->stateful) {
        d.why = "the rows it has written are kept";
    } else if (is_kind(n, "to"))
        d.why = "the records it has published are kept";
    else if (is_kind(n, "from"))
        d.why = "its offsets are kept, in case it is added again";
    else if (n->n_inputs > 0 && !feeds_any_of(f, f->was, f->is, i))
        return;
    node_differs(f, n, d);
}

// --- all ---

// Tests whether the node, or one that it depends on, has a difference of at least that class.
static bool is_covered(struct finding *f, const char *id, int from, enum upgrade_class class)
{
    for (int i = from; i < f->out->n; i++) {
        const struct difference *d = &f->out->items[i];
        const struct sketch *o = d->sign == '-' ? f->was : f->is;
        int cause = sketch_find_node(o, d->name), here = sketch_find_node(o, id);

        if (d->class >= class && cause >= 0 && here >= 0 &&
            sketch_dependents(o, cause, f->arena)[here])
            return true;
    }
    return false;
}

// An inherited id stays with an operator that moves to another stream, or gets another key.
static void check_input(struct finding *f, const struct sketch_node *was,
                        const struct sketch_node *is, int from)
{
    bool inherits = f->is->plan != NULL && f->is->plan->is_automatic;
    struct difference d = {.class = UPGRADE_REBUILD, .sign = '~', .text = "its input has changed"};

    if (inherits && was->own == is->own && was->shape != is->shape) {
        d.why = "its state has the old key";
    } else if (is->stateful && !is_covered(f, is->id, from, UPGRADE_REBUILD)) {
        d.from_now = true;
        d.why = "its state comes from the old logic";
    } else if (inherits && sketch_is_output(is, f->arena) &&
               !is_covered(f, is->id, from, UPGRADE_IN_PLACE)) {
        d.class = UPGRADE_FROM_NOW;
        d.why = "earlier results are not recomputed";
    } else {
        return;
    }
    node_differs(f, is, d);
}

static void check_inputs(struct finding *f, int from)
{
    for (int i = 0; i < f->is->n_nodes && f->was->format == f->is->format; i++) {
        int old = sketch_find_node(f->was, f->is->nodes[i].id);

        if (old >= 0 && f->was->nodes[old].input != f->is->nodes[i].input)
            check_input(f, &f->was->nodes[old], &f->is->nodes[i], from);
    }
}

void find_nodes(struct finding *f)
{
    int from = f->out->n;

    for (int i = 0; i < f->is->n_nodes; i++) {
        int old = sketch_find_node(f->was, f->is->nodes[i].id);
        if (old < 0) {
            if (!sketch_has_equivalent(f->is, i, f->was))
                new_node(f, i);
        } else {
            if (!means_the_same(f, &f->was->nodes[old], &f->is->nodes[i]))
                changed_node(f, &f->was->nodes[old], i);
            changed_timing(f, &f->was->nodes[old], &f->is->nodes[i]);
            changed_names(f, &f->was->nodes[old], i);
            changed_place(f, old, i);
            begins_to_remember(f, &f->was->nodes[old], &f->is->nodes[i]);
        }
    }
    for (int i = 0; i < f->was->n_nodes; i++)
        if (sketch_find_node(f->is, f->was->nodes[i].id) < 0 &&
            !sketch_has_equivalent(f->was, i, f->is))
            gone_node(f, i);
    check_inputs(f, from);
}

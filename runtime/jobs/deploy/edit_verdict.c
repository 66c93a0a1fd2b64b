// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/edit_verdict.h"

#include <string.h>

#include "runtime/base/plural.h"
#include "runtime/plan/entities/plan_entities.h"

#define CHANGE(change) (1U << (unsigned)(change))
#define EXISTING (CHANGE(PART_KEPT) | CHANGE(PART_CHANGED))

#define PENDING_TOO ". Its timers and open windows may be lost or published again"

// Selects parts by their change, and optionally by their input.
struct part_filter {
    unsigned changes;
    enum { ANY_INPUT, LOST_INPUT, WHOLE_INPUT } input;
};

struct deciding {
    const struct edit_reach *reach;
    const struct deploy_wish *wish;
    struct edit_verdict *out;
    struct arena arena;
};

bool method_builds(enum deployment_method method)
{
    return method == METHOD_CARRY || method == METHOD_RECOMPUTE || method == METHOD_BACK;
}

static bool selects(struct part_filter f, const struct edit_part *x)
{
    return (f.changes & CHANGE(x->change)) != 0 &&
           (f.input == ANY_INPUT || x->is_lost == (f.input == LOST_INPUT));
}

static int count(const struct edit_reach *r, struct part_filter f, bool only_tables)
{
    int n = 0;

    for (const struct edit_part *x = r->parts; x < r->parts + r->n_parts; x++) {
        n += selects(f, x) && (x->table != NULL || !only_tables);
    }
    return n;
}

static bool has(const struct edit_reach *r, unsigned changes, bool lost)
{
    return count(r, (struct part_filter){changes, lost ? LOST_INPUT : ANY_INPUT}, false) > 0;
}

// Returns the selected parts as "table a, table b and table c", or NULL if there are none.
static const char *names(struct deciding *d, struct part_filter f, bool only_tables)
{
    const struct edit_reach *r = d->reach;
    int left = count(r, f, only_tables);
    struct buf text = BUF_EMPTY;

    for (const struct edit_part *x = r->parts; x < r->parts + r->n_parts; x++) {
        if (selects(f, x) && (x->table != NULL || !only_tables)) {
            left--;
            buf_printf(&text, "%s%s", x->subject, left > 1 ? ", " : left == 1 ? " and " : "");
        }
    }
    return text.n > 0 ? arena_move_str(&d->arena, &text) : NULL;
}

// Tests whether a difference deletes values in place that no earlier one has named.
static bool deletes_more(const struct differences *all, const struct difference *x)
{
    for (const struct difference *y = all->items; x->deleted != NULL && y < x; y++) {
        if (y->deleted != NULL && strcmp(y->deleted, x->deleted) == 0) {
            return false;
        }
    }
    return x->deleted != NULL;
}

static int count_deleted(const struct differences *all)
{
    int n = 0;

    for (const struct difference *x = all->items; x < all->items + all->n; x++) {
        n += deletes_more(all, x);
    }
    return n;
}

// Returns the columns and results that the edit would delete from now on, or NULL.
static const char *deleted_names(struct deciding *d)
{
    const struct differences *all = &d->reach->compared.differences;
    int left = count_deleted(all);
    struct buf text = BUF_EMPTY;

    for (const struct difference *x = all->items; all->from_now && x < all->items + all->n; x++) {
        if (deletes_more(all, x)) {
            left--;
            buf_printf(&text, "%s%s", x->deleted, left > 1 ? ", " : left == 1 ? " and " : "");
        }
    }
    return text.n > 0 ? arena_move_str(&d->arena, &text) : NULL;
}

// --- the method ---

static enum deployment_method build_method(const struct edit_reach *r, bool recompute)
{
    bool has_entities = plan_commands(r->plan) != NULL ||
                        (r->old_plan != NULL && plan_commands(r->old_plan) != NULL);

    return recompute || has_entities ? METHOD_RECOMPUTE : METHOD_CARRY;
}

// Returns the changes of the existing parts that the method computes again.
static unsigned recomputed_by(enum deployment_method method)
{
    return method == METHOD_RECOMPUTE ? EXISTING : CHANGE(PART_CHANGED);
}

static enum deployment_method choose_method(const struct edit_reach *r,
                                            const struct deploy_wish *wish)
{
    enum deployment_method build = build_method(r, wish->recompute);
    bool loses_results = has(r, recomputed_by(build), true);

    if (r->compared.unused) {
        return METHOD_IN_PLACE;
    }
    if (wish->recompute) {
        return build;
    }
    if (!r->needs_version) {
        return r->adds_column && !loses_results && !wish->from_now ? build : METHOD_IN_PLACE;
    }
    bool may_keep_rows = r->compared.differences.from_now &&
                         (wish->is_rollback || count_deleted(&r->compared.differences) == 0);

    return wish->from_now || (loses_results && may_keep_rows) ? METHOD_FROM_NOW : build;
}

bool edit_verdict_needs_losses(const struct edit_reach *r, const struct deploy_wish *wish)
{
    return !r->compared.unused &&
           (r->needs_version || r->adds_column || r->n_inputs > 0 || wish->recompute);
}

static int refuse_from_now(const struct edit_reach *r, struct err *e)
{
    const struct difference *d = r->compared.differences.items;

    while (d->class != UPGRADE_REBUILD || d->from_now) {
        d++;
    }
    return err_set(e, LEAT_EINVAL,
                   "%s%s%s cannot change from now on (%s): %s. Deploy the job without --from-now",
                   d->subject != NULL ? d->subject : d->what, d->subject != NULL ? "" : " ",
                   d->subject != NULL ? "" : d->name, d->short_text ? d->short_text : d->text,
                   d->short_why != NULL ? d->short_why : d->why);
}

// --- questions ---

static void ask_about_from_now(struct deciding *d)
{
    const char *lost = names(
        d, (struct part_filter){recomputed_by(build_method(d->reach, false)), LOST_INPUT}, false);
    const char *changed = names(d, (struct part_filter){CHANGE(PART_CHANGED), ANY_INPUT}, false);
    const char *added = names(d, (struct part_filter){CHANGE(PART_NEW), ANY_INPUT}, true);
    bool has_others = changed != NULL && strcmp(changed, lost) != 0;

    warn_in(CODE("deploy-from-now"), &d->out->questions,
            "%s cannot be computed again, because records that the job has read are gone. With "
            "--accept, the new code applies only to records from now on, and the old results "
            "stay%s%s%s%s",
            lost, has_others ? " in " : "", has_others ? changed : "",
            added != NULL ? ". It starts without rows in " : "", added != NULL ? added : "");
}

// Asks about a change in place that the user has not asked for.
static void ask_about_keeping_rows(struct deciding *d)
{
    const char *deleted = deleted_names(d);

    if (deleted == NULL || !d->reach->only_deletes) {
        ask_about_from_now(d);
    }
    if (deleted != NULL && !d->wish->drop) {
        warn_in(CODE("deploy-removes-data"), &d->out->questions,
                "the earlier code does not have %s. With --accept, only those values are deleted, "
                "and the rows are kept",
                deleted);
    }
}

// Asks about the outputs whose old rows no correction can reach. A build asks that at its end.
static void ask_about_outputs(struct deciding *d)
{
    const struct edit_reach *r = d->reach;
    const struct differences *all = &r->compared.differences;

    for (const struct difference *x = all->items; x < all->items + all->n; x++) {
        int node = x->class == UPGRADE_REBUILD ? sketch_find_node(&r->lineage.is, x->name) : -1;

        if (node >= 0 && x->subject == NULL &&
            sketch_is_output(&r->lineage.is.nodes[node], &d->arena)) {
            warn_in(CODE("switch-outputs-stale"), &d->out->questions, "%s", x->why);
        }
    }
}

// In place, an operator's timers and buffers go with it. A build hands them over, or asks itself.
static void ask_about_removal(struct deciding *d)
{
    bool is_in_place = d->out->method == METHOD_FROM_NOW;
    const struct differences *all = &d->reach->compared.differences;
    const char *removed = names(
        d, (struct part_filter){CHANGE(PART_REMOVED), is_in_place ? ANY_INPUT : LOST_INPUT}, false);

    if (removed != NULL) {
        warn_in(CODE("deploy-removes-data"), &d->out->questions,
                "the new code no longer has %s. With --accept, that data is deleted%s", removed,
                is_in_place ? ", with any timers and records that have yet to be emitted"
                            : ", and it cannot be computed again, because records that the job "
                              "has read are gone");
        return;
    }
    for (const struct difference *x = all->items; is_in_place && x < all->items + all->n; x++) {
        if (x->class == UPGRADE_REMOVED) {
            warn_in(CODE("deploy-removes-data"), &d->out->questions,
                    "the new code no longer has %s%s%s. With --accept, %s",
                    x->subject != NULL ? x->subject : x->what, x->subject != NULL ? "" : " ",
                    x->subject != NULL ? "" : x->name, x->why);
        }
    }
}

static void ask_about_inputs(struct deciding *d)
{
    const struct edit_reach *r = d->reach;

    for (const struct edit_input *x = r->inputs; x < r->inputs + r->n_inputs; x++) {
        if (x->is_missing && !d->wish->creates_topics) {
            warn_in(CODE("deploy-topic-missing"), &d->out->questions,
                    "the new code reads topic %s, which does not exist. With --accept, %s until "
                    "it is created",
                    x->topic,
                    method_builds(d->out->method) ? "the build waits" : "the whole job waits");
        } else if (x->events != NULL && method_builds(d->out->method) &&
                   (x->is_queue || r->drops_input)) {
            warn_in(CODE("deploy-skips-events"), &d->out->questions,
                    "the new input %s may have records that nobody has published yet. With "
                    "--accept, those from before the switch do not reach %s",
                    x->topic, x->events);
        }
    }
}

static void ask_about_unseen(struct deciding *d)
{
    const struct edit_reach *r = d->reach;
    bool has_asked = false;

    // The tables come first, and say more to the user than the operators before them.
    for (const struct edit_part *x = r->parts; x < r->parts + r->n_parts; x++) {
        if (x->unseen != NULL && (x->table != NULL || !has_asked)) {
            has_asked = true;
            warn_in(CODE("deploy-misses-rows"), &d->out->questions,
                    "%s depends on %s, whose older rows come from records that are gone. With "
                    "--accept, it is computed as if those rows did not exist",
                    x->subject, x->unseen);
        }
    }
}

static void ask_about_losses(struct deciding *d)
{
    struct part_filter recomputed = {recomputed_by(d->out->method), LOST_INPUT};
    struct part_filter gone = {recomputed.changes | CHANGE(PART_REMOVED), LOST_INPUT};
    const char *lost = names(d, recomputed, false);
    const struct edit_reach *r = d->reach;
    bool has_pending = false;

    for (const struct edit_part *x = r->parts; x < r->parts + r->n_parts; x++) {
        has_pending = has_pending || (x->has_pending && selects(gone, x));
    }
    if (lost != NULL) {
        const char *deleted = d->wish->recompute ? NULL : deleted_names(d);

        warn_in(CODE("deploy-loses-results"), &d->out->questions,
                "%s must be computed again, but records that the job has read are gone. With "
                "--accept, only the remaining records count there, and the results of the others "
                "are lost%s%s",
                lost, has_pending ? PENDING_TOO : "",
                deleted == NULL
                    ? ""
                    : arena_printf(&d->arena, ". --from-now instead drops %s, and keeps the rows",
                                   deleted));
        buf_append_str(&d->out->implied, " switch-input-lost switch-replay-incomplete");
    }
    if (has_pending && (lost != NULL || !d->wish->drop)) {
        buf_append_str(&d->out->implied,
                       " switch-pending-lost switch-pending-not-repeated switch-pending-uncertain");
    }
}

static void ask(struct deciding *d)
{
    enum deployment_method method = d->out->method;

    if (d->reach->compared.unused) {
        return;
    }
    if (method == METHOD_FROM_NOW && !d->wish->from_now) {
        ask_about_keeping_rows(d);
        ask_about_outputs(d);
    }
    if (method_builds(method)) {
        ask_about_losses(d);
    }
    if (method == METHOD_CARRY) {
        ask_about_unseen(d);
    }
    if (method != METHOD_IN_PLACE && !d->wish->drop) {
        ask_about_removal(d);
    }
    ask_about_inputs(d);
}

// --- effects ---

// Appends "TABLES is/are WHAT" to the summary.
static void summarize(struct deciding *d, struct part_filter f, const char *one, const char *many)
{
    struct buf *out = &d->out->effects;
    const char *tables = names(d, f, true);

    if (tables != NULL) {
        buf_printf(out, "%s%s %s", out->n > 0 ? "; " : "", tables,
                   plural_of(count(d->reach, f, true), one, many));
    }
}

static void describe_tables(struct deciding *d)
{
    enum deployment_method method = d->out->method;
    unsigned computed = recomputed_by(method), kept = EXISTING & ~computed;
    struct buf *out = &d->out->effects;

    if (method_builds(method)) {
        summarize(d, (struct part_filter){computed, WHOLE_INPUT}, "is recomputed",
                  "are recomputed");
        summarize(d, (struct part_filter){CHANGE(PART_NEW), WHOLE_INPUT},
                  "is new, and is computed from the start",
                  "are new, and are computed from the start");
        summarize(d, (struct part_filter){computed | CHANGE(PART_NEW), LOST_INPUT},
                  "is computed from the records that remain",
                  "are computed from the records that remain");
    } else if (method == METHOD_FROM_NOW) {
        summarize(d, (struct part_filter){computed, ANY_INPUT},
                  "keeps its rows, and changes from now on",
                  "keep their rows, and change from now on");
        summarize(d, (struct part_filter){CHANGE(PART_NEW), ANY_INPUT}, "starts empty",
                  "start empty");
    } else {
        buf_append_str(out, "applied in place");
        kept = d->reach->compared.unused ? 0 : EXISTING;
    }
    summarize(d, (struct part_filter){CHANGE(PART_REMOVED), ANY_INPUT}, "is removed",
              "are removed");
    int n_kept = count(d->reach, (struct part_filter){kept, ANY_INPUT}, true);
    if (out->n == 0) {
        buf_append_str(out,
                       method_builds(method) ? "built as a new version" : "applied from now on");
    }
    if (n_kept > 0) {
        buf_printf(out, "; %lld table%s %s kept", COUNTED(n_kept), plural_of(n_kept, "is", "are"));
    }
    buf_append_byte(out, '\n');
}

static const char *effect_on_output(const struct edit_output *x, enum deployment_method method)
{
    if (x->change == PART_REMOVED) {
        return "is no longer written, and keeps what it has";
    }
    if (x->change == PART_CHANGED) {
        return x->is_keyed && method != METHOD_FROM_NOW ? "gets the rows that differ"
                                                        : "follows the new code from now on";
    }
    return x->is_keyed && method_builds(method) ? "is new, and gets all rows"
                                                : "is new, and gets records from now on";
}

// Describes the new inputs, and the new operators that lack records.
static void describe_beginnings(struct deciding *d)
{
    const struct edit_reach *r = d->reach;
    bool builds = method_builds(d->out->method);

    for (const struct edit_input *x = r->inputs; x < r->inputs + r->n_inputs; x++) {
        buf_printf(&d->out->effects, "input %s is new", x->topic);
        if (x->events != NULL) {
            buf_printf(&d->out->effects, "; the records that it already has %s %s",
                       builds ? "do not reach" : "reach", x->events);
        }
        buf_append_byte(&d->out->effects, '\n');
    }
    for (const struct edit_part *x = r->parts; x < r->parts + r->n_parts; x++) {
        if (x->table == NULL && x->change == PART_NEW && !x->is_output && (x->is_lost || !builds)) {
            buf_printf(&d->out->effects, "%s %s\n", x->subject,
                       builds ? "is computed from the records that remain" : "starts empty");
        }
    }
}

static bool is_recomputed(const struct deciding *d, const char *part)
{
    const struct lineage *l = &d->reach->lineage;

    for (int i = 0; i < l->n && d->out->method == METHOD_CARRY; i++) {
        if (l->changed[i] && strcmp(lineage_name(l, i), part) == 0) {
            return true;
        }
    }
    return d->out->method == METHOD_RECOMPUTE;
}

// Describes what is neither a part nor an output, such as a query, and what a change in place
// leaves incomplete.
static void describe_others(struct deciding *d)
{
    const struct differences *all = &d->reach->compared.differences;
    bool is_in_place = !method_builds(d->out->method) && !d->reach->compared.unused;

    for (const struct difference *x = all->items; x < all->items + all->n; x++) {
        bool is_part = strcmp(x->what, "operator") == 0 ||
                       (strcmp(x->what, "table") == 0 && x->scope != SCOPE_INDEX);
        const char *subject =
            x->subject != NULL ? x->subject : arena_printf(&d->arena, "%s %s", x->what, x->name);

        if (x->access != NULL) {
            buf_printf(&d->out->effects, "%s\n", x->access);
        } else if (is_in_place && deletes_more(all, x)) {
            buf_printf(&d->out->effects, "%s is removed\n", x->deleted);
        } else if (is_in_place && x->new_column != NULL) {
            buf_printf(&d->out->effects,
                       "%s: in the existing rows, the new column %s is null or has its default\n",
                       subject, x->new_column->name);
        } else if (x->lacks_expired && !is_recomputed(d, x->name)) {
            buf_printf(&d->out->effects, "%s: what has already expired stays missing\n", subject);
        } else if (!is_part && x->scope == SCOPE_INDEX) {
            buf_printf(&d->out->effects, "%s: %s is %s\n", subject, x->text,
                       x->sign == '+' ? "new" : "removed");
        } else if (!is_part && x->sign != '~') {
            buf_printf(&d->out->effects, "%s is %s\n", subject, x->sign == '+' ? "new" : "removed");
        } else if (!is_part) {
            buf_printf(&d->out->effects, "%s has changed\n", subject);
        }
    }
}

static void describe(struct deciding *d)
{
    const struct edit_reach *r = d->reach;

    describe_tables(d);
    for (const struct edit_output *x = r->outputs; x < r->outputs + r->n_outputs; x++) {
        if (x->change != PART_KEPT && !r->compared.unused) {
            buf_printf(&d->out->effects, "%s %s\n", x->subject,
                       effect_on_output(x, d->out->method));
        }
    }
    if (!r->compared.unused) {
        describe_beginnings(d);
    }
    describe_others(d);
}

int edit_verdict_find(struct edit_verdict *out, const struct edit_reach *r,
                      const struct deploy_wish *wish, struct err *e)
{
    struct deciding d = {r, wish, out, {0}};

    ASSERT(out->questions.n == 0 && out->effects.n == 0);
    out->method = choose_method(r, wish);
    if (out->method == METHOD_FROM_NOW && !r->compared.differences.from_now) {
        return refuse_from_now(r, e);
    }
    out->has_lost_input =
        has(r, recomputed_by(build_method(r, wish->recompute)) | CHANGE(PART_REMOVED), true);
    ask(&d);
    describe(&d);
    arena_deinit(&d.arena);
    // Invariant 7: nothing is lost unasked.
    ASSERT(!method_builds(out->method) || out->questions.n > 0 ||
           !has(r, recomputed_by(out->method), true));
    return 0;
}

void edit_verdict_deinit(struct edit_verdict *v)
{
    diagnostics_deinit(&v->questions);
    buf_deinit(&v->implied);
    buf_deinit(&v->effects);
}

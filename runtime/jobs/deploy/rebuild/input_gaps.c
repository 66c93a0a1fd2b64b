// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/input_gaps.h"

#include "projections/jobfile.h"
#include "runtime/datadir/job_path.h"
#include "runtime/jobs/deploy/rebuild/version_files.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/plan/editions/recompute_advice.h"
#include "runtime/record/json_put.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_sinks.h"

#define CARRY_SETTING "rebuild = { carry = true }"

enum { NAMES_BYTES_MAX = 100 };

struct files {
    char *old;
    char *built; // path of the new version's database; NULL before the rebuild starts
};

static enum fate fate_of(bool lacks, bool changed, bool carries)
{
    if (carries && !changed)
        return FATE_CARRIED;
    if (!lacks)
        return FATE_WHOLE;
    return changed ? FATE_PARTIAL : FATE_CAN_CARRY;
}

// Flags the parts that lack records of the sources with from = "latest", and names those sources.
// Removes their losses from `losses`.
static const bool *take_latest(struct input_gaps *s, const struct lineage *l,
                               enum input_loss *losses)
{
    bool *lacking = arena_zalloc(l->arena, (size_t)l->n * sizeof *lacking);
    struct buf names = BUF_EMPTY;

    for (int i = 0; i < l->plan->n_nodes; i++) {
        const struct plan_node *n = &l->plan->nodes[i];

        if (losses[i] == LOSS_NONE || !n->source.from_latest)
            continue;
        buf_printf(&names, "%s%s", names.n > 0 ? ", " : "", n->source.topic);
        lacking[i] = true;
        losses[i] = LOSS_NONE;
    }
    lineage_spread(l, lacking);
    s->latest = names.n > 0 ? arena_move_str(l->arena, &names) : NULL;
    return lacking;
}

static int classify_parts(struct input_gaps *s, const struct files *f, const struct plan *p,
                          struct arena *a, struct err *e)
{
    struct lineage l;
    int rc = missing_state_lineage(&l, p, f->old, a, e);

    l.is_lenient = s->is_lenient;
    if (rc == 0 && f->built != NULL)
        rc = missing_state_find(&l, f->built, f->old, &s->lacks, e);
    if (rc != 0)
        return rc;
    bool carries = f->built != NULL ? missing_state_is_migrated(f->built) : p->rebuild.carry;
    const bool *lacking = lineage_incomplete(&l, s->lacks.losses);
    enum input_loss *deletions = arena_alloc(a, (size_t)p->n_nodes * sizeof *deletions);
    memcpy(deletions, s->lacks.losses, (size_t)p->n_nodes * sizeof *deletions);
    const bool *earlier = take_latest(s, &l, deletions);
    const bool *deleted = lineage_incomplete(&l, deletions);
    s->parts = arena_alloc(a, (size_t)l.n * sizeof *s->parts);
    for (int k = 0; k < l.n; k++) {
        int i = (k + p->n_nodes) % l.n; // visits the tables before the operators
        enum fate fate = fate_of(lacking[i], l.changed[i], carries);
        // Nobody loses anything by an automatic version's new part, and its deployment says so.
        bool is_exempt = p->is_automatic && f->built != NULL && lineage_is_new(&l, i);

        if (fate != FATE_WHOLE && lineage_has_state(&l, i) && !is_exempt)
            s->parts[s->n++] = (struct input_gaps_part){lineage_name(&l, i),
                                                        i >= p->n_nodes,
                                                        fate,
                                                        {.old_rows = -1, .missing = -1},
                                                        .lacks_deleted = deleted[i],
                                                        .lacks_earlier = earlier[i]};
    }
    return 0;
}

int input_gaps_find(struct input_gaps *s, const char *data_dir, const struct plan *p,
                    struct arena *a, struct err *e)
{
    char *own = job_version_path(data_dir, plan_instance(p), p->version);
    struct files f = {.old = job_version_path(data_dir, plan_instance(p), s->from)};
    struct jobfile_comparison c;

    if (s->from != p->version && jobfile_compare(p, own, a, &c, NULL) == 0 && !c.unused &&
        c.differences.n == 0)
        f.built = own;
    int rc = classify_parts(s, &f, p, a, e);
    for (struct input_gaps_part *x = s->parts; rc == 0 && x < s->parts + s->n; x++)
        if (x->table)
            rc = missing_state_rows(x->name, x->fate != FATE_CARRIED ? f.built : NULL, f.old, a,
                                    &x->rows, e);
    heap_free(f.old);
    heap_free(own);
    return rc;
}

static bool has_fate(const struct input_gaps *s, enum fate fate)
{
    for (int i = 0; i < s->n; i++)
        if (s->parts[i].fate == fate)
            return true;
    return false;
}

static void append_name(const struct input_gaps_part *x, struct buf *out)
{
    buf_printf(out, "%s %s", x->table ? "table" : "state of", x->name);
}

static void append_group(const struct input_gaps *s, enum fate fate, const char *title,
                         struct buf *out)
{
    if (has_fate(s, fate))
        buf_printf(out, " %s:\n", title);
    for (int i = 0; i < s->n; i++) {
        const struct missing_rows *r = &s->parts[i].rows;

        if (s->parts[i].fate != fate)
            continue;
        buf_append_str(out, "   ");
        append_name(&s->parts[i], out);
        if (r->old_rows >= 0)
            buf_printf(out, ": %lld row%s in version %d", (long long)r->old_rows,
                       r->old_rows == 1 ? "" : "s", s->from);
        if (r->missing > 0)
            buf_printf(out, ", %lld missing now, such as %.200s", (long long)r->missing, r->keys);
        if (r->missing >= 0 && r->missing < r->old_rows)
            buf_append_str(out, "; the remaining rows may undercount");
        buf_append_byte(out, '\n');
    }
}

// Appends how many dead-letter records the rebuild has lost, or else how many failed during it.
static void append_records(const struct input_gaps *s, struct buf *out)
{
    if (s->lacks.parked > 0)
        buf_printf(out, "parked records that only version %d has: %lld", s->from,
                   (long long)s->lacks.parked);
    else
        buf_printf(out, "records that failed, and are counted only in the migrated state: %lld",
                   (long long)s->lacks.failed);
}

void input_gaps_text(const struct input_gaps *s, struct buf *out)
{
    append_group(s, FATE_CARRIED, "Unchanged, and migrated", out);
    append_group(s, FATE_CAN_CARRY,
                 "Cannot be recomputed, but unchanged; " CARRY_SETTING " migrates", out);
    append_group(s, FATE_PARTIAL, "New or changed, so computed only from the remaining records",
                 out);
    if (s->lacks.parked + s->lacks.failed > 0) {
        buf_append_str(out, " There are ");
        append_records(s, out);
        buf_append_str(out, ".\n");
    }
}

void input_gaps_json(const struct input_gaps *s, struct buf *out)
{
    static const char *const fates[] = {"whole", "carried", "can be carried", "partial"};

    json_put_int(out, "parked_gone", s->lacks.parked);
    json_put_int(out, "records_failed", s->lacks.failed);
    json_put_open(out, "not_made_again", '[');
    for (int i = 0; i < s->n; i++) {
        const struct input_gaps_part *x = &s->parts[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "what", x->table ? "table" : "state");
        json_put_text(out, "name", x->name);
        json_put_text(out, "fate", fates[x->fate]);
        if (x->rows.old_rows >= 0)
            json_put_int(out, "rows", x->rows.old_rows);
        if (x->rows.missing >= 0) {
            json_put_int(out, "missing", x->rows.missing);
            json_put_text(out, "such_as", x->rows.keys);
        }
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void list_name(const struct input_gaps_part *x, struct buf *names)
{
    buf_append_str(names, names->n > 0 ? ", " : "");
    append_name(x, names);
}

// Appends which parts lack records, for each cause.
static void append_causes(const struct input_gaps *s, const char *old, struct buf *out)
{
    struct buf deleted = BUF_EMPTY, earlier = BUF_EMPTY;

    for (const struct input_gaps_part *x = s->parts; x < s->parts + s->n; x++) {
        if (x->fate != FATE_CARRIED && x->lacks_deleted)
            list_name(x, &deleted);
        if (x->fate != FATE_CARRIED && x->lacks_earlier)
            list_name(x, &earlier);
    }
    if (deleted.n > 0) {
        buf_printf(out, "records that %s has read were deleted, and are missing from ", old);
        buf_append_cut(out, buf_bytes(&deleted), NAMES_BYTES_MAX);
    }
    if (earlier.n > 0) {
        buf_printf(out,
                   "%sfrom = \"latest\" starts a new version at the end of %s, so records that "
                   "%s has read are missing from ",
                   deleted.n > 0 ? "; " : "", s->latest, old);
        buf_append_cut(out, buf_bytes(&earlier), NAMES_BYTES_MAX);
    }
    buf_deinit(&deleted);
    buf_deinit(&earlier);
}

static int refuse(const struct input_gaps *s, const struct plan *p, struct err *why)
{
    struct buf text = BUF_EMPTY;
    int rc = 0;

    append_causes(s, version_name(p, s->from).text, &text);
    if (s->lacks.parked + s->lacks.failed > 0) {
        buf_append_str(&text, text.n > 0 ? "; " : "");
        append_records(s, &text);
    }
    if (text.n > 0)
        rc = err_set(why, LEAT_ESTOPPED, "%s (see `leat plan`)%s", buf_cstr(&text),
                     !p->is_automatic && (has_fate(s, FATE_CAN_CARRY) || s->lacks.parked > 0)
                         ? ". " CARRY_SETTING " migrates what is unchanged"
                         : "");
    buf_deinit(&text);
    return rc;
}

static bool lacks_only_deleted(const struct input_gaps *s)
{
    for (const struct input_gaps_part *x = s->parts; x < s->parts + s->n; x++)
        if (x->fate != FATE_CARRIED && x->lacks_earlier)
            return false;
    return s->lacks.parked + s->lacks.failed == 0;
}

int input_gaps_of_build(const char *data_dir, const struct plan *p, int from, bool is_lenient,
                        bool *only_deleted, struct err *why)
{
    struct files f = {job_version_path(data_dir, plan_instance(p), from),
                      job_version_path(data_dir, plan_instance(p), p->version)};
    struct input_gaps s = {.from = from, .is_lenient = is_lenient};
    struct arena a = {0};

    int rc = classify_parts(&s, &f, p, &a, why);
    if (p->is_automatic) // input_gaps_of_failures reports them
        s.lacks.failed = 0;
    if (only_deleted != NULL)
        *only_deleted = rc == 0 && lacks_only_deleted(&s);
    if (rc == 0)
        rc = refuse(&s, p, why);
    arena_deinit(&a);
    heap_free(f.old);
    heap_free(f.built);
    return rc;
}

int input_gaps_of_failures(const char *data_dir, const struct plan *p, int from, struct err *why)
{
    struct files f = {job_version_path(data_dir, plan_instance(p), from),
                      job_version_path(data_dir, plan_instance(p), p->version)};
    struct buf tables = BUF_EMPTY;
    struct missing_state lacks = {0};
    struct arena a = {0};
    struct lineage l;
    int rc = missing_state_lineage(&l, p, f.old, &a, why);

    if (rc == 0)
        rc = missing_state_find(&l, f.built, f.old, &lacks, why);
    for (int i = p->n_nodes; rc == 0 && i < l.n; i++)
        if (l.changed[i] && lineage_has_state(&l, i))
            list_name(&(struct input_gaps_part){lineage_name(&l, i), .table = true}, &tables);
    if (rc == 0 && lacks.failed > 0)
        rc =
            err_set(why, LEAT_ESTOPPED,
                    "the new code fails on %lld record%s that the old code has processed (%.160s). "
                    "With --accept, they count as skipped wherever they reach %.150s",
                    COUNTED(lacks.failed), lacks.first_failure,
                    tables.n > 0 ? buf_cstr(&tables) : "the changed operators");
    buf_deinit(&tables);
    arena_deinit(&a);
    heap_free(f.old);
    heap_free(f.built);
    return rc;
}

// --- results from incomplete input ---

static void append_cause(const struct plan_source *s, struct missing_input m, struct buf *out)
{
    const char *topic = s->topic;

    if (s->outbox.table != NULL) { // the numbers of rows have gaps, so they do not tell how many
        buf_printf(out, "%s%s rows of outbox %s %s deleted or skipped before they were read",
                   out->n > 0 ? ", and " : "", m.deleted > 0 ? "the first" : "some", topic,
                   m.deleted > 0 ? "were" : "may have been");
        return;
    }
    if (s->postgres.address != NULL) {
        buf_printf(out, "%sPostgreSQL may not have sent some changes of %s",
                   out->n > 0 ? ", and " : "", topic);
        return;
    }
    if (m.deleted > 0)
        buf_printf(out, "%sthe first %lld record%s of topic %s had been deleted",
                   out->n > 0 ? ", and " : "", COUNTED(m.deleted), topic);
    else if (m.gone)
        buf_printf(out, "%searlier records of topic %s may have been deleted",
                   out->n > 0 ? ", and " : "", topic);
    if (m.skipped)
        buf_printf(out, "%sunread records of topic %s were skipped", out->n > 0 ? ", and " : "",
                   topic);
}

static void name_results(struct partial_results *r, const struct lineage *l, const bool *lacking,
                         struct buf *names)
{
    r->tables = arena_alloc(l->arena, (size_t)l->n * sizeof *r->tables);
    for (int k = 0; k < l->n; k++) {
        int i = (k + l->plan->n_nodes) % l->n; // visits the tables before the operators
        struct input_gaps_part x = {lineage_name(l, i), .table = i >= l->plan->n_nodes};

        if (!lacking[i] || !(x.table || lineage_has_state(l, i)))
            continue;
        list_name(&x, names);
        if (x.table)
            r->tables[r->n_tables++] = arena_strdup(l->arena, x.name);
    }
}

static bool is_published(const struct plan *p, const bool *parts)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (parts[i] && (p->nodes[i].kind == NODE_TO || plan_node_sink(&p->nodes[i]) != NULL))
            return true;
    return false;
}

static int find_lacking(struct partial_results *out, const struct plan *p, const char *path,
                        const struct missing_input *missing, struct arena *a, struct err *e)
{
    enum input_loss *losses = arena_zalloc(a, (size_t)p->n_nodes * sizeof *losses);
    struct buf causes = BUF_EMPTY, names = BUF_EMPTY;
    struct lineage l;
    bool has_marks = false;

    *out = (struct partial_results){0};
    for (int i = 0; i < p->n_nodes; i++) {
        if (missing[i].deleted == 0 && !missing[i].skipped && !missing[i].gone)
            continue;
        losses[i] = missing[i].is_marked ? LOSS_NONE : LOSS_RECORDS;
        if (missing_state_is_captured(&p->nodes[i]))
            losses[i] = LOSS_VERSIONS;
        has_marks = has_marks || missing[i].is_marked;
        append_cause(&p->nodes[i].source, missing[i], &causes);
    }
    int rc = causes.n > 0 ? missing_state_lineage(&l, p, NULL, a, e) : 0;
    if (rc == 0 && causes.n > 0) {
        bool *lacking = lineage_incomplete(&l, losses);

        rc = has_marks ? missing_state_marked(&l, path, lacking, e) : 0;
        name_results(out, &l, lacking, &names);
        for (int i = 0; i < l.n; i++) // an output gets every version of a row
            lacking[i] = i < p->n_nodes && losses[i] == LOSS_VERSIONS;
        lineage_spread(&l, lacking);
        if (is_published(p, lacking))
            buf_printf(&names, "%sthe job's outputs", names.n > 0 ? " and " : "");
    }
    if (names.n > 0)
        out->why =
            arena_printf(a, "%s, so they are missing from %s", buf_cstr(&causes), buf_cstr(&names));
    buf_deinit(&causes);
    buf_deinit(&names);
    return rc;
}

static bool has_table(const struct partial_results *r, const char *name)
{
    for (int i = 0; i < r->n_tables; i++)
        if (strcmp(r->tables[i], name) == 0)
            return true;
    return false;
}

// Adds the results that are computed from values which schema resolution has changed.
static int add_altered(struct partial_results *out, const struct plan *p,
                       const struct missing_input *missing, struct arena *a, struct err *e)
{
    enum input_loss *losses = arena_zalloc(a, (size_t)p->n_nodes * sizeof *losses);
    struct buf causes = BUF_EMPTY, names = BUF_EMPTY;
    struct partial_results all = {0};
    struct lineage l;

    for (int i = 0; i < p->n_nodes; i++) {
        if (missing[i].altered == 0)
            continue;
        losses[i] = LOSS_RECORDS;
        buf_printf(&causes, "%s%lld record%s of topic %s", causes.n > 0 ? " and " : "",
                   COUNTED(missing[i].altered), p->nodes[i].source.topic);
    }
    int rc = causes.n > 0 ? missing_state_lineage(&l, p, NULL, a, e) : 0;
    if (rc == 0 && causes.n > 0) {
        const bool *wrong = lineage_incomplete(&l, losses);

        name_results(&all, &l, wrong, &names);
        if (is_published(p, wrong) || names.n == 0)
            buf_printf(&names, "%sthe job's outputs", names.n > 0 ? " and " : "");
        for (int i = 0; i < out->n_tables; i++)
            if (!has_table(&all, out->tables[i]))
                all.tables[all.n_tables++] = out->tables[i];
        all.why = arena_printf(
            a,
            "%s%sthe job's schema has replaced or rounded a value, such as an unknown enum symbol, "
            "or dropped a new field that the job copies, "
            "in %s, so %s may be wrong. Use a schema that can hold these values, which "
            "corrects only later records. To rebuild the job with it, %s",
            out->why != NULL ? out->why : "", out->why != NULL ? "; " : "", buf_cstr(&causes),
            buf_cstr(&names), recompute_advice(p));
        *out = all;
    }
    buf_deinit(&causes);
    buf_deinit(&names);
    return rc;
}

int partial_results_find(struct partial_results *out, const struct plan *p, const char *path,
                         const struct missing_input *missing, struct arena *a, struct err *e)
{
    int rc = find_lacking(out, p, path, missing, a, e);

    return rc != 0 ? rc : add_altered(out, p, missing, a, e);
}

void partial_results_json(const struct partial_results *r, struct buf *out)
{
    if (r->why == NULL)
        return;
    json_put_open(out, "incomplete", '{');
    json_put_text(out, "why", r->why);
    json_put_open(out, "tables", '[');
    for (int i = 0; i < r->n_tables; i++)
        json_put_text(out, NULL, r->tables[i]);
    json_put_close(out, ']');
    json_put_close(out, '}');
}

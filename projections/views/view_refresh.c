// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_refresh.h"

#include <strings.h>

#include "projections/sql/sql_types.h"
#include "projections/tables/hook.h"
#include "projections/views/view_exact_sum.h"
#include "projections/views/view_group.h"
#include "projections/views/view_sorted_aggregates.h"
#include "projections/views/view_stage_run.h"
#include "projections/views/view_zones.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"

#define FIRST_EPOCH 1
#define IMAGES_BYTES (8 * 1024 * 1024) // the images of a stage's table are drained at this size

struct view_refresh {
    struct jobfile *jf;
    struct db *db;
    struct arena arena; // memory that lives as long as this does
    struct view_stage_run *stages;
    int n_stages;
    struct view_source *sources;
    int n_sources;
    struct view_source **by_table; // indexed like ddl.tables
    struct view_errors errors;
    uint32_t epoch;         // the epoch of the writes that are being logged
    uint32_t first_pending; // the first epoch that the stages do not reflect
    bool is_due, has_log;
    struct arena images_arena, rows_arena;
    size_t images_max; // IMAGES_BYTES
    int64_t timed_ns;  // the time that all stages have counted
};

// --- the virtual tables and functions ---

static struct view_source *find_source(const struct view_refresh *r, const char *table)
{
    for (int i = 0; i < r->n_sources; i++)
        if (strcasecmp(r->sources[i].table, table) == 0)
            return &r->sources[i];
    return NULL;
}

static int describe_inputs(struct view_refresh *r, const struct view_stages *stages,
                           struct view_stage_run *s, struct err *e)
{
    s->inputs = arena_zalloc(&r->arena, (size_t)(s->stage->n_inputs + 1) * sizeof *s->inputs);
    for (int i = 0; i < s->stage->n_inputs; i++) {
        const struct view_input *input = &s->stage->inputs[i];
        struct view_source *source = find_source(r, input->table);

        if (source == NULL) {
            source = &r->sources[r->n_sources++];
            source->table = input->table;
            int rc = view_source_describe(source, r->db, stages, &r->arena, e);
            if (rc < 0)
                return rc;
        }
        s->inputs[i] =
            (struct view_input_run){.source = source, .columns = view_source_mask(source, input)};
    }
    return 0;
}

static int create_batches(struct view_refresh *r, struct view_stage_run *s, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < s->stage->n_passes && rc == 0; i++) {
        const struct view_pass *pass = s->passes[i].pass;

        rc = view_memory_table_create(r->db, pass->batch, pass->unit, pass->n_unit,
                                      &s->passes[i].batch, e);
    }
    return rc;
}

// Asserts what view_stage.h promises of a compiled stage.
static void assert_compiled(const struct view_stage *s)
{
    DEBUG_ASSERT(s->n_pk > 0);
    for (int i = 0; i < s->n_pk; i++)
        DEBUG_ASSERT(s->pk[i] >= 0 && s->pk[i] < s->n_columns);
    for (int i = 0; i < s->n_passes; i++)
        DEBUG_ASSERT(s->passes[i].n_unit > 0);
    DEBUG_ASSERT(s->n_passes == 0 || !s->passes[0].repeats);
    DEBUG_ASSERT(s->kind == VIEW_STAGE_ROW || s->n_passes == 1);
    DEBUG_ASSERT(s->group == NULL || s->kind == VIEW_STAGE_GROUP);
}

static void init_stage(struct view_refresh *r, struct view_stage_run *s,
                       const struct view_stage *stage)
{
    struct arena *a = &r->arena;
    int width = stage->n_columns;

    assert_compiled(stage);
    s->stage = s->writer.stage = stage;
    s->db.db = r->db;
    s->writer.db = &s->db;
    s->errors = &r->errors;
    s->refresh = r;
    arena_init(&s->units_arena);
    arena_init(&s->deferred_arena);
    s->rows_arena = &r->rows_arena;
    s->passes = arena_zalloc(a, (size_t)(stage->n_passes + 1) * sizeof *s->passes);
    for (int i = 0; i < stage->n_passes; i++) {
        const struct view_pass *pass = &stage->passes[i];
        struct view_pass_run *p = &s->passes[i];

        p->pass = pass;
        p->number = i;
        p->finds = arena_zalloc(a, (size_t)(pass->n_finds + 1) * sizeof *p->finds);
        p->dirty.key.n = pass->n_unit;
        p->dirty.key.parts = arena_alloc(a, (size_t)pass->n_unit * sizeof *p->dirty.key.parts);
        for (int k = 0; k < pass->n_unit; k++)
            p->dirty.key.parts[k] =
                (struct view_key_part){k, view_collation_named(pass->unit[k].collation)};
        p->deferred.key = p->dirty.key;
        width = pass->n_unit > width ? pass->n_unit : width;
    }
    s->scratch = arena_zalloc(a, (size_t)width * sizeof *s->scratch);
    if (stage->group != NULL)
        s->lookups = arena_zalloc(a, (size_t)(stage->group->n_totals + 1) * sizeof(sqlite3_stmt *));
}

static int describe(struct view_refresh *r, const struct view_stages *stages, struct err *e)
{
    size_t n_inputs = 1;
    int rc = sql_functions_install(r->db, e);

    if (rc == 0)
        rc = view_sum_functions_install(r->db, e);
    if (rc == 0)
        rc = view_sorted_aggregates_install(r->db, e);
    for (int i = 0; i < stages->n_stages; i++)
        n_inputs += (size_t)stages->stages[i].n_inputs;
    r->sources = arena_zalloc(&r->arena, n_inputs * sizeof *r->sources);
    r->stages = arena_zalloc(&r->arena, (size_t)(stages->n_stages + 1) * sizeof *r->stages);
    while (r->n_stages < stages->n_stages && rc == 0) {
        struct view_stage_run *s = &r->stages[r->n_stages];

        init_stage(r, s, &stages->stages[r->n_stages++]);
        rc = describe_inputs(r, stages, s, e);
        if (rc == 0)
            rc = create_batches(r, s, e);
    }
    return rc;
}

int view_refresh_prepare_db(struct db *db, const struct view_stages *stages, struct err *e)
{
    struct view_refresh r = {.db = db};

    arena_init(&r.arena);
    int rc = describe(&r, stages, e);
    arena_deinit(&r.arena);
    return rc;
}

// --- opening and closing ---

static void log_write(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct view_refresh *r = jf->refresh;

    r->is_due = r->has_log = true;
    view_source_log(r->by_table[table], w, r->epoch);
}

static int open_source(struct view_refresh *r, struct view_source *source, struct err *e)
{
    const struct ddl *ddl = &r->jf->ddl;

    for (int i = 0; i < r->n_stages; i++) {
        if (strcasecmp(r->stages[i].stage->table, source->table) == 0) {
            r->stages[i].output = source;
            return view_source_open(source, r->jf, -1, &r->arena, e);
        }
    }
    for (int i = 0; i < ddl->n_tables; i++) {
        if (strcasecmp(ddl->tables[i].name, source->table) == 0 && ddl->tables[i].view == NULL) {
            r->by_table[i] = source;
            hook_watch(r->jf, i, HOOK_VIEWS, log_write);
            return view_source_open(source, r->jf, i, &r->arena, e);
        }
    }
    return err_set(e, LEAT_EINVAL, "%s is neither a table nor a stage", source->table);
}

// Prepares a SELECT, and checks that it has n columns.
static int prepare_select(struct view_stage_run *s, const char *sql, int n, sqlite3_stmt **out,
                          struct err *e)
{
    int rc = view_sql_prepare(&s->db, sql, out, e);

    if (rc == 0 && sqlite3_column_count(*out) != n)
        rc = err_set(e, LEAT_EINVAL, "the statement must have %d columns", n);
    return rc < 0 ? err_set(e, rc, "%s in: %s",
                            e != NULL ? arena_strdup(s->rows_arena, e->text) : "", sql)
                  : 0;
}

static int prepare_find(struct view_stage_run *s, const struct view_pass *pass, int i,
                        struct view_find_run *find, struct err *e)
{
    for (int k = 0; k < s->stage->n_inputs; k++)
        if (strcasecmp(s->stage->inputs[k].table, pass->finds[i].input) == 0)
            find->input = &s->inputs[k];
    if (find->input == NULL)
        return err_set(e, LEAT_EINVAL, "%s is not an input", pass->finds[i].input);
    struct view_memory_table *images = find->input->source->images;
    images->used = 0;
    int rc = prepare_select(s, pass->finds[i].sql, pass->n_unit, &find->statement, e);
    find->read = (images->used & view_column_bit(0)) != 0 ? UINT64_MAX : images->used; // the sign
    return rc;
}

static int prepare_pass(struct view_stage_run *s, struct view_pass_run *p, struct err *e)
{
    const struct view_pass *pass = p->pass;
    int rc = prepare_select(s, pass->select, s->stage->n_columns, &p->select, e);

    if (rc == 0)
        rc = prepare_select(s, pass->stored, s->stage->n_pk, &p->stored, e);
    for (int i = 0; i < pass->n_finds && rc == 0; i++)
        rc = prepare_find(s, pass, i, &p->finds[i], e);
    return rc;
}

static int prepare_stage(struct view_refresh *r, struct view_stage_run *s, struct err *e)
{
    const struct view_group *group = s->stage->group;
    int rc = view_writer_open(&s->writer, &r->arena, e);

    s->result.key = s->stored.key = s->writer.key;
    for (int i = 0; i < s->stage->n_passes && rc == 0; i++)
        rc = prepare_pass(s, &s->passes[i], e);
    if (rc == 0 && group != NULL)
        rc = view_sql_prepare(&s->db, group->from_images, &s->from_images, e);
    if (rc == 0 && group != NULL && group->float_keys != NULL)
        rc = prepare_select(s, group->float_keys, group->n_keys, &s->float_keys, e);
    for (int i = 0; group != NULL && i < group->n_totals && rc == 0; i++)
        if (group->totals[i].lookup != NULL)
            rc = prepare_select(s, group->totals[i].lookup, 1, &s->lookups[i], e);
    return rc < 0 ? err_wrap(e, rc, "view %s", s->stage->view) : 0;
}

int view_refresh_open(struct jobfile *jf, const struct view_stages *stages,
                      struct view_refresh **out, struct err *e)
{
    *out = NULL;
    if (stages->n_stages == 0)
        return 0;
    ASSERT(jf->refresh == NULL);
    struct view_refresh *r = heap_zalloc(sizeof *r);
    r->jf = jf;
    r->db = jf->db;
    r->images_max = VIEW_LIMIT(IMAGES_BYTES);
    r->epoch = r->first_pending = FIRST_EPOCH;
    arena_init(&r->arena);
    arena_init(&r->images_arena);
    arena_init(&r->rows_arena);
    r->by_table =
        arena_zalloc(&r->arena, (size_t)(jf->ddl.n_tables + 1) * sizeof(struct view_source *));
    int rc = describe(r, stages, e);
    if (rc == 0)
        rc = view_errors_open(&r->errors, r->db, e);
    for (int i = 0; i < r->n_sources && rc == 0; i++)
        rc = open_source(r, &r->sources[i], e);
    for (int i = 0; i < r->n_stages && rc == 0; i++)
        rc = prepare_stage(r, &r->stages[i], e);
    if (rc < 0)
        view_refresh_close(r);
    else
        *out = jf->refresh = r;
    return rc;
}

static void close_stage(struct view_stage_run *s)
{
    for (int i = 0; i < s->stage->n_passes; i++) {
        struct view_pass_run *p = &s->passes[i];

        for (int k = 0; k < p->pass->n_finds; k++)
            sqlite3_finalize(p->finds[k].statement);
        sqlite3_finalize(p->select);
        sqlite3_finalize(p->stored);
        view_row_set_deinit(&p->dirty);
        view_row_set_deinit(&p->deferred);
    }
    for (int i = 0; s->stage->group != NULL && i < s->stage->group->n_totals; i++)
        sqlite3_finalize(s->lookups[i]);
    sqlite3_finalize(s->from_images);
    sqlite3_finalize(s->float_keys);
    view_row_set_deinit(&s->result);
    view_row_set_deinit(&s->stored);
    view_writer_close(&s->writer);
    arena_deinit(&s->units_arena);
    arena_deinit(&s->deferred_arena);
}

void view_refresh_close(struct view_refresh *r)
{
    if (r == NULL)
        return;
    hook_unwatch(r->jf, HOOK_VIEWS);
    r->jf->refresh = NULL;
    for (int i = 0; i < r->n_stages; i++)
        close_stage(&r->stages[i]);
    for (int i = 0; i < r->n_sources; i++)
        view_source_close(&r->sources[i]);
    view_errors_close(&r->errors);
    arena_deinit(&r->images_arena);
    arena_deinit(&r->rows_arena);
    arena_deinit(&r->arena);
    heap_free(r);
}

// --- refreshing ---

bool view_refresh_is_due(const struct view_refresh *r)
{
    return r != NULL && r->is_due;
}

static bool stage_is_due(const struct view_refresh *r, const struct view_stage_run *s)
{
    for (int i = 0; i < s->stage->n_inputs; i++) {
        const struct view_source *source = s->inputs[i].source;

        if (view_source_is_pending(source))
            return true;
        for (const struct view_stage_run *t = r->stages; source->job_table < 0 && t < s; t++)
            if (t->output == source && stage_is_due(r, t))
                return true;
    }
    return false;
}

bool view_refresh_is_due_for(const struct view_refresh *r, const char *view)
{
    for (int i = 0; view_refresh_is_due(r) && i < r->n_stages; i++)
        if (strcasecmp(r->stages[i].stage->table, view) == 0)
            return stage_is_due(r, &r->stages[i]);
    return false;
}

// Tests whether a stage that is not being built reads the table of `s`.
static bool has_reader_of_images(const struct view_refresh *r, const struct view_stage_run *s)
{
    for (const struct view_stage_run *t = s + 1; t < r->stages + r->n_stages; t++)
        for (int i = 0; !t->is_built && i < t->stage->n_inputs; i++)
            if (t->inputs[i].source == s->output)
                return true;
    return false;
}

// Tests whether a source is the table of `first` or of a later stage.
static bool is_written_from(const struct view_stage_run *first, const struct view_source *source)
{
    const struct view_refresh *r = first->refresh;

    for (const struct view_stage_run *s = first; s < r->stages + r->n_stages; s++)
        if (s->output == source)
            return true;
    return false;
}

// Finds the inputs that have changed: all, or those that `drained` and later stages write. Returns
// 1 if there are any, or else 0.
static int find_changes(struct view_stage_run *s, const struct view_stage_run *drained,
                        struct err *e)
{
    int any = 0;

    for (int i = 0; i < s->stage->n_inputs; i++) {
        struct view_input_run *input = &s->inputs[i];

        DEBUG_ASSERT(!is_written_from(s, input->source)); // a stage follows those that it reads
        input->has_changes = false;
        if (drained != NULL && !is_written_from(drained, input->source))
            continue;
        int rc = view_source_collect(input->source, &s->db, &s->refresh->images_arena, e);
        if (rc < 0)
            return rc;
        if (input->source->lost && !s->is_built)
            atomic_fetch_add_explicit(&s->counts.recomputes, 1, memory_order_relaxed);
        s->is_built = s->is_built || input->source->lost;
        input->has_changes = view_source_has_changes(input->source, input->columns);
        any = any || input->has_changes;
    }
    return any;
}

static int update_stage(struct view_refresh *r, struct view_stage_run *s, struct err *e)
{
    int rc = view_errors_check(s, e);

    s->writer.source = has_reader_of_images(r, s) ? s->output : NULL;
    s->was_empty = s->unsure = false;
    if (rc == 0 && s->is_built)
        rc = view_writer_is_empty(&s->writer, &s->was_empty, e);
    if (rc < 0)
        return rc;
    if (s->stage->group != NULL)
        return view_totals_run(s, s->is_built, e);
    return s->is_built ? view_passes_build(s, e) : view_passes_refresh(s, e);
}

static bool has_pending_input(const struct view_stage_run *s)
{
    for (int i = 0; i < s->stage->n_inputs; i++)
        if (view_source_is_pending(s->inputs[i].source))
            return true;
    return false;
}

static int run_stage(struct view_refresh *r, struct view_stage_run *s,
                     const struct view_stage_run *drained, struct err *e)
{
    bool resumes = drained == NULL && view_passes_resume(s);

    DEBUG_ASSERT(drained == NULL || drained < s);
    if (s->is_built ? drained != NULL : !has_pending_input(s) && !resumes)
        return 0;
    s->is_drained = drained != NULL;
    int64_t began = clock_mono_ns(clock_system()) - r->timed_ns;
    int rc = s->is_built ? 0 : find_changes(s, drained, e);

    if (rc > 0 || (rc == 0 && (s->is_built || resumes))) {
        atomic_fetch_add_explicit(&s->counts.refreshes, 1, memory_order_relaxed);
        rc = update_stage(r, s, e);
    }
    for (int i = 0; i < s->stage->n_passes; i++)
        view_row_set_clear(&s->passes[i].dirty);
    arena_reset(&s->units_arena);
    atomic_store_explicit(&s->counts.units, s->units, memory_order_relaxed);
    atomic_store_explicit(&s->counts.rows_written, s->writer.rows_written, memory_order_relaxed);
    atomic_store_explicit(&s->counts.vm_steps, s->db.vm_steps, memory_order_relaxed);
    int64_t ns = clock_mono_ns(clock_system()) - r->timed_ns - began; // without drains
    r->timed_ns += ns;
    atomic_fetch_add_explicit(&s->counts.ns, ns, memory_order_relaxed);
    return rc < 0 ? err_wrap(e, rc, "view %s", s->stage->view) : 0;
}

// Returns a code that is not taken for an error in the data: the stages are half written.
static int fatal(const struct view_refresh *r, int rc)
{
    return view_sql_failed_on_data(&(struct view_db){.db = r->db}, rc) ? LEAT_ESTOPPED : rc;
}

// Of the keys of a table that is partly refreshed, only the primary key is unique; view_passes.c
// defers the units that conflict for that reason.
// The images of earlier tables stay pending, and the later stages see them in their own turn.
int view_refresh_drain(struct view_stage_run *s, struct err *e)
{
    struct view_refresh *r = s->refresh;
    struct view_stage_run *end = r->stages + r->n_stages;
    int rc = 0;

    if (s->output == NULL || view_source_bytes(s->output) < r->images_max)
        return 0;
    for (struct view_stage_run *t = s + 1; t < end && rc == 0; t++)
        rc = run_stage(r, t, s, e);
    for (struct view_stage_run *t = s; t < end; t++)
        if (t->output != NULL)
            view_source_consume(t->output);
    return fatal(r, rc);
}

static int run_stages(struct view_refresh *r, struct err *e)
{
    struct buf zones = BUF_EMPTY;
    int rc = 0;

    DEBUG_ASSERT(r->first_pending <= r->epoch);
    sql_zones_collect(&zones);
    for (int i = 0; i < r->n_stages && rc == 0; i++)
        rc = run_stage(r, &r->stages[i], NULL, e);
    sql_zones_collect(NULL);
    if (rc == 0)
        rc = view_zones_store(r->db, &zones, e);
    buf_deinit(&zones);
    for (int i = 0; i < r->n_stages; i++) {
        r->stages[i].is_built = false;
        view_passes_forget_deferred(&r->stages[i]);
    }
    for (int i = 0; i < r->n_sources; i++)
        view_source_consume(&r->sources[i]);
    arena_reset(&r->images_arena);
    r->first_pending = ++r->epoch;
    r->is_due = false;
    return fatal(r, rc);
}

int view_refresh_run(struct view_refresh *r, struct err *e)
{
    return view_refresh_is_due(r) ? run_stages(r, e) : 0;
}

void view_refresh_add_to_build(struct view_refresh *r, const char *view)
{
    for (int i = 0; i < r->n_stages; i++)
        r->stages[i].is_built |= view == NULL || strcasecmp(r->stages[i].stage->view, view) == 0;
}

int view_refresh_build(struct view_refresh *r, const char *view, struct err *e)
{
    if (r == NULL)
        return 0;
    view_refresh_add_to_build(r, view);
    return run_stages(r, e);
}

// --- transactions ---

size_t view_refresh_savepoint(const struct view_refresh *r)
{
    return r != NULL ? r->first_pending : 0;
}

void view_refresh_rollback_to(struct view_refresh *r, size_t mark)
{
    if (r == NULL || mark >= r->first_pending)
        return;
    if (fail_switch("view_keep_log_position")) // negative control
        return;
    r->first_pending = (uint32_t)mark;
    r->is_due = true;
    for (int i = 0; i < r->n_sources; i++)
        view_source_rewind(&r->sources[i], r->first_pending);
}

void view_refresh_end_step(struct view_refresh *r)
{
    if (r == NULL)
        return;
    for (int i = 0; r->has_log && i < r->n_sources; i++)
        view_source_forget(&r->sources[i]);
    r->epoch = r->first_pending = FIRST_EPOCH;
    r->is_due = r->has_log = false;
}

size_t view_refresh_log_bytes(const struct view_refresh *r)
{
    size_t bytes = 0;

    for (int i = 0; r != NULL && r->has_log && i < r->n_sources; i++)
        bytes += view_source_bytes(&r->sources[i]);
    return bytes;
}

struct view_stage_counts view_refresh_counts(const struct view_refresh *r, int stage)
{
    if (r == NULL)
        return (struct view_stage_counts){0};
    const struct view_stage_run *s = &r->stages[stage];
    return (struct view_stage_counts){.refreshes = s->counts.refreshes,
                                      .recomputes = s->counts.recomputes,
                                      .units = s->counts.units,
                                      .rows_written = s->counts.rows_written,
                                      .vm_steps = s->counts.vm_steps,
                                      .ns = s->counts.ns};
}

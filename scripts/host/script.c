// SPDX-License-Identifier: Apache-2.0
//
// Loading a job file:
//
//   source text -> fresh state, prelude -> the file runs once -> description (Lua tables)
//     -> checked and frozen functions -> plan_read -> subjects_find -> plan_finish
//
// A user's code is loaded only as text, never as bytecode. After the file has run nothing in it may
// change: assignments to outside variables in functions are refused with their line, tables they
// can reach are frozen.
#include "scripts/script.h"

#include <stdlib.h>

#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/time_limit.h"
#include "runtime/plan/editions/editions.h"
#include "scripts/code_items.h"
#include "scripts/host/context.h"
#include "scripts/host/read_settings.h"
#include "scripts/sandbox/equality_bytecode_patch.h"
#include "runtime/plan/job_permissions.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/sinks/sink_settings.h"
#include "scripts/host/script_host.h"
#include "scripts/sandbox/lua_binary_userdata.h"
#include "scripts/sandbox/source.h"

void script_load_text(lua_State *L, struct bytes source, const char *file)
{
    source_load(L, source, file);
    equality_patch_apply(L);
    host_push_key(L, KEY_ENV);
    (void)lua_setupvalue(L, -2, 1);
}

// --- running the file ---

static int run_file(lua_State *L)
{
    struct script *s = lua_touserdata(L, 1);
    int functions, n;

    words_open(L, s->language);
    script_fn_open(L);
    modules_open(L);
    script_load_text(L, s->source, s->host.file);
    lua_call(L, 0, 1);
    s->host.loading = false;
    host_push_key(L, KEY_FINISH);
    lua_insert(L, -2);
    lua_pushstring(L, s->tests_of); // nil for NULL
    lua_call(L, 2, 1);
    host_set_key(L, KEY_PLAN);
    host_push_key(L, KEY_FUNCTIONS);
    functions = lua_gettop(L);
    n = (int)lua_rawlen(L, functions);
    for (int i = 1; i <= n; i++) {
        (void)lua_rawgeti(L, functions, i);
        freeze_function(L, lua_gettop(L));
        lua_settop(L, functions);
    }
    ASSERT(s->n_functions == 0 || s->n_functions == n); // a second run gives the same numbers
    s->n_functions = n;
    return 0;
}

int script_run_file(struct script *s, struct err *e)
{
    int rc;

    host_close(&s->host);
    rc = host_open(&s->host, s->time_ms, e);
    if (rc != 0)
        return rc;
    s->host.loading = true;
    s->host.lacks_binary_words = !binary_legacy_has_words(s->source);
    rc = host_run(&s->host, run_file, s, 0, e);
    s->host.loading = false;
    s->host.asked = NULL; // from now on another thread may run the file again
    if (rc == LEAT_ELUA && e != NULL)
        e->code = LEAT_ELOAD;
    return rc == LEAT_ELUA ? LEAT_ELOAD : rc;
}

// The function may be in a module, so the warning is placed at the job's line.
static void warn_of_unpatched_function(const struct host *h, struct plan *p)
{
    if (h->unpatched.line != 0)
        plan_warn(p, CODE("function-too-large"), p->line,
                  "the function at %s:%d is so large that in it a decimal never equals a number, "
                  "and binary data never equals a string or a table's key: split it up",
                  h->unpatched.file, h->unpatched.line);
}

// --- the script ---

static size_t count_params(const char *const *params)
{
    size_t n = 0;

    while (params != NULL && params[n] != NULL)
        n++;
    return n;
}

static const char *const *copy_params(struct arena *a, const char *const *params)
{
    size_t n = count_params(params);
    const char **copy = arena_zalloc(a, (n + 1) * sizeof(*copy));

    for (size_t i = 0; i < n; i++)
        copy[i] = arena_strdup(a, params[i]);
    return copy;
}

static int read_source(struct script *s, const char *path, struct err *e)
{
    uint8_t *p = arena_alloc(&s->arena, JOB_SOURCE_BYTES_MAX + 1);

    s->source.p = p;
    return source_read(path, p, JOB_SOURCE_BYTES_MAX + 1, &s->source.n, e);
}

int script_new(struct script **out, const struct script_options *o, struct err *e)
{
    struct script *s = heap_zalloc(sizeof(*s));
    int rc = 0;

    ASSERT(o->language != NULL && (o->code.n > 0 || !o->is_untrusted));
    arena_init(&s->arena);
    s->language = o->language;
    s->type_views = o->type_views;
    s->is_untrusted = o->is_untrusted;
    s->is_packed = o->code.n > 0;
    s->time_ms = time_limit_call_ms();
    s->host.file = o->code.n > 0 ? NULL : arena_strdup(&s->arena, o->file);
    s->host.params = copy_params(&s->arena, o->params);
    s->host.asked = o->asked;
    s->tests_of = o->tests_of != NULL ? arena_strdup(&s->arena, o->tests_of) : NULL;
    if (o->code.n > 0)
        rc = packed_read(s, o->code, e);
    else if (!bytes_is_null(o->text))
        s->source = arena_copy(&s->arena, o->text);
    else
        rc = read_source(s, o->file, e);
    if (rc == 0 && s->source.n > JOB_SOURCE_BYTES_MAX)
        rc = source_too_large(s->host.file, JOB_SOURCE_BYTES_MAX, e);
    if (rc != 0) {
        script_free(s);
        return rc;
    }
    s->host.params_used = arena_zalloc(&s->arena, count_params(s->host.params) + 1);
    *out = s;
    return 0;
}

struct script *script_copy(const struct script *of, int64_t *budget)
{
    enum { CALL_BYTES = 4 << 20 }; // a call that needs more is left to the original
    int64_t loaded = (int64_t)of->host.memory_used; // half as much again is room for garbage
    int64_t limit = min_i64(loaded + loaded / 2 + CALL_BYTES, LUA_MEMORY_MAX);

    if (limit > *budget)
        return NULL;
    *budget -= limit;

    struct script *s = heap_alloc(sizeof *s);
    *s = *of;
    arena_init(&s->arena);
    s->is_packed = true;
    s->host = (struct host){
        .memory_max = (size_t)limit,
        .file = of->host.file,
        .params = of->host.params,
        .params_used = arena_zalloc(&s->arena, count_params(of->host.params) + 1),
        .has_typed_bytes = of->host.has_typed_bytes,
        .plan = of->host.plan};
    return s;
}

void script_free(void *script)
{
    struct script *s = script;

    if (s == NULL)
        return;
    host_close(&s->host);
    actions_free(s->host.actions);
    arena_deinit(&s->arena);
    heap_free(s);
}

struct bytes script_source(const struct plan *p)
{
    ASSERT(p->owner_free == script_free);
    return ((const struct script *)p->owner)->source;
}

size_t script_heap_bytes(const struct plan *p)
{
    const struct script *s = p->owner_free == script_free ? p->owner : NULL;

    // The count is atomic, so the caller need not own the Lua state.
    return s != NULL ? __atomic_load_n(&s->host.memory_used, __ATOMIC_RELAXED) : 0;
}

// Tags an error that was raised inside Lua with its line. Lua reports a position only as the
// "FILE:LINE:" of its message, and truncates the start of a long path.
static void tag_lua_line(const char *file, struct err *e)
{
    const char *slash = strrchr(file, '/'), *name = slash != NULL ? slash + 1 : file;
    const char *at = strstr(e->text, name);

    if (at != NULL && at[strlen(name)] == ':') {
        e->tag = ERR_TAG_LINE;
        e->position = (int)strtol(at + strlen(name) + 1, NULL, 10);
    }
}

static int choose_shard(struct plan *p, const struct script_options *o, struct err *e)
{
    if (p->job == NULL) // plan_finish reports that
        return 0;

    int count =
        o->shard_count > 0 ? o->shard_count : shard_settings_count(o->shards, o->n_shards, p->job);
    if (o->shard_index >= count)
        return err_set(e, LEAT_ELOAD,
                       "%s: job %s has no shard %d; restart the server to rename a job with shards",
                       p->file, p->job, o->shard_index);
    plan_set_shard(p, (struct plan_shard){o->shard_index, count});
    return 0;
}

static void choose_edition(struct plan *p, const struct script_editions *from)
{
    p->edition_origin = EDITION_DECLARED;
    if (p->edition == 0 && from->stored != NULL && p->job != NULL) {
        p->edition = from->stored(from->data_dir, p);
        p->edition_origin = EDITION_STORED;
    }
    if (p->edition == 0) {
        p->edition = from->fallback != 0 ? from->fallback : EDITION_DEFAULT;
        p->edition_origin = from->fallback != 0 ? EDITION_CONFIGURED : EDITION_ASSUMED;
    }
}

// Gives a job that declares no version its number, which in edition 5 is in the code's stamp.
static int choose_version(const struct script *s, struct plan *p, struct err *e)
{
    p->is_automatic = p->version == 0 && plan_follows(p, RULE_AUTOMATIC_VERSIONS);
    if (p->version == 0)
        p->version = 1;
    if (!p->is_automatic)
        return 0;
    if (p->rebuild.carry || !p->rebuild.mute)
        return plan_reject(p, p->line, e,
                           "rebuild: `%s` needs a `version` in the job. Without one, leat decides "
                           "what to recompute and to publish: remove the setting",
                           p->rebuild.carry ? "carry" : "outputs");
    if (!script_code_version(s->stamp, &p->version, &p->method))
        return err_set(e, LEAT_ECORRUPT, "the version in the stored code of the job is malformed");
    p->rebuild.carry = p->method == METHOD_CARRY;
    p->inherited_ids = script_code_item(s->stamp, CODE_IDS);
    return 0;
}

// Reports the entries of lists that the prelude has not read: as an error, or else as warnings.
static int report_ignored_entries(lua_State *L)
{
    struct plan_loader *r = lua_touserdata(L, 1);

    host_push_key(L, KEY_PLAN);
    for (int i = 1, n = read_list(r, lua_gettop(L), "ignored"); i <= n; i++) {
        (void)lua_rawgeti(L, -1, i);
        int line = (int)read_int(r, lua_gettop(L), "line", 0);
        const char *text = read_text(r, lua_gettop(L), "text");

        if (plan_follows(r->plan, RULE_WHOLE_LISTS))
            return luaL_error(L, "%s:%d: %s", r->plan->file, line, text);
        plan_warn(r->plan, CODE("list-entry-ignored"), line, "%s", text);
        lua_pop(L, 1);
    }
    read_list_end(r);
    return 0;
}

static int load_other(const struct plan *p, struct bytes code, int edition, struct plan **out,
                      struct err *e)
{
    const struct script *s = p->owner;
    struct script_options o = {.code = code,
                               .language = s->language,
                               .type_views = s->type_views,
                               .is_untrusted = s->is_untrusted,
                               .editions.fallback = edition,
                               .shard_index = p->shard.index,
                               .shard_count = p->shard.count};

    return script_load(out, &o, e);
}

int script_load(struct plan **out, const struct script_options *o, struct err *e)
{
    struct script *s;
    struct plan *p;
    int rc = script_new(&s, o, e);

    if (rc != 0)
        return rc;
    p = plan_new(s->host.file);
    p->owner = s;
    p->owner_free = script_free;
    p->load_other = load_other;
    p->version = 0; // until it is declared or chosen
    rc = script_run_file(s, e);
    if (rc == 0)
        rc = plan_read(s, p, e);
    if (rc == 0)
        rc = choose_shard(p, o, e);
    if (rc == 0) {
        choose_edition(p, &o->editions);
        rc = choose_version(s, p, e);
    }
    if (rc == 0)
        rc = host_run(&s->host, report_ignored_entries, &(struct plan_loader){s->host.L, s, p}, 0,
                      e);
    if (rc == 0 && (!o->outline || o->gathers_schemas))
        rc = subjects_find(s, o, p, e);
    if (rc == 0 && !o->outline) {
        s->host.plan = p;
        if (o->type_views != NULL)
            o->type_views(p);
        rc = plan_finish(p, e);
        if (rc == 0 && o->type_views != NULL)
            o->type_views(p); // the tables of aggregates exist now
    }
    if (rc == 0 && !o->outline) {
        s->host.has_typed_bytes = binary_is_declared(p);
        script_fn_bind(p);
        warn_of_unpatched_function(&s->host, p);
    }
    if (rc == 0 && o->permissions != NULL)
        rc = job_permissions_check(o->permissions, p, e);
    if (rc == 0 && o->sinks != NULL)
        rc = sink_catalog_check(o->sinks, p, e);
    if (rc != 0) {
        if (e != NULL && e->tag != ERR_TAG_LINE)
            tag_lua_line(p->file, e);
        plan_free(p);
        return rc;
    }
    p->code = packed_write(s, p);
    *out = p;
    return 0;
}

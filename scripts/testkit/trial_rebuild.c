// SPDX-License-Identifier: Apache-2.0
//
// t:rebuild: builds a version of the job in shadow mode from copies of the test's topics, and
// compares its tables with those of the running job. The copy of JOB.commands has no records.
// After an erasure it builds that version again from redacted events, and compares the two.
#include "scripts/testkit/trial_entities.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/delivery.h"
#include "runtime/engine/erasure/erasures.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/testkit/chaos_picture.h"
#include "runtime/testkit/driver_log.h"

struct trial_shadow {
    struct shadow_hooks hooks;
    struct testing *test;
    struct driver *driver;
    const struct plan *plan;
    struct erasure_page erased; // the erasures that are applied to the copy of JOB.events
};

static int nothing_to_do(struct shadow_hooks *f, struct err *e)
{
    (void)f, (void)e;
    return 0;
}

static int drop_outputs(struct shadow_hooks *f, const struct outputs *o, struct err *e)
{
    (void)o;
    return nothing_to_do(f, e);
}

static int drop_delivery(struct shadow_hooks *f, const struct outbox_row *r, struct err *e)
{
    (void)r;
    return nothing_to_do(f, e);
}

static void ignore_end(struct shadow_hooks *f, bool committed)
{
    (void)f, (void)committed;
}

static int add_offset(void *arg, const struct store_offset *o)
{
    struct trial_shadow *s = arg;
    struct primary *p = &s->hooks.primary;
    struct store_offset *all = arena_alloc(&s->test->arena, (p->n_offsets + 1) * sizeof *all);

    if (p->n_offsets > 0)
        memcpy(all, p->offsets, p->n_offsets * sizeof *all);
    all[p->n_offsets] = *o;
    all[p->n_offsets++].topic = arena_strdup(&s->test->arena, o->topic);
    p->offsets = all;
    return 0;
}

static int add_meetings(struct trial_shadow *s, struct store *running, struct err *e)
{
    const struct plan *p = s->test->plan;
    struct arena *a = &s->test->arena;
    struct buf name = BUF_EMPTY;
    int rc = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && rc >= 0; n++) {
        int64_t *w = arena_alloc(a, sizeof *w);

        rc = running->ops->number_get(running, NUMBER(DELAYED_WATERMARK, n->id), w, e);
        if (rc == 0)
            rc = running->ops->number_get(running, NUMBER(MEETING, n->id), w, e);
        if (rc == 1)
            (void)hashmap_put(&s->hooks.primary.operator_watermarks,
                              primary_operator_name(n, &name), w);
    }
    buf_deinit(&name);
    return rc < 0 ? rc : 0;
}

static int redact_event(const struct erasure_page *erased, struct batch_record *r, struct arena *a,
                        struct err *e)
{
    struct value event = VALUE_OF_MISSING;
    int rc = value_decode(FORMAT_JSON, r->value, a, &event, e);
    struct bytes entity = json_get_bytes(&event, "entity", a), id = json_get_bytes(&event, "id", a);

    for (const struct erasure *x = erased->items; x < erased->items + erased->n && rc >= 0; x++) {
        if (!bytes_eq(x->id, id) || !bytes_eq(x->entity, entity) ||
            json_get_int(&event, "version", 0, a) > x->version)
            continue;
        struct redaction how = erasure_redaction(x, a);
        rc = redact_record(&how, r, a, e);
    }
    return rc;
}

static int append_redacted(struct trial_shadow *s, struct driver_topic *to, struct bytes batch,
                           struct err *e)
{
    struct arena a = {0};
    struct batch_builder b;
    struct batch_record r;
    struct batch_iter it;
    int rc = batch_iter_init(&it, batch, INT32_MAX, &a, e);

    batch_builder_init(&b);
    while (rc >= 0 && (rc = batch_iter_next(&it, &r, e)) == 1) {
        rc = redact_event(&s->erased, &r, &a, e);
        batch_builder_add_raw(&b, r.timestamp, r.key, r.value, r.headers, r.n_headers);
    }
    if (rc == 0)
        rc = batch_builder_finish(&b, CODEC_NONE, &batch, e);
    if (rc == 0)
        (void)driver_log_append(to, 0, batch, false);
    batch_builder_deinit(&b);
    arena_deinit(&a);
    return rc;
}

static int copy_topic(struct trial_shadow *s, const struct driver_topic *from, bool with_records,
                      struct err *e)
{
    struct driver_topic *copy =
        driver_log_topic(driver_topics(s->driver), from->name, from->n_parts - 1);
    bool redacts = s->erased.n > 0 && plan_is_event_topic(s->plan, from->name);
    int rc = 0;

    copy->id = from->id;
    for (int32_t k = 0; k < from->n_parts; k++) {
        for (size_t i = 0; i < from->parts[k].n && with_records && rc == 0; i++) {
            if (redacts)
                rc = append_redacted(s, copy, from->parts[k].batches[i].bytes, e);
            else
                (void)driver_log_append(copy, k, from->parts[k].batches[i].bytes, false);
        }
        copy->parts[k].end = from->parts[k].end;
    }
    return rc;
}

static int build(struct trial_shadow *s, struct err *e)
{
    struct testing *t = s->test;
    const struct driver_log *topics = driver_topics(t->driver);
    const struct plan_commands *all = plan_commands(t->plan);
    struct store *running = driver_store(t->driver);
    struct driver_config c = {.plan = s->plan,
                              .stores = t->options->stores,
                              .start_ms = driver_now(t->driver),
                              .n_partitions = 1,
                              .primary = running,
                              .mode = shadow_mode(&s->hooks)};
    int rc = running->ops->offsets(running, add_offset, s, e);

    s->hooks.primary.now = driver_now(t->driver);
    hashmap_init(&s->hooks.primary.operator_watermarks, 0);
    if (rc == 0)
        rc = add_meetings(s, running, e);
    if (rc == 0)
        rc = driver_open(&s->driver, &c, e);
    if (rc != 0)
        return rc;
    for (size_t i = 0; i < topics->n_topics && rc == 0; i++) {
        const struct driver_topic *topic = topics->topics[i];

        rc = copy_topic(s, topic,
                        all == NULL || strcmp(topic->name, all->commands_topic) != 0 ||
                            fail_switch("rebuild_decides"),
                        e);
    }
    for (size_t i = 0; i < driver_topics(s->driver)->n_topics; i++) { // new inputs get unused ids
        struct driver_topic *topic = driver_topics(s->driver)->topics[i];

        if (driver_log_find(topics, topic->name) == NULL)
            topic->id.b[sizeof topic->id.b - 1] = 1;
    }
    return rc == 0 ? driver_run(s->driver, e) : rc;
}

static bool is_declared_table(const struct plan *p, const char *name)
{
    for (int i = 0; i < p->n_tables; i++)
        if (strcmp(p->tables[i].name, name) == 0)
            return true;
    return false;
}

// Describes the first difference in a table that both versions have, or returns NULL.
static const char *find_difference(const struct trial_shadow *s, const struct picture *was,
                                   const struct picture *is, struct arena *a)
{
    static const struct picture_rules rules = {.any_order = true};

    for (size_t i = 0; i < was->n * is->n; i++) {
        struct picture_part *x = &was->parts[i / is->n], *y = &is->parts[i % is->n];
        struct picture_difference d;

        if (bytes_starts(bytes_str(x->name), BYTES_LIT(SINK_PREFIX)))
            continue; // a version in shadow mode writes no mirrors
        if (s->erased.n > 0 && x->kind == PICTURE_TABLE && !is_declared_table(s->plan, x->name))
            continue; // it is a history, which a purge replaces
        if (x->kind != PICTURE_TABLE || y->kind != PICTURE_TABLE || strcmp(x->name, y->name) != 0 ||
            !picture_differs(&(struct picture){x, 1}, &(struct picture){y, 1}, &rules, a, &d))
            continue;
        return arena_printf(a, "%s is different\n    running  %.*s\n    rebuilt  %.*s",
                            picture_subject(&d, a),
                            BYTES_FMT(bytes_is_null(d.was) ? BYTES_LIT("nothing") : d.was),
                            BYTES_FMT(bytes_is_null(d.is) ? BYTES_LIT("nothing") : d.is));
    }
    return NULL;
}

struct parked_search {
    struct store *running;
    const struct parked_row *wanted;
    struct err *why;
};

static int is_wanted(void *arg, const struct parked_row *row)
{
    const struct parked_row *wanted = ((const struct parked_search *)arg)->wanted;

    return bytes_eq(row->topic, wanted->topic) && row->partition == wanted->partition &&
           row->offset == wanted->offset;
}

// Fails at a record that only the new version has parked, which would hold a real switchover.
static int check_parked(void *arg, const struct parked_row *row)
{
    struct parked_search *s = arg;

    s->wanted = row;
    int rc = s->running->ops->park_scan(s->running, NULL, NULL, is_wanted, s, s->why);
    if (rc != 0 || row->state == PARKED_SEQUENCE)
        return rc < 0 ? rc : 0;
    return err_set(s->why, LEAT_ESTOPPED, "only the new version has parked %.*s:%d@%lld: %.*s",
                   BYTES_FMT(row->topic), row->partition, (long long)row->offset,
                   BYTES_FMT(row->message));
}

static const char *compare(struct trial_shadow *s, struct driver *with, struct err *e)
{
    static const struct picture_rules rules = {.whole = true}; // t:expect keeps its records
    struct arena *a = &s->test->arena;
    struct store *built = driver_store(s->driver);
    struct parked_search search = {.running = driver_store(with), .why = e};
    struct picture was = {0}, is = {0};

    if (built->ops->park_scan(built, NULL, NULL, check_parked, &search, e) != 0 ||
        picture_draw(&was, with, &rules, a, e) != 0 ||
        picture_draw(&is, s->driver, &rules, a, e) != 0)
        return e->text;
    return find_difference(s, &was, &is, a);
}

static void close_shadow(struct trial_shadow *s)
{
    driver_close(s->driver);
    hashmap_deinit(&s->hooks.primary.operator_watermarks);
}

// Builds `s` as after a purge of the erasures that `original` has. Returns the failure, or NULL.
static const char *check_erasures(struct trial_shadow *s, struct driver *original, struct err *e)
{
    struct arena *a = &s->test->arena;
    struct job_status status;

    job_status(driver_job(original), &status);
    s->erased = (struct erasure_page){-1, INT64_MAX, .n = (size_t)status.pending_erasures};
    if (job_erasures_list(driver_job(original), &s->erased, a, e) != 0)
        return e->text;
    if (s->erased.n == 0)
        return NULL;

    const char *failure = build(s, e) != 0 ? e->text : compare(s, original, e);
    close_shadow(s);
    if (failure == NULL)
        return NULL;
    return arena_printf(
        a, "after ctx:erase() has made the personal fields null, %s\n    %s", failure,
        failure == e->text ? "`evolve`, the operators and the columns must accept these nulls"
                           : "the row depends on an erased value, and `leat purge` changes no "
                             "live row: delete or clear it on the erasing event");
}

int test_rebuild(lua_State *L)
{
    struct testing *t = test_of(L);
    struct script_options o;
    const struct plan *plan = t->plan;
    struct err e = {0};

    test_not_in_batch(L, t, "t:rebuild");
    test_runs(L, t);
    if (plan_is_sharded(plan))
        return luaL_error(L, "t:rebuild needs a job without shards: run the test with one shard");
    if (!lua_isnoneornil(L, 2))
        plan = test_load_version(L, t, "t:rebuild", luaL_checkstring(L, 2), &o);

    struct trial_shadow s = {.test = t,
                             .plan = plan,
                             .hooks = {.poll = nothing_to_do,
                                       .take_outputs = drop_outputs,
                                       .take_delivery = drop_delivery,
                                       .ended = ignore_end,
                                       .caught_up = nothing_to_do}};
    struct trial_shadow redacted = s;
    const char *failure = build(&s, &e) != 0 ? e.text : compare(&s, t->driver, &e);
    if (failure == NULL)
        failure = check_erasures(&redacted, s.driver, &e);
    close_shadow(&s);
    if (failure != NULL)
        test_fails(L, t, "t:rebuild", failure);
    return 0;
}

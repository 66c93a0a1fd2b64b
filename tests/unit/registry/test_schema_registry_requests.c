// SPDX-License-Identifier: Apache-2.0
//
// Tests the schema registry with the request scripts in this directory. After each scenario, two
// more registries must give the same responses: one that replays the whole log, and one that
// replays the compacted log. Script syntax:
//
//   schema NAME TEXT            defines $NAME as TEXT in a JSON string, and @NAME as a body
//   level MODE                  later scenarios use this compatibility mode, and no semantic rules
//   == TITLE                    starts a scenario, with an empty registry
//   METHOD PATH [BODY] -> 200 [JSON]   an object has at least these fields; null: must be absent
//   METHOD PATH [BODY] -> CODE [TEXT]  an error whose message contains TEXT
//   found KEY [VALUE] [-> TEXT]        a record in the log at startup, and the error it causes
//   wrote KEY [VALUE]                  the next record that the last request has written
//   wrote nothing
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/list.h"
#include "runtime/registry/decide_request.h"
#include "runtime/schema/json_object.h"
#include "tests/support/unit.h"

struct rig {
    struct registry_log log;
    struct registry *registry;
    struct registry_rules defaults;
    struct registry_record *records;
    size_t n, cap, n_seen;
    bool full; // appends fail
    struct arena arena;
    struct hashmap schemas;
    const char *where;
};

static int log_check(struct registry_log *log, struct err *e)
{
    (void)log, (void)e;
    return 0;
}

static int log_append(struct registry_log *log, const struct registry_record *records, size_t n,
                      struct err *e)
{
    struct rig *r = container_of(log, struct rig, log);

    if (r->full)
        return err_set(e, LEAT_ENOSPC, "the disk is full");
    for (size_t i = 0; i < n; i++) {
        struct registry_record copy = {arena_copy(&r->arena, records[i].key), BYTES_NULL};
        if (!bytes_is_null(records[i].value))
            copy.value = arena_copy(&r->arena, records[i].value);
        ARRAY_PUSH(r->records, r->n, r->cap, copy);
    }
    return 0;
}

static int rig_setup(void **state)
{
    struct rig *r = *state = heap_zalloc(sizeof *r);

    r->log =
        (struct registry_log){.cluster_id = "cluster-1", .check = log_check, .append = log_append};
    r->registry = registry_new(r->defaults, &r->log);
    r->where = "";
    arena_init(&r->arena);
    hashmap_init(&r->schemas, 1);
    return 0;
}

static int rig_teardown(void **state)
{
    struct rig *r = *state;

    registry_free(r->registry);
    hashmap_deinit(&r->schemas);
    arena_deinit(&r->arena);
    heap_free(r->records);
    heap_free(r);
    return 0;
}

static struct registry_reply send_to(struct rig *r, struct registry *to, const char *method,
                                     const char *target, const char *body)
{
    char *path = arena_strdup(&r->arena, target), *query = strchr(path, '?');
    struct registry_reply reply;

    if (query != NULL)
        *query++ = 0;
    r->n_seen = r->n;
    registry_call(to, &(struct registry_request){method, path, query, bytes_str(body)}, &r->arena,
                  &reply);
    return reply;
}

static struct registry_reply post(struct rig *r, const char *target, const char *schema)
{
    struct buf body = BUF_EMPTY;

    buf_append_str(&body, "{\"schema\":");
    json_write_text(bytes_str(schema), &body);
    buf_append_byte(&body, '}');
    struct registry_reply reply = send_to(r, r->registry, "POST", target, buf_cstr(&body));
    buf_deinit(&body);
    return reply;
}

// --- replaying ---

static bool survives_compaction(const struct rig *r, size_t i)
{
    for (size_t later = i + 1; later < r->n; later++)
        if (bytes_eq(r->records[later].key, r->records[i].key))
            return false;
    return !bytes_is_null(r->records[i].value);
}

static void expect_same_answer(struct rig *r, struct registry *other, const char *method,
                               const char *target, const char *body)
{
    struct bytes own = send_to(r, r->registry, method, target, body).body;
    struct bytes replayed = send_to(r, other, method, target, body).body;

    if (!bytes_eq(own, replayed))
        fail_msg("%s: %s gives %s, and after a replay %s", r->where, target, own.p, replayed.p);
}

static void expect_replay(struct rig *r, bool compacted)
{
    static const char *const targets[] = {"/schemas?deleted=true",
                                          "/subjects?deleted=true",
                                          "/config?defaultToGlobal=true",
                                          "/config/a",
                                          "/config/a?defaultToGlobal=true",
                                          "/mode",
                                          "/mode/a",
                                          "/schemas/ids/1?fetchMaxId=true"};
    struct registry *other = registry_new(r->defaults, &r->log);

    for (size_t i = 0; i < r->n; i++)
        if ((!compacted || survives_compaction(r, i)) &&
            registry_replay(other, r->records[i], NULL) != 0)
            continue; // the script's `found` line has already checked this error
    for (size_t i = 0; i < ARRAY_LEN(targets); i++)
        expect_same_answer(r, other, "GET", targets[i], "");
    if (compacted)
        expect_same_answer(r, other, "POST", "/subjects/next-id/versions",
                           "{\"schema\":\"{\\\"type\\\":\\\"fixed\\\",\\\"name\\\":\\\"N\\\","
                           "\\\"size\\\":9}\"}");
    registry_free(other);
}

static void begin_scenario(struct rig *r)
{
    expect_replay(r, false);
    expect_replay(r, true);
    registry_free(r->registry);
    r->registry = NULL;
    r->n = r->n_seen = 0;
}

// --- scripts ---

// Terminates `text` at the first `gap`, and returns the rest; "" if there is no gap.
static char *cut(char *text, const char *gap)
{
    char *at = strstr(text, gap);

    if (at == NULL)
        return text + strlen(text);
    *at = 0;
    return at + strlen(gap);
}

static char *expanded(struct rig *r, const char *line)
{
    struct buf out = BUF_EMPTY;

    for (const char *p = line; *p != 0; p++) {
        size_t n =
            *p == '$' || *p == '@' ? strspn(p + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789") : 0;
        const char *text = n > 0 ? hashmap_get(&r->schemas, bytes_of(p + 1, n)) : NULL;

        if (n == 0) {
            buf_append_byte(&out, (uint8_t)*p);
            continue;
        }
        if (text == NULL)
            fail_msg("%s: no schema %.*s", r->where, (int)n, p + 1);
        buf_append_str(&out, *p == '@' ? "{\"schema\":" : "");
        json_write_text(bytes_str(text), &out);
        buf_append_str(&out, *p == '@' ? "}" : "");
        p += n;
    }
    char *copy = arena_strdup(&r->arena, buf_cstr(&out));
    buf_deinit(&out);
    return copy;
}

static bool fits(const struct value *wanted, const struct value *got, struct arena *a)
{
    struct value_object w = json_object_of(wanted, a), g = json_object_of(got, a);

    if (wanted->type == VALUE_NULL)
        return got->type == VALUE_MISSING;
    if (!value_is_object(wanted) && !value_is_array(wanted))
        return bytes_eq(json_canonical(wanted, a), json_canonical(got, a));
    if (value_is_array(wanted) ? !value_is_array(got) || w.n != g.n : !value_is_object(got))
        return false;
    for (size_t i = 0; i < w.n; i++)
        if (!fits(&w.values[i],
                  value_is_array(wanted)
                      ? &g.values[i]
                      : json_object_find(&g, (char *)arena_copy(a, w.names[i]).p),
                  a))
            return false;
    return true;
}

static void run_request(struct rig *r, const char *method, char *target)
{
    char *code = cut(target, " -> "), *wanted = cut(code, " "), *body = cut(target, " ");
    struct registry_reply reply = send_to(r, r->registry, method, target, body);
    struct value w, got;
    bool good = strtol(code, NULL, 10) == (reply.status == 200 ? 200 : reply.error_code) &&
                value_decode(FORMAT_JSON, reply.body, &r->arena, &got, NULL) == 0;

    if (good && reply.status != 200)
        good = strstr(reply.message, wanted) != NULL && r->n == r->n_seen &&
               strncmp(code, arena_printf(&r->arena, "%d", reply.status), 3) == 0;
    else if (good && *wanted != 0)
        good = value_decode(FORMAT_JSON, bytes_str(wanted), &r->arena, &w, NULL) == 0 &&
               fits(&w, &got, &r->arena);
    if (!good)
        fail_msg("%s: the answer is %d %s", r->where, reply.status, reply.body.p);
}

static struct registry_record record_of(char *line)
{
    const char *value = cut(line, " ");

    return (struct registry_record){bytes_str(line), *value != 0 ? bytes_str(value) : BYTES_NULL};
}

static void run_found(struct rig *r, char *line)
{
    const char *complaint = cut(line, " -> ");
    struct registry_record record = record_of(line);
    struct err e = {0};
    int rc = registry_replay(r->registry, record, &e);

    assert_int_equal(log_append(&r->log, &record, 1, NULL), 0);
    if ((rc != 0) != (*complaint != 0) || strstr(e.text, complaint) == NULL)
        fail_msg("%s: the complaint is \"%s\"", r->where, e.text);
}

static void run_wrote(struct rig *r, char *line)
{
    struct registry_record wanted = record_of(line), got = {BYTES_LIT("nothing"), BYTES_NULL};

    if (r->n_seen < r->n)
        got = r->records[r->n_seen++];
    if (!bytes_eq(wanted.key, got.key) || !bytes_eq(wanted.value, got.value))
        fail_msg("%s: it wrote %.*s %.*s", r->where, BYTES_FMT(got.key), BYTES_FMT(got.value));
}

static void run_script(struct rig *r, const char *name)
{
    FILE *f = fopen(arena_printf(&r->arena, "tests/unit/registry/%s", name), "r");
    struct registry_rules next = {0};
    int n_scenarios = 0, n_requests = 0;
    char line[1024];

    assert_non_null(f);
    for (int number = 1; fgets(line, sizeof line, f) != NULL; number++) {
        (void)cut(line, "\n");
        char *rest = cut(line, " ");
        if (line[0] == 0 || line[0] == '#')
            continue;
        if (strcmp(line, "==") == 0) {
            begin_scenario(r);
            r->registry = registry_new(r->defaults = next, &r->log);
            n_scenarios++;
        }
        r->where = arena_printf(&r->arena, "%s:%d", name, number);
        if (strcmp(line, "schema") == 0) {
            char *text = arena_strdup(&r->arena, cut(rest, " "));
            hashmap_put(&r->schemas, bytes_str(rest), text);
        } else if (strcmp(line, "level") == 0) {
            next.of[RULE_LEVEL] = rule_value(RULE_LEVEL, bytes_str(rest));
            next.of[RULE_MEANING] = RULE_MEANING_OFF;
        } else if (strcmp(line, "found") == 0) {
            run_found(r, expanded(r, rest));
        } else if (strcmp(line, "wrote") == 0) {
            run_wrote(r, expanded(r, rest));
        } else if (strcmp(line, "==") != 0) {
            run_request(r, line, expanded(r, rest));
            n_requests++;
        }
    }
    begin_scenario(r);
    assert_int_equal(fclose(f), 0);
    print_message("%s: %d scenarios, %d requests\n", name, n_scenarios, n_requests);
}

static void responses_match_confluents_registry(void **state)
{
    run_script(*state, "as_confluent.txt");
}

static void leat_specific_requests_work(void **state)
{
    run_script(*state, "requests.txt");
}

static void records_are_compatible_with_other_registries(void **state)
{
    run_script(*state, "records.txt");
}

// --- cases that a script cannot express ---

struct readers {
    struct registry *registry;
    int n_asked;
    bool verbose;
};

// A callback that also registers a schema, which would deadlock if the registry held a lock here.
static void refuse_longs(void *arg, const void *caller, const char *subject,
                         const struct schema *next, bool verbose, struct findings *f)
{
    struct readers *x = arg;
    struct catalog *c = registry_catalog(x->registry);
    char other[32];
    int32_t id;

    assert_null(caller);
    snprintf(other, sizeof other, "other-%d", x->n_asked++);
    x->verbose = verbose;
    assert_int_equal(c->ops->register_schema(c, other, &next->source, &id, NULL), 0);
    if (bytes_eq_str(next->source.text, "\"long\""))
        findings_add(f, FINDING_REFUSED, "job", "n", "the job sum reads %s as int", subject);
}

static void readers_are_consulted_once_and_without_a_lock(void **state)
{
    struct rig *r = *state;
    struct readers x = {.registry = r->registry};

    registry_set_readers(r->registry, (struct registry_readers){refuse_longs, &x});
    assert_int_equal(post(r, "/subjects/a/versions", "\"int\"").status, 200);
    assert_int_equal(post(r, "/subjects/a/versions", "\"int\"").status, 200);
    assert_int_equal(x.n_asked, 1);

    struct registry_reply refused = post(r, "/subjects/a/versions", "\"long\"");
    assert_int_equal(refused.error_code, REGISTRY_INCOMPATIBLE);
    assert_non_null(strstr(refused.message, "n: the job sum reads a as int"));
    assert_false(x.verbose);
    refused = post(r, "/compatibility/subjects/a/versions?verbose=true", "\"long\"");
    assert_true(x.verbose && refused.status == 200 && findings_refuse(&refused.findings));
    assert_int_equal(x.n_asked, 3);

    assert_int_equal(post(r, "/subjects/a/versions?force=true", "\"long\"").status, 200);
    send_to(r, r->registry, "PUT", "/config/b", "{\"compatibility\":\"NONE\"}");
    assert_int_equal(post(r, "/subjects/b/versions", "\"long\"").status, 200);
    assert_int_equal(x.n_asked, 3);
}

static void a_failed_append_changes_nothing(void **state)
{
    struct rig *r = *state;

    r->full = true;
    assert_int_equal(post(r, "/subjects/a/versions", "\"int\"").error_code, REGISTRY_NOT_WRITTEN);
    assert_string_equal((const char *)send_to(r, r->registry, "GET", "/subjects", "").body.p, "[]");
    r->full = false;
    assert_int_equal(post(r, "/subjects/a/versions", "\"long\"").status, 200);
    assert_true(registry_has_id(r->registry, BYTES_LIT("a"), 1));
}

static void the_catalog_serves_deleted_ids_but_no_deleted_versions(void **state)
{
    struct rig *r = *state;
    struct catalog *c = registry_catalog(r->registry);
    struct schema_text text = {.text = BYTES_LIT("{\"type\": \"int\"}")};
    struct catalog_entry entry;
    struct err e;
    int32_t id;

    assert_int_equal(c->ops->register_schema(c, "a/b c%", &text, &id, &e), 0);
    text.text = BYTES_LIT("\"long\"");
    assert_int_equal(c->ops->register_schema(c, "a/b c%", &text, &id, &e), 0);
    assert_int_equal(id, 2);
    text.text = BYTES_LIT("\"string\"");
    assert_int_equal(c->ops->register_schema(c, "a/b c%", &text, &id, &e), LEAT_ESCHEMA);
    assert_non_null(strstr(e.text, "cannot read version 2"));
    assert_int_equal(c->ops->by_subject(c, "a/b c%", CATALOG_LATEST, &r->arena, &entry, &e), 0);
    assert_true(entry.version == 2 && entry.n_ids == 2 && entry.ids[0] == 1 && entry.ids[1] == 2);

    assert_int_equal(
        send_to(r, r->registry, "DELETE", "/subjects/a%2fb c%25/versions/1", "").status, 200);
    assert_int_equal(c->ops->by_subject(c, "a/b c%", 1, &r->arena, &entry, &e), LEAT_ENOTFOUND);
    assert_int_equal(c->ops->by_id(c, BYTES_NULL, 1, &r->arena, &entry, &e), 0);
    assert_true(bytes_eq_str(entry.text.text, "\"int\""));
    assert_int_equal(c->ops->id_of(c, BYTES_NULL,
                                   contents_guid(&(struct contents){.text = entry.text.text}), &id,
                                   &e),
                     0);
    assert_int_equal(id, 1);
    assert_false(registry_has_id(r->registry, BYTES_LIT("a/b c%"), 1));
    assert_true(registry_has_id(r->registry, BYTES_LIT("a/b c%"), 2));
    assert_false(registry_has_id(r->registry, BYTES_LIT("a"), 2));
    assert_int_equal(c->ops->by_id(c, BYTES_NULL, 3, &r->arena, &entry, &e), LEAT_ENOTFOUND);
}

static void a_chain_of_references_has_a_limit(void **state)
{
    struct rig *r = *state;

    for (int i = 0; i <= SCHEMA_PARTS_MAX + 1; i++) {
        const char *references = arena_printf(
            &r->arena, "{\"name\":\"F%d\",\"subject\":\"s%d\",\"version\":1}", i - 1, i - 1);
        const char *body = arena_printf(
            &r->arena,
            "{\"schema\":\"{\\\"type\\\":\\\"fixed\\\",\\\"name\\\":\\\"F%d\\\",\\\"size\\\":1}\","
            "\"references\":[%s]}",
            i, i > 0 ? references : "");
        const char *path = arena_printf(&r->arena, "/subjects/s%d/versions", i);

        assert_int_equal(send_to(r, r->registry, "POST", path, body).error_code,
                         i <= SCHEMA_PARTS_MAX ? 0 : REGISTRY_BAD_SCHEMA);
    }
}

static void a_full_registry_rejects_new_schemas(void **state)
{
    struct registry_request q = {"POST", "/subjects/a/versions", "force=true",
                                 BYTES_LIT("{\"schema\":\"\\\"int\\\"\"}")};
    struct rig *r = *state;
    struct registry_decision d;
    struct image image;

    image_init(&image);
    registry_decide(&(struct registry_context){.image = &image}, &q, &r->arena, &d);
    assert_true(d.records.n == 1 && image.bytes == 0);
    assert_int_equal(registry_apply(&image, d.records.items[0], NULL), 0);
    assert_true(image.bytes > 0);
    image_remove(&image, BYTES_LIT("a"), 1);
    assert_int_equal(image.bytes, 0);

    image.bytes = REGISTRY_BYTES_MAX;
    registry_decide(&(struct registry_context){.image = &image}, &q, &r->arena, &d);
    assert_int_equal(d.reply.error_code, REGISTRY_NOT_PERMITTED);
    image_deinit(&image);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int suite_registry_decide(void)
{
    const struct CMUnitTest tests[] = {
        TEST(responses_match_confluents_registry),
        TEST(leat_specific_requests_work),
        TEST(records_are_compatible_with_other_registries),
        TEST(readers_are_consulted_once_and_without_a_lock),
        TEST(a_failed_append_changes_nothing),
        TEST(the_catalog_serves_deleted_ids_but_no_deleted_versions),
        TEST(a_chain_of_references_has_a_limit),
        TEST(a_full_registry_rejects_new_schemas),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

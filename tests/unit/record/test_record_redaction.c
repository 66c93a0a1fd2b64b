// SPDX-License-Identifier: Apache-2.0
//
// Redaction of one record. A generator writes a random document and its redacted form side by side.
#include "runtime/base/random.h"
#include "runtime/record/redaction/redaction.h"
#include "tests/support/unit.h"

#define PATHS BYTES_LIT("[\"a.b\", \"b.a.a\", \"\\\"\"]")
#define PICK(g, list) (list)[random_below(&(g)->random, ARRAY_LEN(list))]

struct generator {
    struct random random;
    struct buf original, expected, values;
    struct arena arena;
};

static void put(struct generator *g, const char *text)
{
    buf_append_str(&g->original, text);
    buf_append_str(&g->expected, text);
}

static void put_padded(struct generator *g, const char *text)
{
    static const char *const blanks[] = {"", "", " ", "\r\n\t"};

    put(g, PICK(g, blanks));
    put(g, text);
    put(g, PICK(g, blanks));
}

static void put_value(struct generator *g, const char *path, int depth);

static void put_member(struct generator *g, const char *parent, int depth)
{
    static const char *const keys[][2] = {
        {"\"a\"", "a"},           {"\"\\u0061\"", "a"}, {"\"b\"", "b"}, {"\"a.b\"", "a.b"},
        {"\"b\\u002ea\"", "b.a"}, {"\"ab\"", "ab"},     {"\"\"", ""},   {"\"\\\"\"", "\""}};
    const char *const *key = PICK(g, keys);
    const char *path = arena_printf(&g->arena, "%s.%s", parent, key[1]);

    put_padded(g, key[0]);
    put_padded(g, ":");
    size_t from = g->expected.n;
    put_value(g, path, depth);
    if (strcmp(path, ".a.b") != 0 && strcmp(path, ".b.a.a") != 0 && strcmp(path, ".\"") != 0)
        return;
    if (g->expected.p[from] != 'n')
        buf_append(&g->values, g->expected.p + from, g->expected.n - from);
    g->expected.n = from;
    buf_append_str(&g->expected, "null");
}

static void put_value(struct generator *g, const char *path, int depth)
{
    static const char *const scalars[] = {"null",     "true",         "1", "-1.50E+999", "\"\"",
                                          "\"\\\\\"", "\"}\\\"],:{\""};
    uint64_t kind = depth == 0 ? 0 : random_below(&g->random, 5);

    if (kind == 0) {
        put(g, PICK(g, scalars));
        return;
    }
    put(g, kind == 1 ? "[" : "{");
    for (uint64_t left = random_below(&g->random, 5); left > 0; left--) {
        (kind == 1 ? put_value : put_member)(g, path, depth - 1);
        put_padded(g, left > 1 ? "," : "");
    }
    put(g, kind == 1 ? "]" : "}");
}

static void collect(void *values, struct bytes json)
{
    buf_append_bytes(values, json);
}

static void test_random_documents(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 3000; seed++) {
        struct generator g = {0};
        struct buf values = BUF_EMPTY;

        random_seed(&g.random, seed);
        put_value(&g, "", 5);
        struct bytes json = buf_bytes(&g.original);
        assert_int_equal(redact_json(PATHS, &json, &g.arena, collect, &values, NULL),
                         g.values.n > 0);
        if (!bytes_eq(json, buf_bytes(&g.expected)))
            fail_msg("seed %d: %.*s", (int)seed, BYTES_FMT(json));
        assert_string_equal(buf_cstr(&values), buf_cstr(&g.values));
        assert_int_equal(redact_json(PATHS, &json, &g.arena, NULL, NULL, NULL), 0);
        buf_deinit(&values);
        buf_deinit(&g.original);
        buf_deinit(&g.expected);
        buf_deinit(&g.values);
        arena_deinit(&g.arena);
    }
}

static void test_headers(void **state)
{
    (void)state;
    const struct batch_record original = {.key = BYTES_LIT("k"),
                                          .value = BYTES_LIT("not JSON"),
                                          .headers = BYTES_LIT("\2x\2v\2y\1\2x\1"),
                                          .n_headers = 3};
    const struct bytes expected[] = {BYTES_LIT("\2y\1\32" REDACTED_HEADER "\0"),
                                     BYTES_LIT("\2x\2v\2x\1\32" REDACTED_HEADER "\0")};
    struct batch_record r = original;
    struct arena a = {0};

    assert_int_equal(redact_record(&(struct redaction){.paths = PATHS}, &r, &a, NULL),
                     LEAT_EDECODE);
    for (int blanks = 0; blanks < 2; blanks++) {
        struct redaction how = {.blanks = blanks, .headers = BYTES_LIT("[\"x\"]")};

        r = original;
        assert_int_equal(redact_record(&how, &r, &a, NULL), 1);
        assert_int_equal(redact_record(&how, &r, &a, NULL), 0);
        assert_true(bytes_eq(r.headers, expected[blanks]) && r.n_headers == 2 + blanks);
        assert_true(bytes_is_null(r.key) == blanks && bytes_is_null(r.value) == blanks);
    }
    arena_deinit(&a);
}

int suite_record_redaction(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_random_documents),
                                       cmocka_unit_test(test_headers)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}

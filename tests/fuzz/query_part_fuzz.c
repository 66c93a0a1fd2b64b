// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the merge of a shard's partial result, which a process receives from its peers. The part
// also has the merge statement and the types of its columns. The same input is also given to the
// parsers that see SQL before SQLite has checked it.
#include "projections/query/query_merge.h"
#include "runtime/base/sql_definition.h"
#include "runtime/plan/sql/sql_outline.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_within(struct bytes part, struct bytes whole)
{
    return part.n == 0 || (part.p >= whole.p && part.p + part.n <= whole.p + whole.n);
}

static const char *select_of_v(const void *text, const char *name)
{
    return strcmp(name, "v") == 0 ? text : NULL;
}

// Callers splice the text at the names of tables, so those must be in order and must not overlap.
static void check_outline(const char *text, struct arena *a)
{
    struct bytes sql = bytes_str(text);
    struct sql_outline o = sql_outline(sql, a);
    const uint8_t *end = o.start;

    for (const struct sql_table_use *use = o.tables.uses; use < o.tables.uses + o.tables.n; use++) {
        ASSERT(end != NULL && use->name_text.p >= end && is_within(use->text, sql));
        end = use->name_text.p + use->name_text.n;
    }
    for (int k = 0; k < N_CLAUSES; k++)
        ASSERT(is_within(o.clauses[k], sql));
    ASSERT(sql_tables_read(sql, select_of_v, text, a).n >= o.tables.n);
}

static void check_definition(struct sql_definition d, const char *text)
{
    for (int i = 0; i < d.n_parts; i++)
        ASSERT(is_within(d.parts[i].text, bytes_str(text)) &&
               d.parts[i].n_head <= d.parts[i].n_tokens);
    for (const struct definition_expr *x = d.exprs; x != NULL; x = x->next)
        ASSERT(is_within(x->text, bytes_str(text)) && x->n_tokens <= d.n_tokens);
}

static void parse_as_sql(struct bytes input, struct arena *a)
{
    const char *text = arena_printf(a, "%.*s", BYTES_FMT(input));

    check_outline(text, a);
    check_definition(definition_of_table(text, a), text);
    check_definition(definition_of_index(text, a), text);
    check_definition(definition_of_statement(text, a), text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct merge_input inputs[] = {{.part = bytes_of(data, size)}, {.part = bytes_of(data, size)}};
    struct merge m = {.inputs = inputs, .n = ARRAY_LEN(inputs)};
    struct query_request q = {.deadline_ms = 100};
    struct buf json = BUF_EMPTY;
    struct query_answer rows;
    struct arena a = {0};
    struct err e = {0};

    if (query_merge(&m, &q, &a, &rows, &e) == 0 && query_answer_json(&rows, false, &json, &e) == 0)
        ASSERT(json.n > 0);
    parse_as_sql(bytes_of(data, size), &a);
    buf_deinit(&json);
    arena_deinit(&a);
    return 0;
}

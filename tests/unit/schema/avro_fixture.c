// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/schema/avro_fixture.h"

#include <stdio.h>
#include <stdlib.h>

static int by_id(struct catalog *c, struct bytes context, int32_t id, struct arena *a,
                 struct catalog_entry *out, struct err *e)
{
    struct rig *r = container_of(c, struct rig, catalog);
    const char *text = id > 0 ? r->texts[id > RIG_IDS ? 1 : id] : NULL;

    (void)context;
    r->n_lookups++;
    if (r->outage != 0 || text == NULL)
        return err_set(e, r->outage != 0 ? r->outage : LEAT_ENOTFOUND, "the catalog has no answer");
    *out = (struct catalog_entry){.text = {.kind = r->kind, .text = arena_copy(a, bytes_str(text))},
                                  .id = id,
                                  .subject = "orders-value",
                                  .version = id};
    return 0;
}

static int id_of(struct catalog *c, struct bytes context, struct uuid guid, int32_t *id,
                 struct err *e)
{
    (void)c;
    (void)context;
    *id = guid.b[0];
    return *id != 0 ? 0 : err_set(e, LEAT_ENOTFOUND, "the catalog has no answer");
}

int rig_setup(void **state)
{
    static const struct catalog_ops ops = {.by_id = by_id, .id_of = id_of};
    struct rig *r = calloc(1, sizeof *r);

    assert_non_null(r);
    r->catalog.ops = &ops;
    arena_init(&r->arena);
    *state = r;
    return 0;
}

int rig_teardown(void **state)
{
    struct rig *r = *state;

    arena_deinit(&r->arena);
    free(r);
    return 0;
}

static char *keep(struct rig *r, struct buf *b)
{
    char *text = arena_strdup(&r->arena, buf_cstr(b));

    buf_deinit(b);
    return text;
}

// --- the shorthand ---

struct brief {
    const char *at;
    struct buf out;
};

static bool passes(struct brief *b, char c)
{
    return *b->at == c && *b->at++ != 0;
}

static struct bytes take_word(struct brief *b)
{
    struct bytes word = bytes_of(b->at, strcspn(b->at, "{}[]<>(),:=@~#/*"));

    b->at += word.n;
    return word;
}

// Copies JSON up to the first top-level comma, closing bracket, = or @.
static void copy_json(struct brief *b)
{
    bool quoted = false;

    for (int depth = 0; *b->at != 0 && (depth > 0 || quoted || !strchr(",}]>@=", *b->at));
         b->at++) {
        quoted = quoted != (*b->at == '\'');
        depth += quoted ? 0 : (strchr("{[", *b->at) != NULL) - (strchr("}]", *b->at) != NULL);
        buf_append_byte(&b->out, (uint8_t)*b->at);
    }
}

static void expand_type(struct brief *b);

static void expand_field(struct brief *b)
{
    struct bytes name = take_word(b);

    buf_printf(&b->out, "{'name':'%.*s'", BYTES_FMT(name));
    if (passes(b, '~')) {
        name = take_word(b);
        buf_printf(&b->out, ",'aliases':['%.*s']", BYTES_FMT(name));
    }
    assert_true(passes(b, ':'));
    buf_append_str(&b->out, ",'type':");
    expand_type(b);
    while (*b->at == '=' || *b->at == '@') {
        buf_append_str(&b->out, *b->at++ == '=' ? ",'default':" : ",");
        copy_json(b);
    }
    buf_append_byte(&b->out, '}');
}

static void expand_list(struct brief *b, char end, void (*expand)(struct brief *))
{
    buf_append_byte(&b->out, '[');
    while (!passes(b, end)) {
        assert_int_not_equal(*b->at, 0);
        expand(b);
        buf_append_str(&b->out, passes(b, ',') ? "," : "");
    }
    buf_append_byte(&b->out, ']');
}

static void expand_symbol(struct brief *b)
{
    (void)passes(b, '*');

    struct bytes symbol = take_word(b);
    buf_printf(&b->out, "'%.*s'", BYTES_FMT(symbol));
}

static void expand_object(struct brief *b, struct bytes word)
{
    if (passes(b, '{')) {
        buf_printf(&b->out, "{'type':'record','name':'%.*s','fields':", BYTES_FMT(word));
        expand_list(b, '}', expand_field);
    } else if (passes(b, '(')) {
        const char *star = b->at + strcspn(b->at, "*)");

        buf_printf(&b->out, "{'type':'enum','name':'%.*s','symbols':", BYTES_FMT(word));
        expand_list(b, ')', expand_symbol);
        if (*star++ == '*')
            buf_printf(&b->out, ",'default':'%.*s'", (int)strcspn(star, ",)"), star);
    } else if (passes(b, '<')) {
        buf_printf(&b->out, "{'type':'%.*s','%s':", BYTES_FMT(word),
                   word.n == 3 ? "values" : "items");
        expand_type(b);
        assert_true(passes(b, '>'));
    } else if (passes(b, '#')) {
        struct bytes size = take_word(b);

        buf_printf(&b->out, "{'type':'fixed','name':'%.*s','size':%.*s", BYTES_FMT(word),
                   BYTES_FMT(size));
    } else {
        buf_printf(&b->out, "{'type':'%.*s'", BYTES_FMT(word));
    }
}

static void expand_type(struct brief *b)
{
    struct bytes word = take_word(b);
    char *scale;

    if (word.n == 0 && passes(b, '[')) {
        expand_list(b, ']', expand_type);
        return;
    }
    if (word.n == 0) {
        copy_json(b);
        return;
    }
    if (*b->at == 0 || strchr("{(<#/", *b->at) == NULL) {
        buf_printf(&b->out, "'%.*s'", BYTES_FMT(word));
        return;
    }
    expand_object(b, word);
    if (passes(b, '/')) {
        word = take_word(b);

        long precision = strtol((const char *)word.p, &scale, 10);
        if (precision > 0)
            buf_printf(&b->out, ",'logicalType':'decimal','precision':%ld,'scale':%ld", precision,
                       strtol(scale + 1, NULL, 10));
        else
            buf_printf(&b->out, ",'logicalType':'%.*s'", BYTES_FMT(word));
    }
    buf_append_byte(&b->out, '}');
}

static const char *rig_json(struct rig *r, const char *text)
{
    char *json = arena_strdup(&r->arena, text);

    for (char *c = json; *c != 0; c++)
        *c = *c == '\'' ? '"' : *c;
    return json;
}

const char *rig_expand(struct rig *r, const char *brief)
{
    struct brief b = {.at = brief};

    expand_type(&b);
    assert_string_equal(b.at, "");
    return rig_json(r, keep(r, &b.out));
}

const char *rig_repeat(struct rig *r, const char *part, int n, const char *between)
{
    struct buf b = BUF_EMPTY;

    for (int i = 0; i < n; i++) {
        buf_append_str(&b, i > 0 ? between : "");
        for (const char *c = part; *c != 0; c++) {
            if (*c != '%')
                buf_append_byte(&b, (uint8_t)*c);
            else if (*++c == 'd')
                buf_printf(&b, "%d", i);
        }
    }
    return keep(r, &b);
}

struct bytes rig_hex(struct rig *r, const char *hex)
{
    uint8_t *p = arena_alloc(&r->arena, strlen(hex) + 1);
    size_t n = 0;

    for (; *(hex += *hex == ' ') != 0; hex += 2)
        p[n++] = (uint8_t)strtol((char[]){hex[0], hex[1], 0}, NULL, 16);
    return bytes_of(p, n);
}

// --- parsing, writing and reading ---

int rig_parse(struct rig *r, const char *brief, enum schema_strictness rigour,
              const struct schema **s)
{
    struct schema_text t = {.kind = r->kind, .text = bytes_str(rig_expand(r, brief))};

    return schema_parse(&t, rigour, &r->arena, s, &r->e);
}

const struct schema *rig_schema(struct rig *r, const char *brief)
{
    const struct schema *s = NULL;

    if (rig_parse(r, brief, SCHEMA_AS_NEW, &s) != 0)
        fail_msg("%.200s: %s", brief, r->e.text);
    return s;
}

static const char *refusal(struct rig *r, int rc)
{
    return arena_printf(&r->arena, "%s: %s", err_name(rc), r->e.text);
}

const char *rig_write(struct rig *r, const char *schema, const char *json)
{
    struct schema_writing how = {.arena = &r->arena};
    struct buf raw = BUF_EMPTY, hex = BUF_EMPTY;
    struct value v;

    assert_int_equal(value_decode(FORMAT_JSON, bytes_str(rig_json(r, json)), &r->arena, &v, NULL),
                     0);

    int rc = schema_write(rig_schema(r, schema), &v, &how, &raw, &r->e);
    for (size_t i = 0; i < raw.n && rc == 0; i++)
        buf_printf(&hex, "%02x", raw.p[i]);
    buf_deinit(&raw);
    return rc == 0 ? keep(r, &hex) : refusal(r, rc);
}

const char *rig_show(struct rig *r, int rc, const struct value *v)
{
    struct buf json = BUF_EMPTY;

    if (rc == 0)
        rc = value_write_json(v, &json, &r->e);

    const char *text = keep(r, &json);
    return rc == 0 ? text : refusal(r, rc);
}

const char *rig_read(struct rig *r, const char *writer, const char *reader, struct bytes payload)
{
    struct buf record = BUF_EMPTY;
    struct view v;

    r->texts[1] = rig_expand(r, writer);
    r->how.reader = reader != NULL ? rig_schema(r, reader) : NULL;
    framing_put(&record, 1);
    buf_append_bytes(&record, payload);

    struct decoder *d = decoder_new(&r->catalog, &r->how);
    int rc = decoder_scan(d, buf_bytes(&record), BYTES_NULL, &r->arena, &v, &r->e);
    const char *text = rig_show(r, rc, &v.root);
    decoder_free(d);
    buf_deinit(&record);
    return text;
}

const char *rig_findings(struct rig *r, const struct findings *f)
{
    struct buf b = BUF_EMPTY;

    for (const struct finding *x = f->first; x != NULL; x = x->next)
        buf_printf(&b, "%s%s %s: %s", b.n > 0 ? "; " : "", x->rule, x->place, x->text);
    return keep(r, &b);
}

static bool matches(const char *text, const char *pattern)
{
    for (; *pattern != '*'; text++, pattern++) {
        if (*text != *pattern && !(*text == '"' && *pattern == '\''))
            return false;
        if (*text == 0)
            return true;
    }
    while (!matches(text, pattern + 1))
        if (*text++ == 0)
            return false;
    return true;
}

void rig_expect(const char *found, const char *expected, const char *file, int line)
{
    if (!matches(found, expected))
        fail_msg("%s:%d:\n   found %.600s\nexpected %.600s", file, line, found, expected);
}

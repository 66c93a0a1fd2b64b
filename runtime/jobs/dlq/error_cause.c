// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/error_cause.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/hashmap.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"

struct place {
    struct bytes file; // base name only, because Lua truncates long paths
    int64_t line;
    size_t length;
};

// Parses the location at the start of an error: "shop.lua:15: " or "shop.lua:15 (sales:insert): ".
static struct place place_of(struct bytes text)
{
    const uint8_t *end = text.n > 0 ? memmem(text.p, text.n, ": ", 2) : NULL;
    const uint8_t *dot = end != NULL ? memmem(text.p, (size_t)(end - text.p), ".lua:", 5) : NULL;
    struct place p;

    if (dot == NULL)
        return (struct place){0};
    const uint8_t *verb = memmem(dot, (size_t)(end - dot), " (", 2);
    struct bytes digits = bytes_of(dot + 5, (size_t)((verb != NULL ? verb : end) - dot - 5));
    if (number_parse_int(digits, &p.line) != 0)
        return (struct place){0};
    const uint8_t *name = memrchr(text.p, '/', (size_t)(dot - text.p));
    name = name != NULL ? name + 1 : text.p;
    p.file = bytes_of(name, (size_t)(dot - name));
    p.length = (size_t)(end + 2 - text.p);
    return p;
}

size_t cause_place_length(struct bytes text)
{
    return place_of(text).length;
}

// Uses the line in the error message, or the operator's line if the message names another file.
int64_t cause_line(const struct parked_row *row)
{
    struct place rough = place_of(row->where), exact = place_of(row->message);

    return bytes_eq(rough.file, exact.file) ? exact.line : rough.line;
}

static bool is_in_word(struct bytes text, size_t i)
{
    return i < text.n && (isalnum(text.p[i]) || text.p[i] == '_' || text.p[i] >= 0x80);
}

// Returns the length of the first word or symbol of `text`. "-1.5" and "12:00" are single words.
static size_t token_length(struct bytes text, struct bytes key, bool *is_value)
{
    uint8_t first = text.p[0];
    const uint8_t *quote =
        first == '"' || first == '\'' ? memchr(text.p + 1, first, text.n - 1) : NULL;
    size_t n = first == '-';

    *is_value = true;
    if (quote != NULL)
        return (size_t)(quote - text.p) + 1;
    *is_value = false;
    while (is_in_word(text, n) ||
           (n > 0 && is_in_word(text, n + 1) && strchr("-+.:@'", text.p[n]) != NULL)) {
        *is_value = *is_value || isdigit(text.p[n]);
        n++;
    }
    if (key.n > 0 && key.n >= n && bytes_starts(text, key) && !is_in_word(text, key.n)) {
        *is_value = true;
        return key.n;
    }
    return n > 0 ? n : 1;
}

void cause_pattern(const struct parked_row *row, struct buf *out)
{
    struct bytes text = row->message;

    for (size_t pos = cause_place_length(text); pos < text.n;) {
        bool is_value;
        size_t n = token_length(bytes_of(text.p + pos, text.n - pos), row->key, &is_value);

        buf_append_bytes(out, is_value ? BYTES_LIT("…") : bytes_of(text.p + pos, n));
        pos += n;
    }
}

struct cause_id cause_of(const struct parked_row *row)
{
    struct buf b = BUF_EMPTY;
    struct cause_id id;

    buf_printf(&b, "%s %lld ", err_name(row->class), (long long)cause_line(row));
    cause_pattern(row, &b);
    snprintf(id.text, sizeof id.text, "%012llx",
             (unsigned long long)(bytes_hash(buf_bytes(&b), 0) >> 16));
    buf_deinit(&b);
    return id;
}

// --- grouping ---

static struct cause_group *group_new(struct arena *a, struct cause_id id,
                                     const struct parked_row *row)
{
    struct cause_group *g = arena_alloc(a, sizeof *g);
    size_t place = cause_place_length(row->message);

    *g = (struct cause_group){.id = id,
                              .example = row,
                              .message = row->message,
                              .first = row->parked_at,
                              .last = row->parked_at};
    if (place > 0)
        g->message = bytes_of(row->message.p + place, row->message.n - place);
    return g;
}

static void group_add(struct cause_group *g, const struct parked_record *r, struct hashmap *keys,
                      struct arena *a)
{
    struct buf b = BUF_EMPTY;

    g->records++;
    g->blocked += (int64_t)(r->n_blocked + r->n_queued);
    g->first = r->row.parked_at < g->first ? r->row.parked_at : g->first;
    g->last = r->row.parked_at > g->last ? r->row.parked_at : g->last;
    if (!g->varied && !bytes_eq(g->example->message, r->row.message)) {
        cause_pattern(&r->row, &b);
        g->message = arena_copy(a, buf_bytes(&b));
        g->varied = true;
        buf_clear(&b);
    }
    buf_append_str(&b, g->id.text);
    buf_append_bytes(&b, r->row.key);
    g->keys += !bytes_is_null(r->row.key) && hashmap_put(keys, buf_bytes(&b), g) == NULL;
    buf_deinit(&b);
}

static int largest_first(const void *a, const void *b)
{
    const struct cause_group *x = *(struct cause_group *const *)a,
                             *y = *(struct cause_group *const *)b;
    int64_t order =
        x->records != y->records ? y->records - x->records : x->example->id - y->example->id;

    return (order > 0) - (order < 0);
}

size_t cause_groups(struct parked_set *l, struct cause_group ***out)
{
    struct hashmap groups, keys;
    size_t n = 0;

    *out = arena_alloc(&l->arena, (l->n + 1) * sizeof(struct cause_group *));
    hashmap_init(&groups, random_entropy_u64());
    hashmap_init(&keys, groups.seed);
    for (size_t i = 0; i < l->n; i++) {
        const struct parked_record *r = &l->rows[i];

        if (!r->chosen)
            continue;
        struct cause_id id = cause_of(&r->row);
        struct cause_group *g = hashmap_get(&groups, bytes_str(id.text));
        if (g == NULL) {
            g = (*out)[n++] = group_new(&l->arena, id, &r->row);
            (void)hashmap_put(&groups, bytes_str(id.text), g);
        }
        group_add(g, r, &keys, &l->arena);
    }
    hashmap_deinit(&groups);
    hashmap_deinit(&keys);
    qsort(*out, n, sizeof(struct cause_group *), largest_first);
    return n;
}

void cause_group_json(const struct cause_group *g, const char *job, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", job);
    json_put_text(out, "cause", g->id.text);
    json_put_text(out, "class", g->example->class != 0 ? err_name(g->example->class) : NULL);
    json_put_int(out, "line", cause_line(g->example));
    json_put_bytes(out, "message", g->message);
    json_put_int(out, "records", g->records);
    json_put_int(out, "keys", g->keys);
    json_put_int(out, "behind", g->blocked);
    json_put_time(out, "first", g->first);
    json_put_time(out, "last", g->last);
    json_put_close(out, '}');
}

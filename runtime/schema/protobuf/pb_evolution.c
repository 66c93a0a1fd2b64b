// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_evolution.h"

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/random.h"

const struct schema *pb_counterpart(const struct schema *older, const struct schema *newer,
                                    struct arena *a)
{
    const struct schema *same;

    if (older->source.kind != SCHEMA_PROTOBUF || newer->source.kind != SCHEMA_PROTOBUF ||
        newer->name == NULL || older->name == NULL || strcmp(older->name, newer->name) == 0)
        return older;
    return pb_select(older, newer->name, a, &same, NULL) == 0 ? same : older;
}

const char *pb_place(const struct pb_schema *s, const struct pb_message *m, struct bytes field,
                     struct arena *a)
{
    if (m == s->message)
        return (const char *)field.p;
    return arena_printf(a, "%s.%.*s", pb_local_name(m), BYTES_FMT(field));
}

// --- numbers ---

// The newest earlier use of a field number.
struct use {
    const struct pb_field *field;
    bool removed; // a later version lacks it
};

// Has the newest earlier meaning of each name and number, by "SCOPE NAME" and "SCOPE NUMBER".
struct history {
    struct arena arena;
    struct hashmap known;
    struct buf key;
    const struct pb_schema *next;
    enum finding_verdict verdict;
    struct findings *findings;
};

static struct bytes key_of(struct history *h, const char *scope, struct bytes name, uint32_t number)
{
    buf_clear(&h->key);
    buf_printf(&h->key, "%s %u %.*s", scope, number, BYTES_FMT(name));
    return buf_bytes(&h->key);
}

// Stores `value` unless the key has one, and returns the earlier value. NULL only looks it up.
static const void *remember(struct history *h, struct bytes key, const void *value)
{
    const void *known = hashmap_get(&h->known, key);

    if (known == NULL && value != NULL)
        hashmap_put(&h->known, key, (void *)value);
    return known;
}

static void visit_enums(struct history *h, const struct pb_enum *enums, size_t n, bool is_next)
{
    for (const struct pb_enum *en = enums; en < enums + n; en++) {
        for (const struct pb_enum_value *v = en->values; v < en->values + en->n_values; v++) {
            const struct pb_enum_value *was =
                remember(h, key_of(h, en->full_name, v->name, UINT32_MAX), is_next ? NULL : v);

            if (is_next && was != NULL && was->number != v->number)
                findings_add(h->findings, h->verdict, "symbol", en->name,
                             "%s changes from %d to %d: old records would be read as another "
                             "value",
                             v->name.p, was->number, v->number);
        }
    }
}

static void remember_fields(struct history *h, const struct pb_message *m, bool newest)
{
    for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
        struct bytes number = key_of(h, m->full_name, BYTES_LIT(""), f->number);

        if (remember(h, number, NULL) == NULL) {
            struct use *use = arena_alloc(&h->arena, sizeof *use);

            *use = (struct use){f, !newest};
            remember(h, number, use);
        }
        remember(h, key_of(h, m->full_name, f->name, 0), f);
    }
}

// Reports a change after which one version cannot represent what the other has written.
static void check_label(struct history *h, const struct pb_message *m, const struct pb_field *was,
                        const struct pb_field *f)
{
    const char *why = NULL;

    if (was->repeated && !f->repeated)
        why = "of a list in an old record, only the last element would be read";
    else if (was->repeated || f->repeated || was->message != NULL || f->message != NULL)
        return;
    else if (was->has_presence && !was->required && !was->fallback.declared && !f->has_presence)
        why = "where old records leave it unset, it would be read as zero or empty, not as nil";
    else if (!was->has_presence && f->has_presence && !f->required && !f->fallback.declared)
        why = "until a job is reloaded, it reads an unset field as zero or empty, not as nil";
    if (why != NULL && !m->map_entry)
        findings_add(h->findings, FINDING_REPORTED, "presence",
                     pb_place(h->next, m, f->name, &h->arena), "%s", why);
}

static void check_fields(struct history *h, const struct pb_message *m)
{
    for (const struct pb_field *f = m->fields; f < m->fields + m->n_fields; f++) {
        const struct pb_field *was = remember(h, key_of(h, m->full_name, f->name, 0), NULL);
        const struct use *use =
            remember(h, key_of(h, m->full_name, BYTES_LIT(""), f->number), NULL);
        const struct use *left =
            was != NULL ? remember(h, key_of(h, m->full_name, BYTES_LIT(""), was->number), NULL)
                        : NULL;

        // A name that an earlier version has given up is free.
        if (left != NULL && left->field == was && !left->removed && was->number != f->number)
            findings_add(h->findings, h->verdict, "number",
                         pb_place(h->next, m, f->name, &h->arena),
                         "number %u → %u: the field would lose its value in existing records",
                         was->number, f->number);
        else if (use != NULL && use->removed && !bytes_eq(use->field->name, f->name))
            findings_add(h->findings, h->verdict, "number",
                         pb_place(h->next, m, f->name, &h->arena),
                         "number %u belonged to the removed field %s, whose values in old records "
                         "would be read as this field: use a new number",
                         f->number, use->field->name.p);
        else if (use != NULL)
            check_label(h, m, use->field, f);
    }
}

static void visit_file(struct history *h, const struct pb_schema *s, bool is_next, bool newest)
{
    visit_enums(h, s->file->enums, s->file->n_enums, is_next);
    for (size_t i = 0; i < s->n_messages; i++) {
        const struct pb_message *m = s->messages[i];

        if (m->file != s->file)
            continue;
        visit_enums(h, m->enums, m->n_enums, is_next);
        if (is_next)
            check_fields(h, m);
        else
            remember_fields(h, m, newest);
    }
}

void pb_check_numbers(const struct schema *const *newest_first, size_t n, const struct schema *next,
                      enum finding_verdict verdict, struct findings *f)
{
    if (next->source.kind != SCHEMA_PROTOBUF)
        return;

    struct history h = {.next = pb_schema_of(next), .verdict = verdict, .findings = f};
    arena_init(&h.arena);
    hashmap_init(&h.known, random_entropy_u64());
    for (size_t v = 0; v < n; v++)
        if (newest_first[v]->source.kind == SCHEMA_PROTOBUF)
            visit_file(&h, pb_schema_of(newest_first[v]), false, v == 0);
    visit_file(&h, h.next, true, false);
    buf_deinit(&h.key);
    hashmap_deinit(&h.known);
    arena_deinit(&h.arena);
}

// --- identity ---

static void put_identity(const struct schema *schema, struct buf *out)
{
    const struct pb_schema *s = pb_schema_of(schema);

    schema_print(schema, SCHEMA_NORMALIZED, out);
    for (size_t i = 0; i < s->n_messages; i++)
        if (s->messages[i]->file == s->file && !s->messages[i]->map_entry)
            buf_append(out, s->messages[i]->path, s->messages[i]->n_path * sizeof(uint32_t));
}

bool pb_interchangeable(const struct schema *a, const struct schema *b)
{
    struct buf x = BUF_EMPTY, y = BUF_EMPTY;

    put_identity(a, &x);
    put_identity(b, &y);

    bool same = bytes_eq(buf_bytes(&x), buf_bytes(&y));
    buf_deinit(&x);
    buf_deinit(&y);
    return same;
}

static bool has_similar_names(const struct pb_message *m)
{
    struct buf folded = BUF_EMPTY;
    struct hashmap seen;

    hashmap_init(&seen, random_entropy_u64());
    for (size_t i = 0; i < m->n_fields; i++) {
        buf_clear(&folded);
        for (size_t k = 0; k <= m->field_names[i].n; k++) // with the NUL, so it is never empty
            if (m->field_names[i].p[k] != '_')
                buf_append_byte(&folded, m->field_names[i].p[k] | 0x20);
        hashmap_put(&seen, buf_bytes(&folded), (void *)m);
    }

    bool found = seen.n < m->n_fields;
    hashmap_deinit(&seen);
    buf_deinit(&folded);
    return found;
}

bool pb_has_similar_names(const struct schema *s)
{
    const struct pb_schema *pb = s->source.kind == SCHEMA_PROTOBUF ? pb_schema_of(s) : NULL;

    for (size_t i = 0; pb != NULL && i < pb->n_messages; i++)
        if (pb->messages[i]->file->proto3 && has_similar_names(pb->messages[i]))
            return true;
    return false;
}

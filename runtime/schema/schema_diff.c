// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/schema_diff.h"

#include "runtime/schema/field_pairing.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/protobuf/protobuf.h"

enum { SHOWN_BYTES_MAX = 100, MESSAGES_MAX = 200 };

struct listing {
    struct findings *findings;
    const struct pairing *field;
    struct buf text;
    const char *message; // the Protobuf message, if it is not the file's first; else NULL
    struct arena tmp;
};

static void report(struct listing *l, enum finding_verdict verdict, const char *rule)
{
    const char *place = l->field->path;

    if (l->message != NULL)
        place = arena_printf(&l->tmp, "%s.%s", l->message, place);
    findings_add(l->findings, verdict, rule, place, "%s", buf_cstr(&l->text));
    buf_clear(&l->text);
}

static void report_text(struct listing *l, const char *rule, const char *prefix, struct bytes more)
{
    buf_append_str(&l->text, prefix);
    buf_append_cut(&l->text, more, SHOWN_BYTES_MAX);
    report(l, FINDING_FINE, rule);
}

static void report_change(struct listing *l, const char *rule, const char *what, struct bytes was,
                          struct bytes now)
{
    if (bytes_eq(was, now))
        return;
    pairing_put_change(what, was, now, &l->text);
    report(l, strcmp(rule, "doc") == 0 ? FINDING_REPORTED : FINDING_FINE, rule);
}

static void report_lost(struct listing *l, const char *verb, const struct field_tree *from,
                        const struct field_tree *to)
{
    struct bytes lost = pairing_lost(l->field, from, to);

    if (bytes_is_null(lost))
        return;
    buf_printf(&l->text, "%s%.*s", verb, BYTES_FMT(lost));
    report(l, FINDING_FINE, "symbol");
}

static void compare_symbols(void *arg, const struct field_tree *was, const struct field_tree *now)
{
    struct listing *l = arg;

    if (was->n_symbols > 0 && now->n_symbols > 0) {
        report_lost(l, "gains ", now, was);
        report_lost(l, "loses ", was, now);
        report_change(l, "symbol", "default symbol", was->symbol_fallback, now->symbol_fallback);
    } else if (was->n_symbols > 0) {
        report_lost(l, "no longer limited to ", was, now);
    } else {
        report_lost(l, "limited to ", now, was);
    }
}

static void compare(struct listing *l, const struct field_tree *was, const struct field_tree *now)
{
    static const char *const traits[] = {FIELD_TRAIT_NAMES};
    bool default_toggled = bytes_is_null(was->fallback) != bytes_is_null(now->fallback);

    if (!bytes_eq(was->name, now->name))
        report_text(l, "renamed", "renamed from ", was->name);
    report_change(l, "type", "type", bytes_str(was->form), bytes_str(now->form));
    report_change(l, "logical", "logical type", bytes_str(was->logical), bytes_str(now->logical));
    for (int k = 0; k < FIELD_TRAITS; k++)
        if (!json_text_eq(was->traits[k], now->traits[k]))
            report_change(l, "unit", traits[k], was->traits[k], now->traits[k]);
    if (!json_text_eq(was->fallback, now->fallback))
        report_change(l, "default", "default", was->fallback, now->fallback);
    // Report a change of `required`, unless it only results from adding or removing the default.
    if (was->required != now->required &&
        !(default_toggled && now->required == bytes_is_null(now->fallback)))
        report_text(l, "required", now->required ? "now required" : "no longer required",
                    BYTES_LIT(""));
    pairing_enums(was, now, compare_symbols, l);
    report_change(l, "doc", "doc", was->doc, now->doc);
}

static void list_field(void *arg, const struct pairing *field)
{
    const struct field_tree *was = field->was[0], *now = field->now;
    struct listing *l = arg;

    l->field = field;
    if (now == NULL)
        report_text(l, "removed", "removed", BYTES_LIT(""));
    else if (was != NULL)
        compare(l, was, now);
    else if (field->up->was[0] == NULL || field->up->was[0]->abridged)
        return;
    else if (!bytes_is_null(now->fallback))
        report_text(l, "new", "new, default ", now->fallback);
    else
        report_text(l, "new", "new, ", bytes_str(now->required ? "required" : "optional"));
}

// Marks the messages that are the type of a field in another message, by message id.
static const bool *used_messages(const struct pb_schema *s, struct arena *a)
{
    bool *used = arena_zalloc(a, s->n_messages + 1);

    for (size_t i = 0; i < s->n_messages; i++) {
        const struct pb_message *m = s->messages[i];

        for (size_t k = 0; k < m->n_fields; k++)
            if (m->fields[k].message != NULL && m->fields[k].message != m)
                used[m->fields[k].message->id] = true;
    }
    return used;
}

// Lists the changes in the other top-level messages of a .proto file. The changes of a message
// that a field uses are listed at that field.
static void list_other_messages(struct listing *l, const struct schema *older,
                                const struct schema *newer)
{
    const struct pb_schema *s = pb_schema_of(newer);
    struct arena kept = {0};
    const bool *used = used_messages(s, &kept);
    size_t n = 0;

    for (size_t i = 0; i < s->file->n_messages; i++) {
        const struct pb_message *m = &s->file->messages[i];
        const struct schema *was, *now;

        if (m == s->message || used[m->id])
            continue;
        l->message = m->name;
        if (++n > MESSAGES_MAX)
            findings_add(l->findings, FINDING_REPORTED, "size", m->name, "not compared");
        else if (pb_select(older, m->full_name, &l->tmp, &was, NULL) != 0)
            findings_add(l->findings, FINDING_FINE, "new", m->name, "new message");
        else if (pb_select(newer, m->full_name, &l->tmp, &now, NULL) == 0)
            pairing_walk(&was, 1, now, list_field, l);
        arena_reset(&l->tmp);
    }
    arena_deinit(&kept);
}

static void list_removed_messages(struct listing *l, const struct pb_file *older,
                                  const struct pb_schema *newer)
{
    for (size_t i = 0; i < older->n_messages; i++)
        if (pb_message_named(newer, older->messages[i].full_name) == NULL)
            findings_add(l->findings, FINDING_FINE, "removed", older->messages[i].name,
                         "removed message");
}

void schema_diff(const struct schema *older, const struct schema *newer, struct findings *f)
{
    struct listing l = {.findings = f};

    pairing_walk(&older, 1, newer, list_field, &l);
    if (older->source.kind == SCHEMA_PROTOBUF && newer->source.kind == SCHEMA_PROTOBUF) {
        list_other_messages(&l, older, newer);
        list_removed_messages(&l, pb_schema_of(older)->file, pb_schema_of(newer));
    }
    arena_deinit(&l.tmp);
    buf_deinit(&l.text);
}

// SPDX-License-Identifier: Apache-2.0
//
// Binds subjects to schemas, and checks a new schema against the fields that a plan uses.
#include "runtime/plan/plan_schema_subjects.h"

#include "runtime/base/number.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/schema/message_choice.h"
#include "runtime/schema/protobuf/pb_any.h"

// --- binding ---

const char *plan_subject_split(const char *written, struct arena *a, int32_t *version)
{
    const char *at = strrchr(written, '@');
    int64_t n;

    *version = CATALOG_LATEST;
    if (at == NULL || number_parse_int(bytes_str(at + 1), &n) != 0 || n < 1 || n > INT32_MAX)
        return arena_strdup(a, written);
    *version = (int32_t)n;
    return arena_printf(a, "%.*s", (int)(at - written), written);
}

static int parse(struct plan *p, struct plan_schema *s, const struct catalog_entry *entry,
                 struct err *e)
{
    s->subject = arena_zalloc(&p->arena, sizeof *s->subject);
    s->subject->entry = *entry;
    return schema_parse(&entry->text, entry->id != 0 ? SCHEMA_AS_STORED : SCHEMA_AS_NEW, &p->arena,
                        &s->subject->schema, e);
}

const char *plan_schema_label(const struct plan_schema *s, struct arena *a)
{
    return s->proto != NULL ? arena_printf(a, "proto %s", s->proto)
                            : arena_printf(a, "subject %s", s->name);
}

int plan_subject_bind(struct plan *p, struct plan_schema *s, const struct catalog_entry *entry,
                      bool is_key, struct err *e)
{
    struct message_choice choice = {s->message, is_key ? "`key_message`" : "`message`",
                                    s->proto != NULL};
    struct type *named = arena_alloc(&p->arena, sizeof *named);
    int rc = parse(p, s, entry, e);

    if (rc == 0)
        rc = message_choose(&s->subject->schema, choice, &p->arena, e);
    if (rc != 0)
        return rc;
    *named = *s->subject->schema->type;
    if (entry->text.kind == SCHEMA_PROTOBUF && !is_key && plan_follows(p, RULE_UNPACKED_ANY))
        *named = *pb_unpacked_type(pb_schema_of(s->subject->schema), &p->arena);
    named->name = plan_schema_label(s, &p->arena);
    s->type = named;
    s->meaning = s->name;
    if (entry->text.kind == SCHEMA_PROTOBUF) {
        const char *message = s->subject->schema->name;

        named->name = arena_printf(&p->arena, "%s (%s)", named->name, message);
        s->meaning = arena_printf(&p->arena, "%s message %s", s->name ? s->name : "proto", message);
    }
    return 0;
}

int plan_subject_of_inline(struct plan *p, struct plan_schema *s, const char *name, enum format f,
                           struct err *e)
{
    struct catalog_entry entry = {.text.kind = f == FORMAT_AVRO       ? SCHEMA_AVRO
                                               : f == FORMAT_PROTOBUF ? SCHEMA_PROTOBUF
                                                                      : SCHEMA_JSON};
    const char *own = strchr(s->type->name, ' ') + 1; // the type is named "schema NAME"; take NAME
    struct buf text = BUF_EMPTY;
    int rc = schema_of_type(entry.text.kind, own, s->type, &text, e);

    entry.text.text = arena_move(&p->arena, &text);
    s->name = name;
    return rc != 0 ? rc : parse(p, s, &entry, e);
}

struct plan_schema *plan_node_schema(const struct plan_node *n, int which)
{
    struct plan_node *node = (struct plan_node *)n;

    if (n->kind == NODE_SOURCE)
        return which == 0 ? &node->source.schema : &node->source.key_schema;
    if (n->kind == NODE_TO)
        return which == 0 ? &node->to.schema : &node->to.key_schema;

    struct plan_http *http = (struct plan_http *)plan_node_http(n);
    return http == NULL ? NULL : which == 0 ? &http->schema : &http->key_schema;
}

bool plan_has_ids(const struct plan *p)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind == NODE_SOURCE && (format_has_id(n->source.format) || n->source.debezium.on))
            return true;
        for (int k = 0; k < PLAN_SCHEMAS && plan_node_schema(n, k) != NULL; k++)
            if (plan_node_schema(n, k)->subject != NULL)
                return true;
    }
    return false;
}

// --- names ---

static const struct plan_use *use_of(const struct plan_uses *u, struct bytes name)
{
    uint32_t number = u->n > 0 ? *name_index_slot(&u->index, u->names, name) : 0;

    return number > 0 ? &u->uses[number - 1] : NULL;
}

static bool is_used(const void *uses, struct bytes name)
{
    const struct plan_use *use = use_of(uses, name);

    return use != NULL && use->node != NULL;
}

struct schema_names plan_subject_needed(const struct plan_subject *s)
{
    return (struct schema_names){is_used, &s->uses};
}

static bool is_taken(const void *uses, struct bytes name)
{
    const struct plan_uses *u = uses;
    const struct plan_use *use = use_of(u, name);

    return use != NULL && u->taken[use - u->uses];
}

struct schema_names plan_subject_taken(const struct plan_subject *s)
{
    return (struct schema_names){is_taken, &s->uses};
}

static bool is_copied(const void *uses, struct bytes name)
{
    const struct plan_uses *u = uses;
    const struct plan_use *use = use_of(u, name);

    return use != NULL && u->copied[use - u->uses];
}

struct schema_names plan_subject_copied(const struct plan_subject *s)
{
    return (struct schema_names){s->uses.copied != NULL ? is_copied : NULL, &s->uses};
}

static bool is_of_a_source(const void *plan, struct bytes name)
{
    const struct plan *p = plan;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_schema *s = &n->source.schema;

        if (n->kind != NODE_SOURCE || s->type == NULL)
            continue;
        if (type_member(s->type, name) != NULL ||
            (s->subject != NULL && use_of(&s->subject->uses, name) != NULL))
            return true;
    }
    return false;
}

struct schema_names plan_source_fields(const struct plan *p)
{
    return (struct schema_names){is_of_a_source, p};
}

// --- checking a new schema ---

struct subject_check {
    const struct plan *plan;
    const struct plan_uses *uses;
    struct findings *findings;
    struct buf path;
};

// Finds the field of `within` that matches a reader's field by name or by one of its aliases.
static const struct field_tree *counterpart(const struct field_tree *field,
                                            const struct field_tree *within)
{
    for (size_t k = 0; k <= field->n_aliases; k++)
        for (size_t i = 0; i < within->n_fields; i++)
            if (bytes_eq(within->fields[i].name, k == 0 ? field->name : field->aliases[k - 1]))
                return &within->fields[i];
    return NULL;
}

// Returns whether expressions compiled for `current` accept every value of `proposed`. The fields
// of objects are checked separately.
static bool can_take(const struct type *current, const struct type *proposed)
{
    if (current->kind == TYPE_ANY || current->kind == TYPE_JSON)
        return true;
    if ((proposed->optional || proposed->kind == TYPE_NIL) && !current->optional)
        return current->kind == TYPE_NIL;
    if (proposed->kind == TYPE_NIL ||
        (current->kind == TYPE_NUMBER && proposed->kind == TYPE_INTEGER))
        return true;
    if (current->kind == TYPE_INTEGER && proposed->kind == TYPE_TIME) // an integer became a time
        return true;
    if (current->kind == TYPE_ARRAY && proposed->kind == TYPE_ARRAY)
        return can_take(current->element, proposed->element);
    if (type_is_string(current))
        return type_is_string(proposed);
    return current->kind == proposed->kind &&
           (current->precision == 0 || current->scale == proposed->scale);
}

static void add_finding(struct subject_check *h, const struct plan_use *use,
                        enum finding_verdict verdict, const char *what)
{
    const struct plan_node *n = use->node;
    const char *target = n->kind == NODE_INTO ? n->into.name
                         : n->kind == NODE_TO ? n->to.topic
                                              : NULL;

    findings_add(h->findings, verdict, "job", buf_cstr(&h->path),
                 "%s, and job %s uses it (%s:%d)%s%s", what, h->plan->job, h->plan->file, use->line,
                 target == NULL         ? ""
                 : n->kind == NODE_INTO ? " for table "
                                        : " for topic ",
                 target != NULL ? target : "");
}

static void check_symbols(struct subject_check *h, const struct plan_use *use,
                          const struct field_tree *current, const struct field_tree *proposed)
{
    if (current->n_enums > 1 || proposed->n_enums > 1) {
        for (size_t i = 0; i < proposed->n_enums; i++)
            for (size_t k = 0; k < current->n_enums; k++)
                if (bytes_eq(current->enums[k]->name, proposed->enums[i]->name))
                    check_symbols(h, use, current->enums[k], proposed->enums[i]);
        return;
    }
    for (size_t i = 0; i < proposed->n_symbols && current->n_symbols > 0; i++) {
        size_t k = 0;

        while (k < current->n_symbols && !bytes_eq(current->symbols[k], proposed->symbols[i]))
            k++;
        if (k < current->n_symbols)
            continue;
        add_finding(h, use, FINDING_REPORTED,
                    arena_printf(h->findings->arena,
                                 "until the job is reloaded, the new symbol %.*s is unknown to it",
                                 BYTES_FMT(proposed->symbols[i])));
        return;
    }
}

static void check_fields(struct subject_check *h, const struct field_tree *current,
                         const struct field_tree *proposed)
{
    size_t length = h->path.n;

    for (const struct field_tree *f = current->fields; f < current->fields + current->n_fields;
         f++) {
        const struct plan_use *use = use_of(h->uses, f->name);

        if (use == NULL || use->node == NULL)
            continue;

        const struct field_tree *next = counterpart(f, proposed);
        buf_printf(&h->path, "%s%.*s", length > 0 ? "." : "", BYTES_FMT(f->name));
        if (next == NULL) {
            add_finding(h, use, FINDING_REFUSED, "it is no longer written");
        } else if (!can_take(f->type, next->type)) {
            add_finding(h, use, FINDING_REFUSED,
                        arena_printf(h->findings->arena, "its type changes from %s to %s", f->form,
                                     next->form));
        } else {
            check_symbols(h, use, f, next);
            check_fields(h, f, next);
        }
        h->path.n = length;
    }
}

static void check_schema(struct subject_check *h, const struct plan_node *source,
                         const struct schema *current, const struct schema *next)
{
    struct plan_use whole = {.node = source, .line = source->line};
    struct arena *a = h->findings->arena;

    if (current->source.kind == SCHEMA_PROTOBUF && next->source.kind == SCHEMA_PROTOBUF &&
        message_choose(&next, (struct message_choice){.name = current->name}, a, NULL) != 0)
        add_finding(h, &whole, FINDING_REFUSED,
                    arena_printf(a, "the message %s is no longer declared", current->name));
    else if (current->source.kind != next->source.kind || !can_take(current->type, next->type))
        add_finding(h, &whole, FINDING_REFUSED, "the schema describes a different kind of value");
    else
        check_fields(h, &current->tree, &next->tree);
}

void plan_subject_impact(const struct plan *p, const char *subject, const struct schema *next,
                         struct findings *f)
{
    struct subject_check h = {.plan = p, .findings = f};

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        for (int k = 0; k < PLAN_SCHEMAS && n->kind == NODE_SOURCE; k++) {
            const struct plan_schema *s = plan_node_schema(n, k);

            if (!plan_schema_is_subject(s) || strcmp(s->name, subject) != 0)
                continue;
            h.uses = &s->subject->uses;
            check_schema(&h, n, s->subject->schema, next);
        }
    }
    buf_deinit(&h.path);
}

// SPDX-License-Identifier: Apache-2.0
//
// Compiles a plan for each pair of a writer's and a reader's message that a record can reach. The
// pairs wait in a work list, so recursive messages need no recursion here.
#include "runtime/schema/protobuf/pb_program.h"

#include "runtime/base/limits.h"
#include "runtime/record/field_name_index.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/protobuf/pb_any.h"

enum { DENSE_MIN = 16, DENSE_PER_FIELD = 4, SHORTCUT_NUMBERS_MAX = 256 };

struct compiler {
    struct arena *arena;
    struct pb_plan **by_reader; // lists of plans, by the id of the reader's message
    struct pb_plan *pending;
    size_t steps;
    bool may_alter, drops_fields;
};

static const struct pb_plan *plan_for(struct compiler *c, const struct pb_message *writer,
                                      const struct pb_message *reader)
{
    struct pb_plan *p = c->by_reader[reader->id];

    for (; p != NULL; p = p->same_reader, c->steps++)
        if (p->writer == writer)
            return p;
    p = arena_alloc(c->arena, sizeof *p);
    *p = (struct pb_plan){.writer = writer,
                          .reader = reader,
                          .same_reader = c->by_reader[reader->id],
                          .next = c->pending};
    c->by_reader[reader->id] = c->pending = p;
    return p;
}

static enum pb_op op_of(enum pb_type type, bool proto3)
{
    switch (type) {
    case PB_DOUBLE:
    case PB_FLOAT:
        return PB_OP_REAL;
    case PB_BOOL:
        return PB_OP_BOOL;
    case PB_ENUM:
        return PB_OP_ENUM;
    case PB_STRING:
        return proto3 ? PB_OP_TEXT : PB_OP_LOOSE_TEXT;
    case PB_BYTES:
        return PB_OP_BYTES;
    case PB_GROUP:
    case PB_MESSAGE:
        return PB_OP_MESSAGE;
    default:
        return PB_OP_INTEGER;
    }
}

// Returns whether a value that was written as the type `writer` has a meaning as the type `reader`.
static bool converts(enum pb_type writer, enum pb_type reader)
{
    enum pb_op from = op_of(writer, true), to = op_of(reader, true);

    if (from <= PB_OP_ENUM || to <= PB_OP_ENUM)
        return from <= PB_OP_ENUM && to <= PB_OP_ENUM;
    if (writer == PB_BYTES || reader == PB_BYTES)
        return pb_wire_of(writer) == pb_wire_of(reader);
    return from == to;
}

static const char *type_name(const struct pb_field *f)
{
    return f->message != NULL ? f->message->full_name : pb_type_names[f->type];
}

// Returns whether the scalar field `from` has a value when it is absent, and the reader's field `f`
// may have another one or none. An unset field has no value, and takes the reader's default.
static bool is_implied(const struct pb_field *from, const struct pb_field *f)
{
    if (from->repeated || f->repeated || from->message != NULL || f->message != NULL)
        return false;
    if (!from->has_presence)
        return f->has_presence;
    return from->fallback.declared && !from->required && from->oneof == NULL;
}

static struct pb_step step_of(struct compiler *c, const struct pb_plan *p, const struct pb_field *f)
{
    const struct pb_field *from = pb_field_numbered(p->writer, f->number);
    struct pb_step s = {
        .op = (uint8_t)op_of(f->type, p->reader->file->proto3), .index = f->index, .field = f};

    s.written = from;
    if (from == NULL)
        from = f;
    s.type = (uint8_t)from->type;
    s.symbols = from->enumeration;
    s.wire = (uint8_t)pb_wire_of(from->type);
    if (!converts(from->type, f->type)) {
        s.op = PB_OP_FAULT;
        s.fault = arena_printf(
            c->arena, "field %.*s (number %u) of %s was written as %s, which cannot be read as %s",
            BYTES_FMT(f->name), f->number, p->reader->full_name, type_name(from), type_name(f));
    } else if (s.op == PB_OP_MESSAGE) {
        s.message = plan_for(c, from->message != NULL ? from->message : f->message, f->message);
    } else if (s.written != NULL && p->reader->well_known == PB_PLAIN && !p->reader->map_entry) {
        s.is_implied = from != f && is_implied(from, f);
    }
    c->may_alter = c->may_alter || pb_field_may_alter(from, f);
    s.is_simple = s.op < PB_OP_MESSAGE && !f->repeated && f->oneof == NULL;
    return s;
}

// Returns the value of a field that has no entry. It points only into the reader's schema.
static struct value blank_of(const struct pb_message *m, const struct pb_field *f)
{
    static const struct value_array no_elements;
    static const struct value_object no_entries;

    if (f->map)
        return value_as_map((struct value){.type = VALUE_OBJECT, .object = &no_entries});
    if (f->repeated)
        return (struct value){.type = VALUE_ARRAY, .array = &no_elements};
    if (f->message != NULL || (f->has_presence && !m->map_entry))
        return VALUE_OF_MISSING;
    switch (op_of(f->type, true)) {
    case PB_OP_BOOL:
        return value_bool(false);
    case PB_OP_ENUM:
        return value_text(f->enumeration->values[0].name);
    case PB_OP_REAL:
        return value_float(0);
    case PB_OP_TEXT:
        return value_text(BYTES_LIT(""));
    case PB_OP_BYTES:
        return (struct value){.type = VALUE_BYTES, .s = BYTES_LIT("")};
    default:
        return value_int(0);
    }
}

static enum pb_fast fast_kind(const struct pb_step *s)
{
    if (!s->is_simple || s->index > UINT16_MAX)
        return PB_FAST_NONE;
    if (s->op == PB_OP_TEXT || s->op == PB_OP_LOOSE_TEXT)
        return PB_FAST_TEXT;
    if (s->type == PB_DOUBLE)
        return PB_FAST_DOUBLE;
    if (s->op != PB_OP_INTEGER)
        return PB_FAST_NONE;
    return s->type == PB_INT32    ? PB_FAST_INT32
           : s->type == PB_INT64  ? PB_FAST_INT64
           : s->type == PB_UINT64 ? PB_FAST_UINT64
                                  : PB_FAST_NONE;
}

static void add_shortcuts(struct compiler *c, struct pb_plan *p)
{
    size_t numbers = p->n_dense < SHORTCUT_NUMBERS_MAX ? p->n_dense : SHORTCUT_NUMBERS_MAX;

    p->n_shortcuts = numbers << 3;
    p->shortcuts = arena_zalloc(c->arena, p->n_shortcuts * sizeof *p->shortcuts);
    for (size_t number = 1; number < numbers; number++) {
        const struct pb_step *s = p->dense[number];

        if (s != NULL)
            p->shortcuts[number << 3 | s->wire] =
                (struct pb_shortcut){(uint8_t)fast_kind(s), (uint16_t)s->index};
    }
}

static void match_oneofs(struct compiler *c, struct pb_plan *p)
{
    const struct pb_message *from = p->writer, *to = p->reader;
    struct name_index index;

    if (from == to || from->n_oneofs == 0 || to->n_oneofs == 0)
        return;

    struct bytes *names = arena_alloc(c->arena, to->n_oneofs * sizeof *names);
    uint32_t *same = arena_alloc(c->arena, from->n_oneofs * sizeof *same);
    name_index_init(&index, to->n_oneofs, c->arena);
    for (size_t i = 0; i < to->n_oneofs; i++) {
        names[i] = to->oneofs[i].name;
        *name_index_slot(&index, names, names[i]) = (uint32_t)i + 1;
    }
    for (size_t i = 0; i < from->n_oneofs; i++)
        same[i] = *name_index_slot(&index, names, from->oneofs[i].name);
    p->same_oneof = same;
    c->steps += from->n_oneofs;
}

static void find_split_oneofs(struct pb_plan *p)
{
    const struct pb_message *from = p->writer, *to = p->reader;

    for (size_t i = 0; from != to && i < to->n_fields; i++) {
        const struct pb_field *written = p->steps[i].written;
        const struct pb_oneof *own = to->fields[i].oneof;

        if (written != NULL && written->oneof != NULL &&
            (own == NULL || p->same_oneof[written->oneof - from->oneofs] != own - to->oneofs + 1))
            p->n_split_oneofs = from->n_oneofs;
    }
}

static void fill(struct compiler *c, struct pb_plan *p)
{
    const struct pb_message *m = p->reader;
    size_t n = m->n_fields;

    p->steps = arena_alloc(c->arena, (n + 1) * sizeof *p->steps);
    p->blank = arena_alloc(c->arena, (n + 1) * sizeof *p->blank);
    p->late = arena_alloc(c->arena, (n + 1) * sizeof(const struct pb_step *));
    p->n_dense = (uint32_t)(DENSE_MIN + DENSE_PER_FIELD * n);
    p->dense = arena_zalloc(c->arena, p->n_dense * sizeof(const struct pb_step *));
    for (size_t i = 0; i < n; i++) {
        const struct pb_field *f = &m->fields[i];

        p->steps[i] = step_of(c, p, f);
        p->blank[i] = p->steps[i].is_implied ? VALUE_OF_MISSING : blank_of(m, f);
        p->has_collections |= f->repeated;
        if (f->number < p->n_dense)
            p->dense[f->number] = &p->steps[i];
        if (f->map || f->required || f->fallback.declared || p->steps[i].is_implied ||
            (f->message != NULL && !f->repeated))
            p->late[p->n_late++] = &p->steps[i];
    }
    for (size_t i = 0; i < p->writer->n_fields && !c->drops_fields; i++)
        c->drops_fields = pb_field_numbered(m, p->writer->fields[i].number) == NULL;
    add_shortcuts(c, p);
    match_oneofs(c, p);
    find_split_oneofs(p);
    c->steps += 8 * (n + DENSE_MIN / DENSE_PER_FIELD);
}

// Finds the reader's message in the writer's own file. The package may have another name.
static const struct pb_message *counterpart(const struct pb_schema *writer,
                                            const struct pb_message *reader)
{
    for (size_t i = 0; i < writer->n_messages; i++) {
        const struct pb_message *m = writer->messages[i];

        if (m->file == writer->file && strcmp(pb_local_name(m), pb_local_name(reader)) == 0)
            return m;
    }
    return NULL;
}

static const int *slots_of(const struct fieldplan *fields, const struct pb_message *m,
                           struct arena *a)
{
    if (fields == NULL || fieldplan_slots(fields) == 0 || m->well_known == PB_STRUCT ||
        m->well_known == PB_ANY)
        return NULL;

    int *slots = arena_alloc(a, (m->n_fields + 1) * sizeof *slots);
    for (size_t i = 0; i < m->n_fields; i++)
        slots[i] = fieldplan_member_slot(fields, m->fields[i].name);
    slots[m->n_fields] = -1; // the hidden field
    return slots;
}

// Plans every message of `reader`, since an Any can hold each of them.
static void plan_payloads(struct compiler *c, struct pb_program *p, const struct pb_schema *reader)
{
    p->payload_schema = reader;
    p->payloads = arena_alloc(c->arena, reader->n_messages * sizeof(const struct pb_plan *));
    for (size_t i = 0; i < reader->n_messages; i++) {
        const struct pb_message *m = reader->messages[i];
        const struct pb_message *from = pb_message_full_named(p->writer, bytes_str(m->full_name));

        p->payloads[i] = plan_for(c, from != NULL ? from : m, m);
    }
}

int pb_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
               const void **program, struct err *e)
{
    const struct pb_schema *from = pb_schema_of(writer);
    const struct pb_schema *to = how->reader != NULL ? pb_schema_of(how->reader) : from;
    struct compiler c = {.arena = a};
    struct pb_program *p = arena_alloc(a, sizeof *p);

    if (from->message == NULL || to->message == NULL)
        return err_set(e, LEAT_ESCHEMA, "the schema declares no message");
    c.by_reader = arena_zalloc(a, to->n_messages * sizeof(struct pb_plan *));
    *p = (struct pb_program){.writer = from,
                             .reader = how->reader != NULL ? to->message : NULL,
                             .fields = how->fields,
                             .unframed = how->unframed,
                             .is_key = how->is_key,
                             .keeps_name = how->keeps_name,
                             .for_display = how->for_display};
    if (how->reader != NULL || how->unframed) {
        const struct pb_message *m =
            how->unframed || from == to ? from->message : counterpart(from, to->message);

        if (m == NULL)
            return err_set(e, LEAT_ESCHEMA, "it has no message %s, which the reader expects",
                           to->message->full_name);
        p->root = plan_for(&c, m, to->message);
        p->slots = slots_of(how->fields, to->message, a);
    } else {
        p->by_id = arena_zalloc(a, from->n_messages * sizeof(const struct pb_plan *));
        for (size_t i = 0; i < from->n_messages; i++)
            if (from->messages[i]->file == from->file)
                p->by_id[i] = plan_for(&c, from->messages[i], from->messages[i]);
    }
    while (c.pending != NULL) {
        struct pb_plan *plan = c.pending;

        c.pending = plan->next;
        fill(&c, plan);
        if (how->unpacks_any && plan->reader->well_known == PB_ANY && p->payloads == NULL)
            plan_payloads(&c, p, to);
        if (c.steps > SCHEMA_STEPS_MAX)
            return err_set(e, LEAT_ESCHEMA, "matching its messages takes more than %d steps",
                           SCHEMA_STEPS_MAX);
    }
    p->may_alter =
        c.may_alter || (c.drops_fields && (how->copies_record || how->copied.has != NULL));
    p->copied = how->copied;
    p->copies_record = how->copies_record;
    p->needed = how->needed;
    p->taken = how->taken;
    *program = p;
    return 0;
}

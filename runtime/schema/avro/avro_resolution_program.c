// SPDX-License-Identifier: Apache-2.0
//
// Avro schema resolution of a writer schema against a reader schema. Because the reader is a job
// that may be older than the writer, three cases are accepted beyond the specification:
//
//   - a long read as an int, or a double as a float: a job has one type for both
//   - a record with a different name, unless a union must select its branch by name
//   - a record that lacks a field without a default, if the job does not use that field
//
// If the writer's and the reader's logical types are of the same category, such as two timestamps,
// the number is interpreted with the writer's unit or scale.
#include "runtime/schema/avro/avro_resolution_program.h"

#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"

enum { STEPS_MAX = 20 * SCHEMA_NAMES_MAX, BYTES_PER_STEP = 64, NESTING_MAX = 4 * VALUE_DEPTH_MAX };

struct compiler {
    const struct decoding *how;
    struct arena *arena;
    // Caches the step compiled for each (writer, reader) pair of types, and results of has_twins.
    struct hashmap cache;
    int64_t work; // compilation cost so far, limited to STEPS_MAX
    int nesting;
};

static const struct avro_step *step_for(struct compiler *c, const struct avro *writer,
                                        const struct avro *reader, struct bytes field);

static void cannot_read(struct compiler *c, struct avro_step *s)
{
    struct buf why = BUF_EMPTY;

    if (s->field.n > 0)
        buf_printf(&why, "%.*s: ", BYTES_FMT(s->field));
    avro_describe(s->writer, &why);
    buf_append_str(&why, " cannot be read as ");
    avro_describe(s->reader, &why);
    s->op = AVRO_OP_FAULT;
    s->fault = arena_strdup(c->arena, buf_cstr(&why));
    c->work += (int64_t)why.n / BYTES_PER_STEP;
    buf_deinit(&why);
}

// --- scalars ---

static bool can_convert(enum avro_kind writer, enum avro_kind reader)
{
    return avro_promotes(writer, reader) || (writer == AVRO_LONG && reader == AVRO_INT) ||
           (writer == AVRO_DOUBLE && reader == AVRO_FLOAT);
}

static enum avro_op scalar_op(const struct avro *reader)
{
    enum avro_category category = avro_category(reader);

    if (reader->kind <= AVRO_BOOLEAN)
        return reader->kind == AVRO_NULL ? AVRO_OP_NULL : AVRO_OP_BOOLEAN;
    if (reader->kind <= AVRO_LONG)
        return category == AVRO_PLAIN ? AVRO_OP_INTEGER : AVRO_OP_TIME;
    if (reader->kind <= AVRO_DOUBLE)
        return AVRO_OP_REAL;
    if (reader->kind == AVRO_STRING)
        return AVRO_OP_TEXT;
    return category == AVRO_PLAIN ? AVRO_OP_BYTES : AVRO_OP_LOGICAL;
}

// Reads an integer as a time if its connect.name gives a unit, and the job uses it as a time. The
// writer's unit counts, since a column's precision may have changed.
static void compile_connect_time(struct compiler *c, struct avro_step *s)
{
    const struct avro_logical *unit = avro_connect_unit(s->writer);

    if (unit == NULL && s->writer->logical == NULL)
        unit = avro_connect_unit(s->reader);
    if (unit == NULL || (s->op == AVRO_OP_INTEGER && !schema_names_have(c->how->times, s->field)) ||
        (s->op == AVRO_OP_TIME && unit->category != avro_category(s->reader)))
        return;

    struct avro *time = arena_alloc(c->arena, sizeof *time);
    *time = *s->writer;
    time->logical = unit;
    s->op = AVRO_OP_TIME;
    s->logical = time;
    s->origin = avro_origin(time, c->arena);
    s->keeps_origin = true;
}

static void compile_scalar(struct compiler *c, struct avro_step *s)
{
    const struct avro *w = s->writer, *r = s->reader;
    bool same_category =
        avro_category(w) == avro_category(r) || (avro_is_decimal(w) && avro_is_decimal(r));

    s->op = scalar_op(r);
    s->logical = same_category ? w : r;
    if (s->op == AVRO_OP_TIME)
        s->origin = avro_origin(r, c->arena);
    if (s->op == AVRO_OP_INTEGER || s->op == AVRO_OP_TIME)
        compile_connect_time(c, s);
    s->scale =
        avro_category(r) == AVRO_DECIMAL && r->precision <= DECIMAL_NARROW_DIGITS ? r->scale : -1;
    // Avro lets a string be read as bytes, but such bytes would not be a meaningful decimal.
    if (w->size != r->size || (w->kind == AVRO_STRING && avro_is_decimal(r)))
        cannot_read(c, s);
}

static void compile_enum(struct compiler *c, struct avro_step *s)
{
    const struct avro *w = s->writer, *r = s->reader;
    int *symbols = arena_alloc(c->arena, (w->n + 1) * sizeof *symbols);

    for (size_t i = 0; i < w->n; i++) {
        symbols[i] = avro_find(r, w->names[i]);
        if (symbols[i] < 0 && !bytes_is_null(r->symbol_fallback))
            symbols[i] = avro_find(r, r->symbol_fallback);
    }
    c->work += (int64_t)w->n;
    s->op = AVRO_OP_ENUM;
    s->symbols = symbols;
}

// --- records ---

// Returns the index of the writer's field that supplies the reader's field `i`, or -1.
static int source_of(const struct avro *writer, const struct avro *reader, size_t i)
{
    const struct avro_field *f = &reader->fields[i];
    int at = avro_find(writer, reader->names[i]);

    for (size_t k = 0; k < f->n_aliases && at < 0; k++)
        if (avro_find(reader, f->aliases[k]) < 0)
            at = avro_find(writer, f->aliases[k]);
    return at;
}

// Returns whether a field of the writer has `name` as an alias. Resolution ignores such an alias.
static bool has_alias(struct compiler *c, const struct avro *writer, struct bytes name)
{
    size_t n = writer->n;

    for (const struct avro_field *f = writer->fields; f < writer->fields + writer->n; f++)
        for (size_t k = 0; k < f->n_aliases; k++, n++)
            if (bytes_eq(f->aliases[k], name))
                return true;
    c->work += (int64_t)n / 1024;
    return false;
}

static enum avro_fast_path fast_path_of(const struct avro_step *s)
{
    if (s->op == AVRO_OP_TEXT)
        return AVRO_FAST_STRING;
    if (s->op == AVRO_OP_REAL && s->writer->kind == AVRO_DOUBLE)
        return AVRO_FAST_DOUBLE;
    return s->op == AVRO_OP_INTEGER ? AVRO_FAST_INTEGER : AVRO_FAST_NONE;
}

// Compiles how the reader's field `i` gets its value. Returns an error message, or NULL.
static const char *move_field(struct compiler *c, struct avro_step *s, size_t i)
{
    const struct avro *w = s->writer, *r = s->reader;
    const struct avro_field *f = &r->fields[i];
    bool needed = schema_names_have(c->how->needed, r->names[i]);
    bool is_taken = schema_names_have(c->how->taken, r->names[i]);
    int at = source_of(w, r, i);

    c->work += (int64_t)f->n_aliases;
    if (at >= 0 && s->moves[at].step == NULL) {
        const struct avro_step *step = step_for(c, w->fields[at].type, f->type, r->names[i]);

        s->moves[at] =
            (struct avro_move){.step = step,
                               .to = i,
                               .fast_path = fast_path_of(step),
                               .is_taken = is_taken,
                               .is_copied = schema_names_have(c->how->copied, r->names[i])};
        return needed ? step->fault : NULL;
    }
    if (!bytes_is_null(f->fallback_raw)) {
        s->moves[s->n_moves++] =
            (struct avro_move){.step = step_for(c, f->type, f->type, r->names[i]),
                               .to = i,
                               .fallback = f->fallback_raw,
                               .is_taken = is_taken,
                               .is_renamed = has_alias(c, w, r->names[i])};
        return NULL;
    }
    s->has_gaps = true;
    return needed ? arena_printf(c->arena,
                                 "%.*s is missing from the writer's schema and has no default",
                                 BYTES_FMT(r->names[i]))
                  : NULL;
}

static void compile_record(struct compiler *c, struct avro_step *s)
{
    size_t room = s->writer->n + s->reader->n + 1;

    c->work += (int64_t)room;
    s->op = AVRO_OP_RECORD;
    s->moves = arena_zalloc(c->arena, room * sizeof *s->moves);
    s->n_moves = s->writer->n;
    for (size_t i = 0; i < s->reader->n && s->fault == NULL; i++)
        s->fault = move_field(c, s, i);
    if (s->fault != NULL)
        s->op = AVRO_OP_FAULT;
}

// --- unions ---

// Scores how well a reader's branch matches the writer's type; 0: no match.
static int match_score(const struct avro *writer, const struct avro *branch)
{
    if (writer->kind != branch->kind)
        return avro_promotes(writer->kind, branch->kind) ? 3
                                                         : can_convert(writer->kind, branch->kind);
    if (!avro_is_named(writer) || bytes_eq(writer->full, branch->full))
        return 5;
    return avro_names_match(branch, writer) ? 4 : 0;
}

// Returns the first best-matching branch of the reader's union, or NULL.
static const struct avro *branch_for(struct compiler *c, const struct avro *writer,
                                     const struct avro *reader)
{
    const struct avro *best = NULL;
    int highest = 0;

    c->work += (int64_t)reader->n / 64;
    for (size_t i = 0; i < reader->n; i++) {
        int x = match_score(writer, reader->branches[i]);

        if (x > highest) {
            highest = x;
            best = reader->branches[i];
        }
    }
    return best;
}

static bool are_twins(struct compiler *c, const struct avro *a, const struct avro *b)
{
    size_t i = 0;

    if (a->kind != AVRO_RECORD || b->kind != AVRO_RECORD || a->n != b->n)
        return false;
    while (i < a->n && avro_find(b, a->names[i]) >= 0)
        i++;
    c->work += (int64_t)i / 16;
    return i == a->n;
}

// Returns whether two records of the union have the same field names, so that their values can only
// be distinguished by a tag.
static bool has_twins(struct compiler *c, const struct avro *t)
{
    struct bytes key = bytes_of(&t, sizeof(const struct avro *));
    const void *known = hashmap_get(&c->cache, key);
    bool found = false;

    if (known != NULL)
        return known == t;
    for (size_t i = 1; i < t->n && !found && c->work <= STEPS_MAX; i++) {
        for (size_t k = 0; k < i && !found; k++)
            found = are_twins(c, t->branches[i], t->branches[k]);
        c->work += (int64_t)i / 128;
    }
    hashmap_put(&c->cache, key, found ? (void *)t : c);
    return found;
}

static const struct bytes *names_with_tag(const struct avro *record, struct arena *a)
{
    struct bytes *names = arena_alloc(a, (record->n + 1) * sizeof *names);

    for (size_t i = 0; i < record->n; i++)
        names[i] = record->names[i];
    names[record->n] = BYTES_LIT(AVRO_TAG);
    return names;
}

static void compile_union(struct compiler *c, struct avro_step *s)
{
    s->op = AVRO_OP_UNION;
    s->branches = arena_alloc(c->arena, (s->writer->n + 1) * sizeof(const struct avro_step *));
    for (size_t i = 0; i < s->writer->n; i++)
        s->branches[i] = step_for(c, s->writer->branches[i], s->reader, s->field);
}

// --- any pair ---

static void compile_step(struct compiler *c, struct avro_step *s)
{
    enum avro_kind w = s->writer->kind, r = s->reader->kind;

    if (w == AVRO_UNION) {
        compile_union(c, s);
    } else if (w != r && !can_convert(w, r)) {
        cannot_read(c, s);
    } else if (w == AVRO_RECORD) {
        compile_record(c, s);
    } else if (w == AVRO_ENUM) {
        compile_enum(c, s);
    } else if (w == AVRO_ARRAY || w == AVRO_MAP) {
        s->op = AVRO_OP_COLLECTION;
        s->element = step_for(c, s->writer->element, s->reader->element, s->field);
    } else {
        compile_scalar(c, s);
    }
}

static const struct avro_step *plain_step(struct compiler *c, const struct avro *writer,
                                          const struct avro *reader, struct bytes field)
{
    const struct avro *pair[3] = {writer, reader}; // the cache key; pair[2] is set below

    if (reader->kind == AVRO_UNION && writer->kind != AVRO_UNION) {
        const struct avro *branch = branch_for(c, writer, reader);
        pair[1] = branch != NULL ? branch : reader;
        if (pair[1]->kind == AVRO_RECORD && has_twins(c, reader))
            pair[2] = reader;
    }

    struct bytes key = bytes_of(pair, sizeof pair);
    struct avro_step *s = avro_is_named(writer) ? hashmap_get(&c->cache, key) : NULL;
    if (s != NULL)
        return s;
    s = arena_zalloc(c->arena, sizeof *s);
    *s = (struct avro_step){.writer = writer, .reader = pair[1], .field = field};
    if (++c->work > STEPS_MAX || c->nesting == NESTING_MAX) {
        s->op = AVRO_OP_FAULT;
        s->fault = "the two schemas are too large or too deep to be resolved";
        return s;
    }
    if (avro_is_named(writer))
        hashmap_put(&c->cache, key, s);
    if (pair[2] != NULL)
        s->tagged = names_with_tag(s->reader, c->arena);
    c->nesting++;
    compile_step(c, s);
    c->nesting--;
    return s;
}

static const struct avro_step *step_for(struct compiler *c, const struct avro *writer,
                                        const struct avro *reader, struct bytes field)
{
    const struct avro_step *plain = plain_step(c, writer, reader, field);

    if (reader->kind != AVRO_UNION || plain->reader == reader || plain->op == AVRO_OP_FAULT ||
        c->how->for_display || !avro_branch_is_ambiguous(reader, plain->reader))
        return plain;

    struct avro_step *s = arena_alloc(c->arena, sizeof *s);
    *s = (struct avro_step){.op = AVRO_OP_BRANCH,
                            .writer = writer,
                            .reader = plain->reader,
                            .origin = avro_origin(plain->reader, c->arena),
                            .element = plain};
    c->work += 1 + (int64_t)(s->origin.n / BYTES_PER_STEP);
    return s;
}

static const int *slots_of(const struct avro *record, const struct fieldplan *fields,
                           struct arena *a)
{
    int *slots = arena_alloc(a, (record->n + 1) * sizeof *slots);

    for (size_t i = 0; i < record->n; i++)
        slots[i] = fieldplan_member_slot(fields, record->names[i]);
    slots[record->n] = fieldplan_member_slot(fields, BYTES_LIT(AVRO_TAG));
    return slots;
}

int avro_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
                 const void **program, struct err *e)
{
    struct compiler c = {.how = how, .arena = a};
    struct avro_program *p = arena_zalloc(a, sizeof *p);
    const struct schema *reader = how->reader != NULL ? how->reader : writer;

    hashmap_init(&c.cache, random_entropy_u64());
    p->root = step_for(&c, avro_of(writer)->root, avro_of(reader)->root, BYTES_LIT(""));
    hashmap_deinit(&c.cache);
    if (p->root->op == AVRO_OP_FAULT)
        return err_set(e, LEAT_ESCHEMA, "%s", p->root->fault);
    p->fields = how->fields;
    p->is_bytes = avro_of(writer)->root->kind == AVRO_BYTES;
    p->is_taken = reader->tree.n_fields == 0;
    p->is_copied = how->copies_record;
    p->for_display = how->for_display;
    if (p->root->op == AVRO_OP_RECORD && how->fields != NULL)
        p->slots = slots_of(p->root->reader, how->fields, a);
    *program = p;
    return 0;
}

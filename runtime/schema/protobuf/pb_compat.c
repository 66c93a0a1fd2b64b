// SPDX-License-Identifier: Apache-2.0
//
// Checks the compatibility of two .proto files by the rules of Confluent's registry. Messages are
// matched by name and fields by number. Each finding's rule is Confluent's name for the difference.
// Enums, field names, options and the order of declarations never matter.
#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/schema/protobuf/pb_evolution.h"
#include "runtime/schema/protobuf/pb_parser.h"

struct pair {
    const struct pb_message *reader, *writer;
};

// The pairs form a queue, since messages may refer to each other in chains of any length.
struct comparison {
    struct arena tmp;
    struct hashmap seen;
    struct buf queue;
    const struct pb_schema *reader;
    struct findings *findings;
    size_t steps;
};

// Types of one class share an encoding, so a field may change between them.
enum wire_class { VARINT, ZIGZAG, TEXT, FIXED32, FIXED64, FLOAT, DOUBLE, MESSAGE, GROUP, MAP };

static enum wire_class class_of(const struct pb_field *f)
{
    static const enum wire_class classes[PB_SINT64 + 1] = {
        [PB_SINT32] = ZIGZAG,   [PB_SINT64] = ZIGZAG,    [PB_STRING] = TEXT,
        [PB_BYTES] = TEXT,      [PB_FIXED32] = FIXED32,  [PB_SFIXED32] = FIXED32,
        [PB_FIXED64] = FIXED64, [PB_SFIXED64] = FIXED64, [PB_FLOAT] = FLOAT,
        [PB_DOUBLE] = DOUBLE,   [PB_MESSAGE] = MESSAGE,  [PB_GROUP] = GROUP,
    };

    return f->map ? MAP : classes[f->type];
}

// Returns the label that the file spells out, or NULL.
static const char *label_of(const struct pb_field *f)
{
    if (f->repeated || f->required)
        return f->repeated ? "repeated" : "required";
    return f->has_presence && f->oneof == NULL ? "optional" : NULL;
}

static void refuse(struct comparison *c, const char *rule, const char *place, const char *text)
{
    findings_add(c->findings, FINDING_REFUSED, rule, place, "%s (%s)", text, rule);
}

static const char *place_of(struct comparison *c, const struct pb_message *m, struct bytes name)
{
    return pb_place(c->reader, m, name, &c->tmp);
}

static void enqueue(struct comparison *c, const struct pb_message *reader,
                    const struct pb_message *writer)
{
    struct pair p = {reader, writer};

    if (hashmap_put(&c->seen, bytes_of(&p, sizeof p), c) == NULL)
        buf_append(&c->queue, &p, sizeof p);
}

// Returns the rule that a change from the type of `w` to that of `r` breaks, or NULL.
static const char *compare_types(struct comparison *c, const struct pb_field *r,
                                 const struct pb_field *w)
{
    enum wire_class now = class_of(r), was = class_of(w);

    if (now != was)
        return now >= MESSAGE || was >= MESSAGE ? "FIELD_KIND_CHANGED"
                                                : "FIELD_SCALAR_KIND_CHANGED";
    if (now == MAP) {
        const char *key = compare_types(c, &r->message->fields[0], &w->message->fields[0]);

        return key != NULL ? key : compare_types(c, &r->message->fields[1], &w->message->fields[1]);
    }
    if (r->message == NULL)
        return NULL;
    if (strcmp(pb_local_name(r->message), pb_local_name(w->message)) != 0)
        return "FIELD_NAMED_TYPE_CHANGED";
    enqueue(c, r->message, w->message);
    return NULL;
}

static void compare_fields(struct comparison *c, const struct pb_message *m,
                           const struct pb_field *r, const struct pb_field *w)
{
    const char *rule = compare_types(c, r, w), *now = label_of(r), *was = label_of(w);

    if (rule != NULL)
        refuse(c, rule, place_of(c, m, r->name),
               arena_printf(
                   &c->tmp,
                   "number %u is written as %s and cannot be read as %s: use a new field number",
                   r->number, pb_type_text(w, &c->tmp), pb_type_text(r, &c->tmp)));
    else if (class_of(r) < MESSAGE && class_of(r) != TEXT && now != NULL && was != NULL &&
             strcmp(now, was) != 0)
        refuse(c, "FIELD_NUMERIC_LABEL_CHANGED", place_of(c, m, r->name),
               arena_printf(
                   &c->tmp,
                   "number %u is written as %s and cannot be read as %s: use a new field number",
                   r->number, was, now));
}

// What the writer has for the fields of one of the reader's oneofs.
struct oneof_origin {
    size_t plain, in_oneof;
};

static void compare_oneofs(struct comparison *c, const struct pb_message *reader,
                           const struct pb_message *writer)
{
    struct oneof_origin *origins = arena_zalloc(&c->tmp, (reader->n_oneofs + 1) * sizeof *origins);

    for (size_t i = 0; i < writer->n_fields; i++) {
        const struct pb_field *w = &writer->fields[i], *r = pb_field_numbered(reader, w->number);
        const struct pb_oneof *now = r != NULL ? r->oneof : NULL;

        if (now != NULL && w->oneof == NULL)
            origins[now - reader->oneofs].plain++;
        else if (now != NULL)
            origins[now - reader->oneofs].in_oneof++;
        if (w->oneof == NULL || (now != NULL && bytes_eq(now->name, w->oneof->name)))
            continue;
        c->steps += reader->n_oneofs / 16;
        for (size_t k = 0; k < reader->n_oneofs; k++)
            if (bytes_eq(reader->oneofs[k].name, w->oneof->name))
                refuse(c, "ONEOF_FIELD_REMOVED", place_of(c, reader, w->name),
                       arena_printf(
                           &c->tmp,
                           "the reader's oneof %s lacks number %u, and would appear to be unset",
                           w->oneof->name.p, w->number));
    }
    for (size_t i = 0; i < reader->n_oneofs; i++)
        if (origins[i].plain > 1 || (origins[i].plain == 1 && origins[i].in_oneof > 0))
            refuse(c,
                   origins[i].plain > 1 ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
                                        : "FIELD_MOVED_TO_EXISTING_ONEOF",
                   place_of(c, reader, reader->oneofs[i].name),
                   "the writer can set several fields of this oneof, and all but one would "
                   "be lost");
}

static void compare_declared(struct comparison *c, const struct pb_message *readers,
                             size_t n_readers, const struct pb_message *writers, size_t n_writers)
{
    struct hashmap names;

    hashmap_init(&names, c->seen.seed);
    for (size_t i = 0; i < n_readers; i++)
        hashmap_put(&names, bytes_str(readers[i].name), (void *)&readers[i]);
    for (size_t i = 0; i < n_writers; i++) {
        const struct pb_message *w = &writers[i], *r = hashmap_get(&names, bytes_str(w->name));

        if (w->map_entry)
            continue;
        if (r != NULL)
            enqueue(c, r, w);
        else
            refuse(c, "MESSAGE_REMOVED", pb_local_name(w),
                   "the reader has no such message: keep its declaration");
    }
    c->steps += n_readers + n_writers;
    hashmap_deinit(&names);
}

static void compare_messages(struct comparison *c, const struct pb_message *reader,
                             const struct pb_message *writer)
{
    c->steps += 1 + reader->n_fields + writer->n_fields;
    for (size_t i = 0; i < reader->n_fields; i++) {
        const struct pb_field *r = &reader->fields[i], *w = pb_field_numbered(writer, r->number);

        if (w != NULL)
            compare_fields(c, reader, r, w);
        else if (r->required)
            refuse(c, "REQUIRED_FIELD_ADDED", place_of(c, reader, r->name),
                   arena_printf(
                       &c->tmp,
                       "the reader requires number %u, which the writer lacks: make it optional",
                       r->number));
    }
    for (size_t i = 0; i < writer->n_fields; i++) {
        const struct pb_field *w = &writer->fields[i];

        if (w->required && pb_field_numbered(reader, w->number) == NULL)
            refuse(c, "REQUIRED_FIELD_REMOVED", place_of(c, reader, w->name),
                   arena_printf(
                       &c->tmp,
                       "the writer requires number %u, which the reader lacks: keep the field",
                       w->number));
    }
    compare_oneofs(c, reader, writer);
    compare_declared(c, reader->nested, reader->n_nested, writer->nested, writer->n_nested);
}

int pb_reads(const struct schema *reader, const struct schema *writer, enum schema_policy policy,
             struct findings *f, struct err *e)
{
    const struct pb_file *r = pb_schema_of(reader)->file, *w = pb_schema_of(writer)->file;
    struct comparison c = {.reader = pb_schema_of(reader), .findings = f};

    (void)policy;
    arena_init(&c.tmp);
    hashmap_init(&c.seen, random_entropy_u64());
    if (strcmp(r->package, w->package) != 0)
        refuse(&c, "PACKAGE_CHANGED", "",
               arena_printf(&c.tmp, "the writer's package is \"%s\", and the reader's is \"%s\"",
                            w->package, r->package));
    compare_declared(&c, r->messages, r->n_messages, w->messages, w->n_messages);
    for (size_t at = 0; at < c.queue.n && c.steps <= SCHEMA_STEPS_MAX; at += sizeof(struct pair)) {
        struct pair p;

        memcpy(&p, c.queue.p + at, sizeof p);
        compare_messages(&c, p.reader, p.writer);
        arena_reset(&c.tmp);
    }
    buf_deinit(&c.queue);
    hashmap_deinit(&c.seen);
    arena_deinit(&c.tmp);
    if (c.steps > SCHEMA_STEPS_MAX)
        return err_set(e, LEAT_ELIMIT, "the comparison takes more than %d steps", SCHEMA_STEPS_MAX);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Finds the values of a record that its reader's schema cannot hold: a number that is read as a
// bool, a list that is read as one value, two fields that the reader has in one oneof, and a new
// field of a message that the job copies. This is a second pass over the record, which only such
// pairs of schemas need.
#include "runtime/schema/protobuf/pb_program.h"

#include "runtime/base/limits.h"

static bool becomes_bool(const struct pb_field *from, const struct pb_field *to)
{
    return to->type == PB_BOOL && from->type != PB_BOOL;
}

bool pb_field_may_alter(const struct pb_field *from, const struct pb_field *to)
{
    return becomes_bool(from, to) || (from->repeated && !to->repeated) ||
           (to->oneof != NULL &&
            (from->oneof == NULL || !bytes_eq(from->oneof->name, to->oneof->name)));
}

static bool is_zero_or_one(enum pb_type type, uint64_t bits)
{
    return bits == 0 || bits == (type == PB_SINT32 || type == PB_SINT64 ? 2 : 1);
}

// Tests the numbers of an entry, which may be packed.
static bool alters_numbers(const struct pb_field *from, const struct pb_step *s,
                           struct pb_entry entry)
{
    bool is_bool = becomes_bool(from, s->field);

    if (entry.wire != WIRE_LEN)
        return is_bool && !is_zero_or_one(from->type, entry.value.bits);

    struct pb_input in = pb_input_of(entry.value.run);
    uint64_t bits;
    for (size_t n = 0; in.p != in.end && pb_take_number(&in, s->wire, &bits); n++)
        if ((n > 0 && !s->field->repeated) || (is_bool && !is_zero_or_one(from->type, bits)))
            return true;
    return false;
}

// Returns the bit of the place that holds only one of the field's entries, or 0. In a large message
// two places can share a bit, which at worst reports a record that is whole.
static uint64_t place_of(const struct pb_plan *p, const struct pb_field *from,
                         const struct pb_field *to)
{
    if (to->oneof != NULL)
        return UINT64_C(1) << (size_t)(to->oneof - p->reader->oneofs) % 64;
    return from->repeated && !to->repeated ? UINT64_C(1) << (p->reader->n_oneofs + to->index) % 64
                                           : 0;
}

static bool alters(const struct pb_program *program, const struct pb_plan *p, struct bytes content,
                   bool is_inside_taken, bool is_copied, int depth)
{
    struct pb_input in = pb_input_of(content);
    struct pb_entry entry;
    uint64_t filled = 0; // the places that have a value which the job takes

    while (depth <= VALUE_DEPTH_MAX && in.p != in.end && pb_take_entry(&in, 0, &entry)) {
        const struct pb_field *from = pb_field_numbered(p->writer, entry.number);
        const struct pb_field *to = pb_field_numbered(p->reader, entry.number);

        if (from != NULL && to == NULL && is_copied)
            return true;
        if (from == NULL || to == NULL)
            continue;

        const struct pb_step *s = &p->steps[to->index];
        bool is_taken = is_inside_taken || schema_names_have(program->taken, to->name);
        uint64_t place = place_of(p, from, to);
        if ((filled & place) != 0 ||
            (is_taken && s->op <= PB_OP_REAL && alters_numbers(from, s, entry)))
            return true;
        if (is_taken || (s->op == PB_OP_MESSAGE && schema_names_have(program->needed, to->name)))
            filled |= place;
        if (s->op == PB_OP_MESSAGE && entry.wire == s->wire &&
            alters(program, s->message, entry.value.run, is_taken,
                   is_copied || schema_names_have(program->copied, to->name), depth + 1))
            return true;
    }
    return false;
}

bool pb_record_is_altered(const struct pb_program *program, const struct pb_plan *p,
                          struct bytes content)
{
    return alters(program, p, content, false, program->copies_record, 0);
}

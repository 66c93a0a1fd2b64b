// SPDX-License-Identifier: Apache-2.0
//
// The decoder's handling of oneofs. The writer and the reader may group the same fields
// differently, and neither a value nor the clearing of a field may depend on the reader's grouping.
#include "runtime/schema/protobuf/pb_program.h"

#include "runtime/record/cleared_fields.h"

// Returns whether the writer's schema allows both fields in one message.
static bool may_coexist(const struct pb_field *a, const struct pb_field *b)
{
    return a != NULL && b != NULL && (a->oneof == NULL || a->oneof != b->oneof);
}

void pb_oneof_choose(const struct pb_plan *p, const struct pb_step *s, uint32_t *chosen,
                     struct value *values)
{
    uint32_t *last = &chosen[s->field->oneof - p->reader->oneofs];

    if (*last != 0 && *last != s->index + 1 &&
        !may_coexist(p->steps[*last - 1].written, s->written))
        values[*last - 1] = VALUE_OF_MISSING;
    *last = s->index + 1;
}

// Returns the writer's oneof of the next entry that is a member of one, or NULL at the end.
static const struct pb_oneof *next_oneof(const struct pb_message *writer, struct pb_input *in)
{
    struct pb_entry entry;

    while (in->p != in->end && pb_take_entry(in, 0, &entry)) {
        const struct pb_field *f = pb_field_numbered(writer, entry.number);

        if (f != NULL && f->oneof != NULL)
            return f->oneof;
    }
    return NULL;
}

void pb_oneofs_clear_others(const struct pb_plan *p, struct bytes content, struct bytes unknown,
                            uint32_t *chosen, struct value *values)
{
    const struct pb_message *from = p->writer, *to = p->reader;
    uint32_t *split = p->n_split_oneofs > 0 ? chosen + to->n_oneofs : NULL;
    struct pb_input newer = pb_input_of(unknown), all = pb_input_of(content);
    const struct pb_oneof *o;

    // The record may have set a member that only its writer's schema declares.
    while (p->same_oneof != NULL && (o = next_oneof(from, &newer)) != NULL)
        if (p->same_oneof[o - from->oneofs] != 0)
            chosen[p->same_oneof[o - from->oneofs] - 1] = UINT32_MAX;
    while (split != NULL && (o = next_oneof(from, &all)) != NULL)
        split[o - from->oneofs] = UINT32_MAX;
    for (size_t i = 0; i < to->n_fields; i++) {
        const struct pb_oneof *own = to->fields[i].oneof;
        const struct pb_field *written = split != NULL ? p->steps[i].written : NULL;

        o = written != NULL ? written->oneof : NULL;
        if (((own != NULL && chosen[own - to->oneofs] != 0) ||
             (o != NULL && split[o - from->oneofs] != 0)) &&
            values[i].type == VALUE_MISSING)
            values[i] = VALUE_OF_CLEARED;
    }
}

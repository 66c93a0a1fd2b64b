// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deadlines/round_offsets.h"

#include "runtime/base/bytes_split.h"
#include "runtime/base/number.h"

void round_offsets_write(const struct inputs *in, struct buf *out)
{
    for (int i = 0; i < in->n_sources; i++) {
        const char *separator = "";
        char id[UUID_TEXT_SIZE];

        uuid_text(in->sources[i].topic.id, id);
        buf_printf(out, "%s ", id);
        for (const struct input_part *p = in->parts; p < in->parts + in->n_parts; p++) {
            if (p->source != i || p->next <= 0)
                continue;
            buf_printf(out, "%s%d@%lld", separator, (int)p->partition, (long long)p->next);
            separator = ",";
        }
        buf_printf(out, " %s\n", in->sources[i].plan->topic);
    }
}

// Reads a source's list. Both it and the source's parts are in the order of the partitions.
static bool read_source(const struct inputs *in, int source, struct bytes list, int64_t *offsets)
{
    int64_t partition = -1, next = 0;

    for (int i = 0; i < in->n_parts; i++) {
        if (in->parts[i].source != source)
            continue;
        while (partition < in->parts[i].partition && list.n > 0)
            if (number_parse_int(bytes_take_until(&list, '@'), &partition) != 0 ||
                number_parse_int(bytes_take_until(&list, ','), &next) != 0 || next < 0)
                return false;
        offsets[i] = partition == in->parts[i].partition ? next : 0;
    }
    return true;
}

int round_offsets_read(const struct inputs *in, struct bytes text, int64_t *offsets, struct err *e)
{
    bool valid = true;

    for (int i = 0; i < in->n_parts; i++)
        offsets[i] = ROUND_OFFSET_UNKNOWN;
    while (valid && text.n > 0) {
        struct bytes line = bytes_take_until(&text, '\n');
        struct uuid id;

        valid = uuid_parse(bytes_take_until(&line, ' '), &id) == 0;
        struct bytes list = bytes_take_until(&line, ' ');
        for (int i = 0; valid && i < in->n_sources; i++)
            if (bytes_eq(line, in->sources[i].topic_name) &&
                input_is_same_topic(id, &in->sources[i].topic))
                valid = read_source(in, i, list, offsets);
    }
    if (!valid)
        return err_set(e, LEAT_ECORRUPT,
                       "a row of kind `deadlines` in the job's journal is damaged: restore the job "
                       "database from a backup");
    return 0;
}

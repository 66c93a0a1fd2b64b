// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/input_starts.h"

#include "runtime/base/hex.h"
#include "runtime/engine/job_parts.h"
#include "runtime/record/json_put.h"

enum { REPORT_EVERY_MS = 3600 * 1000 };

struct bytes input_starts_report(struct job *j)
{
    struct buf *out = &j->starts;

    if (j->mode.arg != NULL || (j->now >= j->starts_at && j->now - j->starts_at < REPORT_EVERY_MS))
        return BYTES_NULL;
    j->starts_at = j->now;
    buf_clear(out);
    json_put_open(out, NULL, '[');
    for (int i = 0; i < j->in.n_parts; i++) {
        const struct input_part *p = &j->in.parts[i];
        const struct input_source *s = &j->in.sources[p->source];
        char id[2 * sizeof s->topic.id.b + 1] = "";

        if (s->is_commands)
            continue;
        hex_write(bytes_of(s->topic.id.b, sizeof s->topic.id.b), id);
        json_put_open(out, NULL, '[');
        json_put_bytes(out, NULL, s->topic_name);
        json_put_int(out, NULL, p->partition);
        json_put_int(out, NULL, p->start);
        json_put_text(out, NULL, id);
        json_put_bool(out, NULL,
                      s->plan->postgres.address != NULL && s->plan->outbox.table == NULL);
        json_put_text(out, NULL, j->plan->nodes[s->node].id);
        json_put_close(out, ']');
    }
    json_put_close(out, ']');
    return buf_bytes(out);
}

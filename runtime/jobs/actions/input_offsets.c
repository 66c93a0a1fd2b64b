// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/input_offsets.h"

#include "projections/jobfile.h"
#include "runtime/record/json_put.h"

struct listing {
    const char *job;
    int shard;
    struct buf *out;
};

static int put_input(void *arg, const struct jobfile_input *in)
{
    const struct listing *l = arg;

    json_put_open(l->out, NULL, '{');
    json_put_text(l->out, "job", l->job);
    if (l->shard >= 0) {
        json_put_int(l->out, "shard", l->shard);
    }
    json_put_text(l->out, "input", in->topic);
    json_put_int(l->out, "partition", in->partition);
    json_put_int(l->out, "next", in->next);
    json_put_text(l->out, "ruled", in->ruled);
    json_put_close(l->out, '}');
    return 0;
}

int input_offsets_json(const char *path, const char *job, int shard, struct buf *out, struct err *e)
{
    json_put_open(out, NULL, '{');
    json_put_open(out, "items", '[');
    int rc = jobfile_inputs(path, put_input, &(struct listing){job, shard, out}, e);

    buf_append_str(out, "]}\n");
    return rc;
}

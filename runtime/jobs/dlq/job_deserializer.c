// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/job_deserializer.h"

#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/heap.h"
#include "runtime/datadir/job_path.h"
#include "runtime/plan/plan_shard.h"
#include "scripts/script.h"

// Reads the code of the running version, from the first shard that has a database here.
static bool read_code(const char *data_dir, const char *job, struct arena *a, struct buf *out)
{
    int n_shards = job_stored_shards(data_dir, job), rc = LEAT_ENOTFOUND;
    struct job_roles roles;

    for (int shard = 0; shard < n_shards && rc != 0; shard++) {
        const char *name = shard_instance_name(job, (struct plan_shard){shard, n_shards}, a);

        job_roles_read(data_dir, name, &roles);
        char *path = job_version_path(data_dir, name, roles.of[JOB_RUNS]);
        rc = primary_file_code(path, out, &(struct err){0});
        heap_free(path);
    }
    return rc == 0;
}

static const struct schema *find_proto(const char *data_dir, const char *job, struct bytes topic,
                                       bool is_key, struct arena *a)
{
    struct buf code = BUF_EMPTY;
    const struct schema *s = read_code(data_dir, job, a, &code)
                                 ? script_code_proto(buf_bytes(&code), topic, is_key, a)
                                 : NULL;

    buf_deinit(&code);
    return s;
}

struct deserializer *job_deserializer(struct deserializer *l, const char *data_dir, const char *job)
{
    return deserializer_with_job(l, data_dir, job, find_proto);
}

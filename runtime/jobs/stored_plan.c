// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/stored_plan.h"

#include <stdlib.h>

#include "operators/operator_registry.h"
#include "projections/deploy/primary_version_reader.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/views/view_row_types.h"
#include "runtime/jobs/hosted_job.h"
#include "scripts/script.h"

int stored_plan_load(const char *path, const char *instance, struct plan **out, struct err *e)
{
    struct script_options o = {.language = &job_language, .type_views = view_row_types_find};
    const char *shard = strchr(instance, '/');
    struct buf code = BUF_EMPTY;
    struct provenance file = {0};
    int rc = primary_file_code(path, &code, e);

    if (shard != NULL) { // as in "weather/3of6"
        char *of;

        o.shard_index = (int)strtol(shard + 1, &of, 10);
        o.shard_count = (int)strtol(of + strlen("of"), NULL, 10);
    }
    if (rc == 0)
        rc = provenance_of_file(path, &file, e);
    o.code = buf_bytes(&code);
    o.editions.fallback = file.edition;
    if (rc == 0)
        rc = script_load(out, &o, e);
    buf_deinit(&code);
    return rc;
}

int stored_plan_load_like(struct plan **out, const struct plan *like, const char *path,
                          bool skips_same, struct err *e)
{
    struct buf code = BUF_EMPTY;
    struct provenance file;
    int rc = primary_file_code(path, &code, e);

    *out = NULL;
    if (rc == 0 && !(skips_same && bytes_eq(buf_bytes(&code), like->code)) &&
        (rc = provenance_of_file(path, &file, e)) == 0) {
        struct script_options o = {.code = buf_bytes(&code),
                                   .editions.fallback = file.edition,
                                   .language = &job_language,
                                   .type_views = view_row_types_find,
                                   .shard_index = like->shard.index,
                                   .shard_count = like->shard.count};

        rc = script_load(out, &o, e);
    }
    buf_deinit(&code);
    if (rc != 0)
        *out = NULL;
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
//
// Keeps code that needs a higher feature level out of a replicated job, since a process of the
// previous release could not take that job over.
#include "projections/sql/sql_feature_level.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/server/failover/failover_internal.h"
#include "runtime/server/level_control.h"

enum code_origin { CODE_IS_FIRST, CODE_IS_DEPLOYED, CODE_IS_CHANGED };

static bool is_same_code(const struct buf *stored, const struct plan *p)
{
    return script_code_digest(buf_bytes(stored), false) == script_code_digest(p->code, false);
}

// Returns an enum code_origin, or an error.
static int origin_of(const struct replicated_shard *shard, const struct plan *p, struct err *e)
{
    const char *data_dir = shard->server->config.data_dir;
    struct buf running = BUF_EMPTY, wanted = BUF_EMPTY;
    int rc =
        shard->seed ? LEAT_ENOTFOUND : running_code_load(data_dir, shard->instance, &running, e);

    if (rc == 0)
        rc = deployed_code_load(data_dir, shard->instance, &wanted, e);
    if (rc >= 0)
        rc = is_same_code(&running, p) || is_same_code(&wanted, p) ? CODE_IS_DEPLOYED
                                                                   : CODE_IS_CHANGED;
    buf_deinit(&running);
    buf_deinit(&wanted);
    return rc == LEAT_ENOTFOUND ? CODE_IS_FIRST : rc;
}

int failover_check_level(struct server *s, size_t i, const struct plan *p, struct err *e)
{
    const struct replicated_shard *shard = failover_shard_at(s, i);
    int needed = plan_feature_level(p);

    if (shard != NULL)
        needed = (int)max_i64(needed, sql_feature_level(p));
    level_control_tick(s);
    if (shard != NULL && feature_level() > FEATURE_LEVEL)
        return err_set(e, LEAT_EBUSY, "the other processes use feature level %d: upgrade this one",
                       feature_level());
    if (shard != NULL && strcmp(shard->instance, shard->job) != 0 &&
        p->edition_origin == EDITION_CONFIGURED && p->edition != EDITION_DEFAULT)
        return err_set(e, LEAT_ELOAD,
                       "the job's shards can start in processes with different settings: declare "
                       "edition = %d in the job",
                       p->edition);
    if (shard == NULL || needed <= feature_level() || fail_switch("deploy_at_any_level"))
        return 0;

    int origin = origin_of(shard, p, e);
    if (origin < 0)
        return origin;
    if (origin == CODE_IS_DEPLOYED)
        level_control_adopt(s, needed);
    if (origin == CODE_IS_FIRST)
        level_control_begin_deployment(s);
    if (origin == CODE_IS_DEPLOYED || needed <= feature_level())
        return 0;
    // A first deployment waits. A change is refused for good, so that the deployed code runs.
    return err_set(e, origin == CODE_IS_FIRST ? LEAT_EBUSY : LEAT_EUNSUPPORTED,
                   "the job's edition or operators need feature level %d, but level %d is in use: "
                   "upgrade all processes, and run `leat nodes raise`%s",
                   needed, feature_level(),
                   origin == CODE_IS_FIRST ? "" : ", then `leat deploy` or `leat reload` again");
}

// SPDX-License-Identifier: Apache-2.0
//
// The rule of jobs/deploy/file_precedence.h for a replicated job, whose record of the file is
// `submitted`. A file whose own tokens and parameters are as submitted differs only in comments or
// modules. That is a change only if the submitted code is still the deployed one.
#include "runtime/base/failpoint.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/server/failover/failover_internal.h"

static bool differs_without_edit(const struct replicated_shard *shard)
{
    return shard->file_digest != shard->submitted_digest &&
           shard->file_own == shard->submitted_own && !fail_switch("any_change_is_edit");
}

static bool is_older(const struct replicated_shard *shard)
{
    const struct deployed_shard *record = failover_deployed(shard);
    bool has_code = shard->deployed_digest != 0 || record->revision != 0;

    return differs_without_edit(shard) && has_code &&
           (shard->submitted_digest != shard->deployed_digest || record->is_retired);
}

bool submission_file_has_changed(const struct replicated_shard *shard)
{
    return (shard->file_digest != shard->submitted_digest && !is_older(shard)) ||
           fail_switch("submit_unchanged");
}

bool older_file_settle(struct replicated_shard *shard)
{
    struct buf code = BUF_EMPTY;

    if (!shard->pending || !differs_without_edit(shard)) {
        return true;
    }
    if (!submission_poll(shard) ||
        (shard->deployed_digest == 0 && failover_deployed(shard)->revision != 0)) {
        return false;
    }
    (void)submission_copy_file(shard, &code);
    if (is_older(shard) && script_code_digest(buf_bytes(&code), false) == shard->file_digest) {
        if (shard->shard.index == 0 && shard->file_digest != shard->deployed_digest) {
            trace_job(TRACE_INFO, shard->job,
                      "%s is not deployed, because only comments or modules have changed since "
                      "other code replaced it; `leat reload %s` deploys it",
                      shard->deployed->file, shard->job);
        }
        shard->pending = false;
        submission_dismiss(shard, &(struct submission){.code = buf_bytes(&code)});
    }
    buf_deinit(&code);
    return true;
}

bool older_file_predates_command(struct replicated_shard *first)
{
    const struct deployed_shard *record = failover_deployed(first);

    if (first->saved_digest == 0 || first->saved_digest == first->submitted_digest ||
        first->pending) {
        return false;
    }
    // The owner is asked after the file was read, so any higher revision is newer than the file.
    if (first->saved_revision == 0 && submission_poll(first)) {
        first->saved_revision = record->revision;
    }
    return first->saved_revision != 0 && record->revision > first->saved_revision &&
           record->is_remote;
}

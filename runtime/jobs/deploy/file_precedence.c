// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/file_precedence.h"

#include "runtime/base/assert.h"
#include "runtime/base/failpoint.h"

bool file_may_be_overridden(const struct job_roles *record)
{
    return record->overrides != 0 || record->restored != JOB_NOT_RESTORED;
}

static bool replaces_restored(const struct job_roles *record, const struct file_facts *file)
{
    bool keeps_restored = file->keeps_restored || record->file == FILE_OF_REPLICATED_JOB;

    if (record->overrides != 0) {
        return file->own != record->file && file->version >= file->next_version;
    }
    // A version that was rolled back is declined anyway, and `leat switch` needs its file.
    return !keeps_restored || (file->version != 0 && file->version == record->declined) ||
           file->version >= file->next_version || fail_switch("restore_runs_file");
}

bool file_takes_precedence(const struct job_roles *record, const struct file_facts *file)
{
    bool is_deployed = file->digest == file->deployed || file->digest == record->code;

    if (!file_may_be_overridden(record) || (record->overrides == 0 && is_deployed)) {
        return true;
    }
    if (file->digest == record->overrides) {
        return false;
    }
    if (record->restored == JOB_RESTORED) {
        return replaces_restored(record, file);
    }
    bool was_source = record->overrides == file->deployed && record->retired == 0 &&
                      record->overrides == record->code;
    return was_source || file->own != record->file || fail_switch("any_change_is_edit");
}

void file_note_overridden(struct job_roles *record, const struct file_facts *file)
{
    ASSERT(file_may_be_overridden(record));
    record->file = file->own;
    if (record->overrides != 0) {
        record->overrides = file->digest;
    }
    record->restored = record->overrides != 0 ? JOB_NOT_RESTORED : JOB_RESTORED_BESIDE;
}

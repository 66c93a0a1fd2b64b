// SPDX-License-Identifier: Apache-2.0
//
// The table of formats, and the feature level of the process, which the server keeps equal to that
// of its peers.
#include "runtime/base/formats.h"

#include <stdatomic.h>

#define VERSIONED(name, version, level)                                                            \
    const uint8_t format_version_##name = (version), format_level_##name = (level);                \
    enum { VERSION_OF_##name = (version) };                                                        \
    static_assert((level) <= FEATURE_LEVEL, #name " has a level that this release lacks");
#include "runtime/base/formats.def"
#undef VERSIONED

static_assert(VERSION_OF_JOB_DATABASE == 7, "migrate JF_FORMAT_POOLED and _SEARCH as 7");
static_assert(VERSION_OF_SPOOL == 3, "change_spool.c sets user_version in its SQL");
static_assert(VERSION_OF_SUBMITTED_SETTINGS == 1, "change FORMAT_LINE in settings_submission.c");
static_assert(VERSION_OF_FILE_RECORD == 1, "job_path.c stores these lines without a version");
static_assert(VERSION_OF_NEEDS_FILE == 1, "job_roster.c stores only 0 or 1, without a version");
static_assert(VERSION_OF_STORED_DIAGNOSTICS == 1, "stored_diagnostics.c stores no version");
static_assert(VERSION_OF_AMENDED_INPUT == 1, "the rows of the journal have no version");

static atomic_int level_in_use = FEATURE_LEVEL;
static atomic_bool is_held;

int feature_level(void)
{
    return level_in_use;
}

void feature_level_set(int level)
{
    level_in_use = level;
}

void feature_level_hold(void)
{
    is_held = true;
}

bool feature_level_is_held(void)
{
    return is_held;
}

// SPDX-License-Identifier: Apache-2.0
//
// Allowlists of what a job may read and write: the setting `rights` of leat.lua.
//
// All topics, files, databases, subjects and sinks of a job are constants in its plan, so one check
// when the job is loaded covers everything that it can do later.
#ifndef LEAT_PLAN_JOB_PERMISSIONS_H
#define LEAT_PLAN_JOB_PERMISSIONS_H

#include <stddef.h>

#include "runtime/base/err.h"

struct plan;

#define JOB_PERMISSIONS_DEFAULT "*" // the name of the entry for jobs that have none of their own

enum job_access {
    JOB_ACCESS_READ,     // input topics
    JOB_ACCESS_WRITE,    // output and dead-letter topics
    JOB_ACCESS_OUTBOX,   // SQLite files of applications
    JOB_ACCESS_POSTGRES, // addresses of databases, as the job writes them
    JOB_ACCESS_SCHEMAS,  // subjects that the job registers
    JOB_ACCESS_SINKS,    // names in the setting `sinks`
    JOB_ACCESS_KINDS
};

// A list of patterns: a name, a prefix with "*" after it, or "*" for everything.
struct job_patterns {
    const char **at;
    size_t n;
    // Whether leat.lua has the list. A missing list allows nothing, except that a job without
    // `schemas` may register TOPIC-key and TOPIC-value for the topics that it may write.
    bool given;
};

struct job_permission {
    const char *job;
    int line; // the entry's line in leat.lua; 0 if it is not known
    struct job_patterns lists[JOB_ACCESS_KINDS];
};

struct job_permissions {
    const char *file; // the leat.lua
    struct job_permission *entries;
    size_t n;
};

// Fails with LEAT_ELOAD, and the lines in both files, if the job exceeds its entry. A job to which
// no entry applies may do everything.
int job_permissions_check(const struct job_permissions *all, const struct plan *p,
                          struct err *e) LEAT_CHECKED;
// Checks that entry `i` names one of the `n` jobs. Returns LEAT_ELOAD if it is a misspelling of a
// job that has no entry, and otherwise LEAT_ENOTFOUND if there is no such job.
int job_permissions_check_name(const struct job_permissions *all, size_t i, const char *const *jobs,
                               size_t n, struct err *e) LEAT_CHECKED;

#endif

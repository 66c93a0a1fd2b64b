// SPDX-License-Identifier: Apache-2.0
//
// The integrity check of `leat verify` over a data directory: meta.db, every partition, every job
// database. It walks the existing directories, so that topics are checked even when meta.db is
// lost.
#ifndef LEAT_BACKUP_VERIFY_DATADIR_H
#define LEAT_BACKUP_VERIFY_DATADIR_H

#include "runtime/base/progress_reporter.h"
#include "runtime/log/verify_partition.h"

// The kind of file in which a problem was found, which determines the advice that is printed.
enum verify_datadir_subject {
    VERIFY_DATADIR_PARTITION,
    VERIFY_DATADIR_METADATA,
    VERIFY_DATADIR_CHANGED_ROWS, // a single server's meta.db does not match its checksum
    VERIFY_DATADIR_STRAY_TOPIC,  // a topic directory that is not in meta.db
    VERIFY_DATADIR_JOB,
    VERIFY_DATADIR_COPY,       // this process's copy of a replicated job
    VERIFY_DATADIR_UNCOMPARED, // such a copy, for which there are no checksums
    VERIFY_DATADIR_VIEW,       // a materialized view that differs from its select
    VERIFY_DATADIR_SEARCH,     // a search index that differs from its table
    VERIFY_DATADIR_OUTDATED,   // results of another SQLite, which the next start recomputes
    VERIFY_DATADIR_MIRROR,     // a mirror in PostgreSQL that differs from its table
    VERIFY_DATADIR_UNCOMPARED_MIRROR,
    VERIFY_DATADIR_UNCHECKED, // something that could not be checked; the finding says why
};

struct verify_datadir_finding {
    enum verify_datadir_subject subject;
    const char *path;
    const char *topic; // NULL unless the finding is about a topic
    int32_t partition; // -1 unless the finding is about a partition
    const struct verify_finding *finding;
};

struct db;

// The result of checking a job database.
struct job_verdict {
    enum verify_datadir_subject subject; // the kind of damage, if there is any
    int64_t views, undecided_views;
    bool has_mirrors;
};

struct verify_datadir {
    const char *dir;
    bool records; // the `records` option of struct verify
    void (*found)(struct verify_datadir *s, const struct verify_datadir_finding *f);
    // Checks the database of a job's version. Returns LEAT_ECORRUPT for damage.
    int (*check_job)(struct db *db, struct job_verdict *out, struct err *e);
    progress_fn *show_progress; // may be NULL

    int64_t partitions, databases; // how many were checked
    int64_t views, undecided_views;
    bool has_mirrors; // whether a job has a mirror in PostgreSQL
    struct verify_counts sound;
};

// Runs the check. Fails if `dir` is not a supported data directory.
int verify_datadir_run(struct verify_datadir *s, struct err *e) LEAT_CHECKED;

#endif

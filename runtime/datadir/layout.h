// SPDX-License-Identifier: Apache-2.0
//
// The names in the data directory, and printf formats for their paths. The first argument of each
// format is the data directory. runtime/log names the files inside a partition's directory.
#ifndef LEAT_DATADIR_LAYOUT_H
#define LEAT_DATADIR_LAYOUT_H

#define DATADIR_VERSION "VERSION"
#define DATADIR_LOCK "LOCK"
#define DATADIR_ADMIN "admin.json"
#define DATADIR_META "meta.db"
#define DATADIR_JOBS "jobs"
#define DATADIR_TOPICS "topics"
#define DATADIR_PARTITION_ENDS "partition-ends"
#define DATADIR_DAMAGED "damaged"   // in a cluster: the old files of partitions that were damaged
#define DATADIR_REPLACED "replaced" // the directories of jobs that a restore has replaced
#define DATADIR_REPLAY "replay.tmp" // here, since a confined server can write nowhere else

#define PATH_VERSION "%s/" DATADIR_VERSION
#define PATH_LOCK "%s/" DATADIR_LOCK
#define PATH_ADMIN "%s/" DATADIR_ADMIN
#define PATH_META "%s/" DATADIR_META
#define PATH_PARTITION_ENDS "%s/" DATADIR_PARTITION_ENDS
#define PATH_RELEASE "%s/release"
#define PATH_CLOCK "%s/clock"
#define PATH_DIAGNOSTICS "%s/diagnostics"
#define PATH_LEVEL "%s/level"
#define PATH_EDITIONS "%s/editions"
#define PATH_EDITION PATH_EDITIONS "/%s" // takes the job's name
#define PATH_PUBLISHED "%s/published"
#define PATH_JOBS "%s/" DATADIR_JOBS
#define PATH_JOB PATH_JOBS "/%s"                   // takes the job's name
#define PATH_JOB_ROLES PATH_JOB "/versions"        // takes the job's name
#define PATH_JOB_SUBMITTED PATH_JOB "/submitted"   // takes the job's name
#define PATH_JOB_NEEDS_FILE PATH_JOB "/needs-file" // takes the job's name
#define PATH_JOB_SEEN PATH_JOB "/seen"             // takes the job's name
// An empty file in a shard's directory: the shard has had state, which a restored backup lacked.
#define JOB_UNRESTORED "unrestored"
#define PATH_JOB_UNRESTORED PATH_JOB "/" JOB_UNRESTORED // takes the job's name
// The list of erasures that a restore has stored, and an empty file while it holds the job.
#define JOB_ERASURES "erasures"
#define PATH_JOB_ERASURES PATH_JOB "/" JOB_ERASURES // takes the job's name
#define PATH_JOB_ERASING PATH_JOB "/erasing"        // takes the job's name
// Exists while a job is held for a list of erasures. It outlasts the list, to show its loss.
#define DATADIR_UNAPPLIED "unapplied-erasures." // is followed by the job's name
#define PATH_UNAPPLIED_ERASURES "%s/" DATADIR_UNAPPLIED "%s"
// The number of erasures that only the job's files have. It outlasts them, to show their loss.
#define PATH_APPLIED_ERASURES "%s/applied-erasures.%s" // takes the job's name
#define PATH_JOB_FILE PATH_JOB "/%d.%s" // takes the job's name, its version and a file extension
#define PATH_DAMAGED "%s/" DATADIR_DAMAGED
#define PATH_TOPICS "%s/" DATADIR_TOPICS
#define PATH_TOPIC PATH_TOPICS "/%s"    // takes the topic's id
#define PATH_PARTITION PATH_TOPIC "/%d" // takes the topic's id and the partition number

#endif

// SPDX-License-Identifier: Apache-2.0
//
// The names in the data directory, and printf formats for their paths. The first argument of each
// format is the data directory. runtime/log names the files inside a partition's directory.
//
//   VERSION                  the format of the directory
//   LOCK                     held by the server that uses the directory
//   admin.json               while a server runs: its addresses, and its token for commands
//   release                  the release that last started here
//   clock                    the last known time, to notice a start with a clock that is far ahead
//   inode                    with sinks: its own inode number and birth time, to notice a copy
//   level                    with --replicate: the feature level, once it has been raised
//   replay.tmp/              the scratch files of a replay for `leat why --http`
//   diagnostics              the events that the status lists until they are acknowledged
//   editions/JOB             the job's edition, which its databases also store
//   published/JOB            the job's producer identity, and how far it has published
//   meta.db                  topics, ids, settings, quotas, producer ids, users, ACLs, tokens and
//                            redactions (SQLite)
//   node                     a node: its number, the directory's id, the count of its starts
//   raft.db                  a node: Raft's term, vote, log and snapshot (SQLite)
//   submitted-settings       a node: the topics and settings of leat.lua that it last submitted
//   partition-ends           a single server: each partition's durable end, to notice its loss
//   unapplied-erasures.JOB   after a restore: empty, while the job has a list to apply
//   applied-erasures.JOB     after a restore: how many erasures only the job's files know
//   reused-offsets           after a restore: the offsets from which records get new delivery ids
//
// topics/ID has partition.metadata, and a directory for each partition:
//
//   OFFSET.log               record batches, byte for byte as Kafka stores them
//   OFFSET.index and others  derived; rebuilt when missing or damaged
//   OFFSET.snapshot          producers' last batches, open and recently aborted transactions
//   OFFSET.aborted           older aborted transactions; derived
//   OFFSET.truncated         a node: batches that it has discarded; the newest four files stay
//   cleaner-point            the offset up to which the partition is compacted
//   cleaning.*               a compacted segment and its index, before they replace the old ones
//   recovery-point           the offset up to which the segments are durable; on a node, also a
//                            checksummed copy of the epochs
//   leader-epoch-checkpoint  the first offset of each leader epoch
//
// jobs/JOB has these files. A job with shards has them for each shard, in jobs/JOB/SHARDofCOUNT:
//
//   N.db                     version N: tables, state, offsets, outbox, parked records (SQLite)
//   versions                 which version serves queries, runs, is being built or is kept
//   current.db               a link to the version that serves queries; derived from `versions`
//   N.deleted.*.tmp          a deleted version, while another program has a transaction open on it
//   N.flight                 one mapped page that names the running record, in case it crashes
//   postgres.db              the spool of rows from PostgreSQL, with its position (SQLite)
//   backed-up                the offsets of its outboxes that a backup has; a restore leaves it out
//   backed-up.HASH           an outbox has yet to check for rows that a restore or a copy has lost
//   deployed.db              with replication or `leat deploy`: the code of a version that is being
//                            built, or was rolled back (SQLite)
//   erasures, erasing        after a restore: the lists of erasures, and a mark until they apply
//
// A replicated job also has:
//
//   base                     the state log's id, and the offset from which redo starts
//   NAME.db.standby          a standby's copy of a database; it has no WAL, and nothing opens it
//   checksums                the page checksums of a copy that was closed in order
//   NAME.discarded           the files that the last rebuild of a copy has set aside
//   shipment.tmp             a large shipment whose trailer a standby has not read yet
//   purged                   the last purge after which this process has cleaned its files
//   owner                    the last known owner's address, for the messages of commands
//   seen                     the newest revision of the job's deployment that this process has seen
//   needs-file               1 if a node of a cluster runs the job only with its file
//   submitted                the job file that this process last submitted to the owner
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

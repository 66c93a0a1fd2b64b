// SPDX-License-Identifier: Apache-2.0
//
// Reason codes: why a job waits, has stopped or cannot publish. The `why` of a status is a sentence
// for people; programs and the console branch on the code. docs/reference/states.md is generated
// from the comments of the enum.
#ifndef LEAT_ENGINE_JOB_STALL_REASON_H
#define LEAT_ENGINE_JOB_STALL_REASON_H

enum job_reason {
    JOB_REASON_NONE,
    // Reason `error`: An error without a code of its own; see `why`. Treat a code that you do not
    // know like this one.
    JOB_REASON_ERROR,
    // Reason `topic-missing`: The input in `reason_topic` has not been created yet.
    JOB_REASON_TOPIC_MISSING,
    // Reason `input-gap`: Records were removed before the job read them. See `leat inputs resume`.
    JOB_REASON_INPUT_GAP,
    // Reason `parked-limit`: The job has reached its limit of parked records. Retry or skip some.
    JOB_REASON_PARKED_LIMIT,
    // Reason `outbox-full`: Too many records are unpublished, although no topic has rejected any.
    JOB_REASON_OUTBOX_FULL,
    // Reason `output-blocked`: The output in `reason_topic` does not accept records. See `leat
    // outbox`.
    JOB_REASON_OUTPUT_BLOCKED,
    // Reason `output-conflict`: The output in `reason_topic` rejects the job's sequence numbers.
    JOB_REASON_OUTPUT_CONFLICT,
    // Reason `output-mismatch`: The job database disagrees with its outputs. If one has rejected a
    // batch, `reason_topic` names it. `leat outbox accept` continues from the database.
    JOB_REASON_OUTPUT_MISMATCH,
    // Reason `database-older`: The job has published records that its database lacks, or has lost
    // its database. Use `leat restore --finish`.
    JOB_REASON_DATABASE_OLDER,
    // Reason `repeats-left`: After `leat outbox match`, some published records were not produced
    // again.
    JOB_REASON_REPEATS_LEFT,
    // Reason `replication-behind`: The write-ahead log of a replicated job has reached 512 MiB, or
    // the disk was full, and the state log has not yet accepted all commits.
    JOB_REASON_UNREPLICATED,
    // Reason `sink-full`: A sink has 1,000,000 deliveries or 1 GiB queued. The job continues when
    // the sink accepts some.
    JOB_REASON_SINK_FULL,

    // The remaining reasons are set by the job's host, not by the engine.

    // Reason `loading`: A new job file is being loaded.
    JOB_REASON_LOADING,
    // Reason `subject-missing`: The job file names a subject that the registry does not have yet.
    JOB_REASON_SUBJECT_MISSING,
    // Reason `queries-only`: The version only serves queries until the next one takes over.
    JOB_REASON_QUERIES_ONLY,
    // Reason `standby`: Another node is the leader.
    JOB_REASON_STANDBY,
};

// Returns the code as JSON responses spell it, or NULL for JOB_REASON_NONE.
const char *job_reason_name(enum job_reason reason);
enum job_reason job_reason_of_tag(int tag);
// Returns whether `leat outbox accept` resolves the reason.
bool job_reason_needs_accept(enum job_reason reason);

#endif

// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/job_stall_reason.h"

#include <stdio.h>

#include "runtime/base/err_tag.h"
#include "runtime/engine/job_parts.h"

enum { HOLD_TELL_MS = 2000 }; // a busy producer always has a younger transaction open

const char *job_reason_name(enum job_reason reason)
{
    static const char *const names[] = {
        [JOB_REASON_ERROR] = "error",
        [JOB_REASON_TOPIC_MISSING] = "topic-missing",
        [JOB_REASON_INPUT_GAP] = "input-gap",
        [JOB_REASON_PARKED_LIMIT] = "parked-limit",
        [JOB_REASON_OUTBOX_FULL] = "outbox-full",
        [JOB_REASON_OUTPUT_BLOCKED] = "output-blocked",
        [JOB_REASON_OUTPUT_CONFLICT] = "output-conflict",
        [JOB_REASON_OUTPUT_MISMATCH] = "output-mismatch",
        [JOB_REASON_DATABASE_OLDER] = "database-older",
        [JOB_REASON_REPEATS_LEFT] = "repeats-left",
        [JOB_REASON_UNREPLICATED] = "replication-behind",
        [JOB_REASON_SINK_FULL] = "sink-full",
        [JOB_REASON_LOADING] = "loading",
        [JOB_REASON_SUBJECT_MISSING] = "subject-missing",
        [JOB_REASON_QUERIES_ONLY] = "queries-only",
        [JOB_REASON_STANDBY] = "standby",
    };

    ASSERT((size_t)reason < ARRAY_LEN(names));
    return names[reason];
}

enum job_reason job_reason_of_tag(int tag)
{
    switch (tag) {
    case ERR_TAG_TOPIC_MISSING:
        return JOB_REASON_TOPIC_MISSING;
    case ERR_TAG_PARKED_LIMIT:
        return JOB_REASON_PARKED_LIMIT;
    case ERR_TAG_OUTBOX_FULL:
        return JOB_REASON_OUTBOX_FULL;
    case ERR_TAG_OUTPUT_CONFLICT:
        return JOB_REASON_OUTPUT_CONFLICT;
    case ERR_TAG_OUTPUT_MISMATCH:
        return JOB_REASON_OUTPUT_MISMATCH;
    case ERR_TAG_DATABASE_OLDER:
        return JOB_REASON_DATABASE_OLDER;
    case ERR_TAG_UNREPLICATED:
        return JOB_REASON_UNREPLICATED;
    case ERR_TAG_SINK_FULL:
        return JOB_REASON_SINK_FULL;
    default:
        return JOB_REASON_ERROR;
    }
}

bool job_reason_needs_accept(enum job_reason reason)
{
    return reason == JOB_REASON_OUTPUT_MISMATCH || reason == JOB_REASON_DATABASE_OLDER ||
           reason == JOB_REASON_REPEATS_LEFT;
}

void job_hold_describe(const struct inputs *in, struct job_hold *out)
{
    const struct input_part *oldest = NULL;

    for (int i = 0; i < in->n_parts; i++) {
        const struct input_part *p = &in->parts[i];
        if (p->hold.offsets > 0 && p->hold.producer_id != -1 &&
            (oldest == NULL || p->hold.age_ms > oldest->hold.age_ms))
            oldest = p;
    }
    out->offsets = inputs_held(in);
    if (oldest == NULL)
        return;
    const char *topic = in->sources[oldest->source].plan->topic;
    out->oldest = oldest->hold;
    out->partition = oldest->partition;
    snprintf(out->topic, sizeof out->topic, "%s", topic);
    if (out->oldest.age_ms < HOLD_TELL_MS)
        return;
    if (out->oldest.producer_id == SOURCE_PRODUCER_UNKNOWN)
        snprintf(out->why, sizeof out->why,
                 "input %.255s/%d has waited at offset %lld for %lld s for an open transaction "
                 "(see `leat transactions list`)",
                 topic, out->partition, (long long)out->oldest.first_offset,
                 (long long)(out->oldest.age_ms / 1000));
    else
        snprintf(
            out->why, sizeof out->why,
            "input %.255s/%d waits at offset %lld for a transaction that producer %lld has had "
            "open for %lld s (see `leat transactions list`)",
            topic, out->partition, (long long)out->oldest.first_offset,
            (long long)out->oldest.producer_id, (long long)(out->oldest.age_ms / 1000));
}

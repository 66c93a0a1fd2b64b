// SPDX-License-Identifier: Apache-2.0
//
// Shadow mode: a new version of a job follows the primary version, without publishing its outputs.
//
// What a job has published depends on its offsets, and on how far the wall clock has advanced its
// event time. So the shadow takes both from the primary, and has no clock of its own:
//
//   offsets      it reads no record that the primary has not committed
//   watermarks   none passes the primary's. A partition at the primary's offset is idle if the
//                primary's is; a source with all partitions there takes the primary's watermarks.
//                So does an unchanged operator that the primary has let pass an idle source
//   ticks        they follow the clock of the primary's last step
//   parked       a record that the primary has parked is kept parked at the same entry, so both
//                postpone the same timers and windows (deploy/kept_records.h). It runs in place
//                instead if it comes from a source and locks nothing, or if it leads to no output
//   actions      skips and edits are inherited. A record that is already parked gets the primary's
//                skip, edit or retry at the offsets that the primary had then
//
// When nothing is left to do the shadow is caught up: it has closed the same windows, fired the
// same timers and seen the same ticks as the primary. If the primary is quiesced, either can
// continue.
//
// Watermarks are adopted only if both versions see the same newest event time; otherwise they are
// not comparable. A shadow without outputs has nothing to duplicate or lose: it computes watermarks
// with its own settings, at the primary's clock. An input that the primary lacks is read up to its
// end as of the last poll of the primary.
#ifndef LEAT_ENGINE_DEPLOY_SHADOW_JOB_VERSION_H
#define LEAT_ENGINE_DEPLOY_SHADOW_JOB_VERSION_H

#include "runtime/engine/modes/job_mode_hooks.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/output/outputs.h"

struct key_listener;
struct pending_log;

enum { SHADOW_POLL_MS = 50 }; // the interval at which a shadow polls the primary

// The callbacks that the host of a shadow version provides. All run on the job's thread.
struct shadow_hooks {
    struct primary primary;
    // Refreshes the field `primary`, between steps. After LEAT_EAGAIN no step is run.
    int (*poll)(struct shadow_hooks *f, struct err *e);
    // Receives the outputs of a step instead of the outbox, inside the step's transaction.
    int (*take_outputs)(struct shadow_hooks *f, const struct outputs *o, struct err *e);
    // Receives each delivery of a step instead of its queue, as delivery_to_row encodes it.
    int (*take_delivery)(struct shadow_hooks *f, const struct outbox_row *r, struct err *e);
    // Reports that a step has been committed or aborted.
    void (*ended)(struct shadow_hooks *f, bool committed);
    // Reports that the shadow has caught up. The hook is called again if it returns 1 or
    // LEAT_EAGAIN.
    int (*caught_up)(struct shadow_hooks *f, struct err *e);
    // Tests whether a record of that source should only advance the watermark, and not run. May be
    // NULL.
    bool (*omits)(struct shadow_hooks *f, int node, int32_t partition, int64_t offset);
    // By node: whether records are kept parked there, and whether their values may differ from the
    // primary's. Both are NULL if no record is kept.
    const bool *keeps_at, *may_differ;
    // By node: the id of its predecessor in the primary, or NULL; and whether both versions publish
    // events from it that only time tells apart, such as closed windows. Both may be NULL.
    const char *const *old_ids;
    const bool *publishes_by_time;
    // Set by the host after it has stored inherited actions.
    bool has_new_actions;
    // By node: whether its pending items are logged (pending_items.h). May be NULL.
    const bool *watched;
    // Learns which keys the records use, from the next step on. May be NULL.
    struct key_listener *keys;
    // Receives the number of offsets that the inputs have beyond the primary's. May be NULL.
    _Atomic int64_t *primary_lag;
    // The log of the step whose outputs are being taken. Set by shadow_job_version.c.
    struct pending_log *log;
    // Whether the shadow has reached the primary's offsets; polling then pauses. Set by
    // shadow_job_version.c.
    bool arriving;
    bool has_warned_of_retry;
    int64_t reviewed_commit; // the primary's commit at the last review of parked records
};

// Returns the job_config.mode of a job that is opened as a shadow. `hooks` must outlive the job.
struct job_mode shadow_mode(struct shadow_hooks *hooks);

// Returns the offset up to which a shadow may read the partition. INT64_MAX: the primary does not
// read the topic.
int64_t shadow_limit(const struct primary *l, const char *name, const struct source_topic *topic,
                     int32_t partition);

// Reads the parked records again, after the host has changed them between two steps.
int shadow_reload_parked(struct job *j, struct err *e) LEAT_CHECKED;

#endif

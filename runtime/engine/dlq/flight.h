// SPDX-License-Identifier: Apache-2.0
//
// What a job is doing at this moment, in memory that outlives its process: the app maps a small
// file, the engine writes into it which record runs, with plain stores. When the process is killed,
// by itself or by others, the page still says what ran; nothing is written to disk for it. (A power
// cut may lose it, and is no record's fault.)
#ifndef LEAT_ENGINE_DLQ_FLIGHT_H
#define LEAT_ENGINE_DLQ_FLIGHT_H

#include "runtime/base/uuid.h"

enum flight_phase {
    FLIGHT_IDLE,   // outside of a step: nobody is to blame
    FLIGHT_STEP,   // the machine's own part of a step: flush, commit, watermarks
    FLIGHT_RECORD, // a record of a source
    FLIGHT_BORN,   // one that was born inside: a closed window, a timer, a tick
    FLIGHT_RETRY,  // a parked record, tried again
};

// Names what ran. Equal for the same thing in another run of the job.
struct flight_id {
    uint64_t entry; // hash of where it entered
    // A record's offset, a parked row's id, or a hash of a born record's key and time.
    int64_t offset;
    int32_t partition;
};

// The last of the workers stands for all stripes (stripes/stripes.h), and ends with their batches.
enum { FLIGHT_STRIPES = 32, FLIGHT_WORKERS_MAX };

// What a worker of the pool does for the job (decode_ahead.h).
struct flight_worker {
    uint32_t is_busy;
    struct flight_id end; // its partition, and the offset at which its prefetch ends
};

struct flight {
    struct uuid lineage; // the job file's incarnation; the page of another file is ignored
    uint32_t phase;
    uint32_t alone; // the record runs as a suspect, and a crash has been counted in advance
    struct flight_id id;
    // Older releases know only the first one, which must stay where it is.
    struct flight_worker workers[FLIGHT_WORKERS_MAX];
};

// Says on the page what runs next. The stores reach memory before the code that they announce.
static inline void flight_set(struct flight *f, enum flight_phase phase, struct flight_id id)
{
    f->id = id;
    f->alone = 0;
    __atomic_store_n(&f->phase, phase, __ATOMIC_RELEASE);
}

static inline void flight_phase(struct flight *f, enum flight_phase phase)
{
    __atomic_store_n(&f->phase, phase, __ATOMIC_RELEASE);
}

static inline bool flight_same(struct flight_id a, struct flight_id b)
{
    return a.entry == b.entry && a.offset == b.offset && a.partition == b.partition;
}

#endif

// SPDX-License-Identifier: Apache-2.0
//
// The state machine of a PostgreSQL sink's thread: a step function without I/O. The thread carries
// out each action, and passes its result in as the next event.
//
//   state     event                               action         next state
//   DOWN      WOKEN, the backoff has passed       OPEN           DOWN
//   DOWN      SUCCEEDED                           READ           READING
//   IDLE      WOKEN, the session is old           CLOSE          DOWN
//   IDLE      WOKEN, after a commit or at `due`   READ           READING
//   IDLE      WOKEN, a slice is due               READ           READING
//   IDLE      WOKEN, unused for a while           PROBE          PROBING
//   PROBING   SUCCEEDED                           SLEEP          IDLE
//   READING   NOTHING                             SLEEP          IDLE
//   READING   SUCCEEDED                           WRITE, bulk    WRITING
//   WRITING   DATA_ERROR, not in the last mode    WRITE, next    WRITING
//   WRITING   SUCCEEDED                           SLEEP          IDLE
//   READING   NOTHING, with a slice               COMPARE        COMPARING
//   WRITING   SUCCEEDED, with a slice             COMPARE        COMPARING
//   COMPARING SUCCEEDED                           SLEEP          IDLE
//   any       FAILED, or another DATA_ERROR       CLOSE          DOWN
//
// Every failure closes the connection, and so leads to a new claim, which alone decides what
// PostgreSQL has. A paused sink neither opens, reads nor probes.
//
// A slice is a step of mirror_comparison.h. It is due once a comparison is, and the rest after the
// last slice has passed. Any READ from IDLE then takes it along, so constant writes cannot starve
// it. It comes from the batch's snapshot, which PostgreSQL must equal after the write.
#ifndef LEAT_CONNECT_POSTGRES_SINK_SINK_MACHINE_H
#define LEAT_CONNECT_POSTGRES_SINK_SINK_MACHINE_H

#include <stdint.h>

enum {
    PG_BACKOFF_FIRST_MS = 50,
    PG_BACKOFF_MAX_MS = LEAT_TESTING ? 200 : 5000,
    PG_PROBE_MS = 5000, // how soon an idle sink notices that PostgreSQL has lost commits
    // A write that keeps failing leaves dead rows each time, so it gets a tenth of the time.
    PG_REST_PER_WRITE_MS = 9,
    PG_REST_MAX_MS = 300 * 1000,
    // Autovacuum cannot freeze temporary tables, so those of a session that never ends would drive
    // the database into transaction id wraparound.
    PG_SESSION_MS = 3600 * 1000,
    PG_REST_PER_SLICE_MS = 19, // a twentieth of the time; a half if somebody waits for the result
};

enum pg_write_mode {
    PG_WRITE_BULK,       // by the fastest means; a rejected row fails the transaction
    PG_WRITE_SAVEPOINTS, // with savepoints that find the rejected rows
    PG_WRITE_IMMEDIATE,  // with savepoints, and deferred constraints checked after each row
};

enum pg_sink_state { PG_DOWN, PG_IDLE, PG_PROBING, PG_READING, PG_WRITING, PG_COMPARING };
enum pg_sink_event { PG_WOKEN, PG_SUCCEEDED, PG_NOTHING, PG_DATA_ERROR, PG_FAILED };
enum pg_sink_action { PG_SLEEP, PG_OPEN, PG_READ, PG_WRITE, PG_PROBE, PG_COMPARE, PG_CLOSE };

// All zero is the initial state. Times are monotonic milliseconds.
struct pg_sink_machine {
    enum pg_sink_state state;
    enum pg_write_mode mode; // the mode of PG_WRITE
    int64_t wake_at;         // the end of PG_SLEEP, unless the job wakes the thread
    int64_t backoff_ms;      // the last wait after a failure; 0: the sink is healthy
    int64_t retry_at, probe_at, renew_at;
    int64_t write_began;
    bool has_slice;     // whether PG_READ also reads a slice
    int64_t rest_until; // the earliest time of the next slice
};

struct pg_sink_input {
    enum pg_sink_event event;
    int64_t now;
    bool paused;
    bool committed;     // the job has committed since the last read began
    int64_t due;        // when a changed view may be copied; INT64_MAX: none has changed
    int64_t compare_at; // when a mirror is to be compared; 0: never
    int64_t slice_ms;   // the duration of the last slice
    bool is_awaited;    // whether a command waits for the comparison
};

enum pg_sink_action pg_sink_step(struct pg_sink_machine *m, const struct pg_sink_input *in);

#endif

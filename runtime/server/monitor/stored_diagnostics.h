// SPDX-License-Identifier: Apache-2.0
//
// The file `diagnostics` of the data directory, which keeps the events of active_diagnostics.h
// across restarts until they are acknowledged. It has a line for each:
//
//     CODE TIME_MS LINE JOB        JOB is empty for the server, and LINE may be 0
//
// Messages are left out, since they may quote records that a purge must be able to erase. Lines
// that cannot be read are dropped. The file exists only while there is an event.
#ifndef LEAT_SERVER_MONITOR_STORED_DIAGNOSTICS_H
#define LEAT_SERVER_MONITOR_STORED_DIAGNOSTICS_H

#include <stdint.h>

struct stored_diagnostics {
    const char *data_dir; // NULL until it is loaded
    int64_t version;      // the active_diagnostics_events_version that the file has
};

void stored_diagnostics_load(struct stored_diagnostics *s, const char *data_dir);
// Writes the file if the events have changed. After a failure, the next call tries again.
void stored_diagnostics_save(struct stored_diagnostics *s);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// The server's log (never called so here: that word is taken). One line per event on stderr:
//   2026-01-01T12:00:00.000Z info  broker: topic telemetry/0: torn tail cut, 512 bytes
// Text from outside (client ids, topic names) is escaped. Safe from any thread. An info line is a
// change of state, and only diagnostic.h writes warnings.
#ifndef LEAT_BASE_TRACE_H
#define LEAT_BASE_TRACE_H

#include <stdbool.h>
#include <stdint.h>

#include "runtime/base/assert.h"

enum trace_level { TRACE_ERROR, TRACE_WARN, TRACE_INFO, TRACE_DEBUG };

// Lines above this level are dropped; the default is TRACE_WARN.
void trace_level_set(enum trace_level level);
// Drops all lines of the calling thread, or stops doing so.
void trace_mute(bool is_muted);
bool trace_is_muted(void);

enum trace_form {
    TRACE_TEXT,
    TRACE_JSON,       // objects with time, level, area, message and what is known of the subject
    TRACE_JSON_WHERE, // objects with time, level, where and text
};

// Sets the form of lines. If stderr is systemd's journal, they begin with their priority from now
// on.
void trace_form_set(enum trace_form form);

// A sink takes the lines instead of stderr, and is called from any thread. Code that draws on the
// terminal installs one, because it would draw over a line that was printed meanwhile.
struct trace_sink {
    void (*line)(struct trace_sink *s, const char *text);
};

void trace_to(struct trace_sink *s); // NULL: to stderr again
void trace(enum trace_level level, const char *where, const char *fmt, ...) LEAT_PRINTF(3, 4);

// What a line is about. Only TRACE_JSON shows all of it, so the message names a partition too.
struct trace_subject {
    const char *area; // NULL: the line is the job's own
    const char *job;
    const char *topic; // NULL: there is no partition either
    int32_t partition;
    const int64_t *offset; // may be NULL
    const char *code;      // that of a diagnostic, or NULL
};

void trace_about(enum trace_level level, struct trace_subject about, const char *fmt, ...)
    LEAT_PRINTF(3, 4);

#define trace_job(level, name, ...)                                                                \
    trace_about(level, (struct trace_subject){.job = (name)}, __VA_ARGS__)

static inline struct trace_subject trace_partition(const char *area, const char *topic,
                                                   int32_t partition)
{
    return (struct trace_subject){.area = area, .topic = topic, .partition = partition};
}

#endif

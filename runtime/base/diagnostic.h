// SPDX-License-Identifier: Apache-2.0
//
// Diagnostics with stable codes, as a compiler has them. diagnostics.def is the catalogue, and
// diagnostic_report is the only way to warn. The text stays at the call:
//
//   warn_job(CODE("outputs-stale"), job, "key %s of topic %s keeps its old value", key, topic);
//
// A diagnostic concerns this job or server, tells of something that has happened or that the plan
// can really cause, and has an action. What leat merely cannot detect belongs in the manual.
//
//   the place has   the diagnostic goes to
//   a list          that list, for `leat check`, a switch or a command to print
//   no list         the log, and for CONDITION and EVENT also the status (active_diagnostics.h)
#ifndef LEAT_BASE_DIAGNOSTIC_H
#define LEAT_BASE_DIAGNOSTIC_H

#include <stdarg.h>

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"
#include "runtime/base/trace.h"

enum diagnostic_severity { SEVERITY_ERROR, SEVERITY_RESULT, SEVERITY_WARNING };

enum diagnostic_report {
    REPORT_CHECK,     // only by `leat check`
    REPORT_EACH,      // each time that it happens
    REPORT_CONDITION, // once, and in the status until its cause ends or the job is loaded again
    REPORT_EVENT,     // each time, and in the status until it is acknowledged, across restarts
    REPORT_OBJECTION, // by a switch or restore that waits for a decision
    REPORT_PROBLEM,   // by the health checks, for as long as they find it
};

// A row of the catalogue.
struct diagnostic_kind {
    const char *code;
    enum diagnostic_severity severity;
    int law;
    enum diagnostic_report report;
    int strict_edition;
};

// Returns the i-th row, or NULL after the last.
const struct diagnostic_kind *diagnostic_kind_at(size_t i);
// Returns NULL for an unknown code.
const struct diagnostic_kind *diagnostic_kind_find(struct bytes code);
const struct diagnostic_kind *diagnostic_kind_named(const char *code);
// The row with this code, which must be a string literal so that `tidy` can check it.
#define CODE(code) diagnostic_kind_named("" code)
// Returns "error", "result" or "warning".
const char *diagnostic_severity_name(const struct diagnostic_kind *kind);

struct diagnostic {
    const struct diagnostic_kind *kind;
    const char *file; // the job file, or NULL
    int line;         // 0: it concerns no single line
    const char *message;
    // Whether leat 0.2.0 lacked this case of a warning that it had. It then fails --strict only
    // with RULE_STRICT_WARNINGS.
    bool is_extension;
    int strict_from; // for a case that 0.3.0 lacked, the first edition in which it fails; or 0
};

// A zeroed struct is an empty list.
struct diagnostics {
    struct arena arena;
    struct diagnostic *items;
    size_t n, cap;
};

struct diagnostic_place {
    struct diagnostics *list;
    struct trace_subject about;
    const char *file;
    int line;
};

// Reports a diagnostic. Returns its entry in the list, which is valid until the next one is added,
// or NULL if there is no list. Without a list, it is safe from any thread.
struct diagnostic *diagnostic_report(const struct diagnostic_kind *kind, struct diagnostic_place at,
                                     const char *fmt, ...) LEAT_PRINTF(3, 4);
struct diagnostic *diagnostic_vreport(const struct diagnostic_kind *kind,
                                      struct diagnostic_place at, const char *fmt, va_list ap)
    LEAT_PRINTF(3, 0);

#define warn_about(kind, subject, ...)                                                             \
    (void)diagnostic_report(kind, (struct diagnostic_place){.about = (subject)}, __VA_ARGS__)
#define warn_job(kind, name, ...)                                                                  \
    warn_about(kind, ((struct trace_subject){.job = (name)}), __VA_ARGS__)
#define warn_server(kind, where, ...)                                                              \
    warn_about(kind, ((struct trace_subject){.area = (where)}), __VA_ARGS__)
// Adds to a list. `path` may be NULL, and `number` 0.
#define warn_at(kind, to, path, number, ...)                                                       \
    diagnostic_report(kind,                                                                        \
                      (struct diagnostic_place){.list = (to), .file = (path), .line = (number)},   \
                      __VA_ARGS__)

#define warn_in(kind, to, ...) (void)warn_at(kind, to, NULL, 0, __VA_ARGS__)

// Appends a copy of `d`.
struct diagnostic *diagnostics_add(struct diagnostics *list, const struct diagnostic *d);
void diagnostics_clear(struct diagnostics *list);
void diagnostics_deinit(struct diagnostics *list);
// Appends the texts of all entries, joined by "; ".
void diagnostics_join(const struct diagnostics *list, struct buf *out);

// Appends "FILE:LINE: MESSAGE (law N)", without the parts that it lacks.
void diagnostic_write_text(const struct diagnostic *d, struct buf *out);
// Appends that text and " [CODE]".
void diagnostic_write(const struct diagnostic *d, struct buf *out);

// Appends "warning: ", that text with its code, and a newline.
void diagnostic_write_warning(const struct diagnostic *d, struct buf *out);
// Reports a diagnostic by appending such a line.
void warning_append(struct buf *out, const struct diagnostic_kind *kind, const char *fmt, ...)
    LEAT_PRINTF(3, 4);

// Tests whether this line of a job file has the comment `-- leat: allow` with the kind's code or
// law. A line after the file's end has none.
bool diagnostic_is_allowed(const struct diagnostic_kind *kind, struct bytes source, int line);

// Tells the test runner that a test has provoked this kind (tests/diagnostics.txt).
void diagnostic_count(const struct diagnostic_kind *kind);

// --- conditions ---

// A finding that its owner keeps while it holds, and lists whenever the job asks. A zeroed struct
// is none.
struct condition {
    const struct diagnostic_kind *kind;
    int line;
    char message[512];
};

void condition_set(struct condition *c, const struct diagnostic_kind *kind, int line,
                   const char *fmt, ...) LEAT_PRINTF(4, 5);
// Adds the condition to the list, if it is set.
void condition_list(const struct condition *c, struct diagnostics *out);

#endif

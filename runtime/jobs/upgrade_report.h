// SPDX-License-Identifier: Apache-2.0
//
// Lists what the first start of this release changes: formats, and results that are corrected.
// `leat plan` prints the report beforehand, and the server logs it. Nothing is written.
#ifndef LEAT_JOBS_UPGRADE_REPORT_H
#define LEAT_JOBS_UPGRADE_REPORT_H

#include "runtime/plan/plan.h"

enum { UPGRADE_NOTES_MAX = 24 };

struct upgrade_report {
    struct upgrade_note {
        const char *kind; // "format", "edition", "repair" or "result"
        const char *text;
    } notes[UPGRADE_NOTES_MAX];
    int n;
};

// These two add to the report. A file that cannot be read adds nothing.
void upgrade_report_directory(struct upgrade_report *r, const char *data_dir, struct arena *a);
void upgrade_report_job(struct upgrade_report *r, const char *data_dir, const struct plan *p,
                        int version, struct arena *a);
// Writes the field "upgrade".
void upgrade_report_json(const struct upgrade_report *r, struct buf *out);
// Logs the report of a job that is about to start. With it come the notes about its edition.
void upgrade_report_log_job(const char *data_dir, const struct plan *p);

#endif

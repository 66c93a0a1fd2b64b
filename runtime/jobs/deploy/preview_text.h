// SPDX-License-Identifier: Apache-2.0
//
// Formats a preview as the text of `leat plan`, in the command or in a server. Control characters
// from the job file are not escaped.
#ifndef LEAT_JOBS_DEPLOY_PREVIEW_TEXT_H
#define LEAT_JOBS_DEPLOY_PREVIEW_TEXT_H

#include "runtime/jobs/deploy/deploy_preview.h"

// Appends the differences and their consequences, without the checks of an external cluster.
void preview_text(const struct preview *o, struct buf *out);
// Appends the notes and warnings about the job's edition, which belong on standard error.
void preview_notes(const struct preview *o, struct buf *out);

#endif

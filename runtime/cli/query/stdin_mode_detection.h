// SPDX-License-Identifier: Apache-2.0
//
// Detects whether standard input contains statements for the query shell.
//
// Scripts call `leat query JOB` to list its tables, and may need their input for something else:
// `while read job; do leat query $job; done`. So the input is peeked at, not consumed.
//
// Something that looks like a statement must arrive within three seconds.
#ifndef LEAT_CLI_QUERY_STDIN_MODE_DETECTION_H
#define LEAT_CLI_QUERY_STDIN_MODE_DETECTION_H

#include "runtime/plan/plan.h"

enum stdin_mode {
    STDIN_EMPTY,      // the input has ended, or is a terminal
    STDIN_STATEMENTS, // the input starts like SQL, a shell command or a query's name
    STDIN_OTHER,      // the input is something else, or nothing arrives for three seconds
};

enum stdin_mode stdin_mode_detect(const struct plan *plan);

#endif

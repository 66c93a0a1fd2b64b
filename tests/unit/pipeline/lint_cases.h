// SPDX-License-Identifier: Apache-2.0
//
// What the tests of the warnings of `leat check` share.
#ifndef LEAT_TESTS_PIPELINE_LINT_CASES_H
#define LEAT_TESTS_PIPELINE_LINT_CASES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "operators/operators.h"
#include "projections/jobfile.h"
#include "scripts/script.h"
#include "operators/operator_registry.h"

#define JOB "job 'x' {}\n"
#define T "local t = table 't' [[id text primary key, n integer, at time, s text]] "

struct lint {
    const char *text, *want; // warnings without the file, a line each
};

static inline void warnings_of(const char *text, struct buf *out)
{
    struct script_options o = {.language = &job_language, .file = "j", .text = bytes_str(text)};
    struct err e = {0};
    struct plan *p;

    if (script_load(&p, &o, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    if (jobfile_check(p, &p->warnings, &e) != 0)
        fail_msg("%s\n%s", e.text, text);
    for (size_t i = 0; i < p->warnings.n; i++) {
        diagnostic_write_text(&p->warnings.items[i], out);
        buf_append_byte(out, '\n');
    }
    plan_free(p);
}

#endif

// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/editions/recompute_advice.h"

#include <stdio.h>
#include <string.h>

#include "runtime/plan/plan.h"

// The longest path that leaves room for the rest of a message.
enum { PATH_SHOWN_MAX = 150 };

struct recompute_advice recompute_advice_of(const struct plan *p)
{
    struct recompute_advice out = {"raise the job's version"};
    bool is_shown = strlen(p->file) <= PATH_SHOWN_MAX && strchr(p->file, '\'') == NULL;
    const char *file = is_shown ? p->file : "FILE";
    const char *quote = strpbrk(file, " \t\"\\$`&|;<>()*?[]{}#~!") != NULL ? "'" : "";

    if (p->is_automatic) {
        (void)snprintf(out.text, sizeof out.text, "run `leat deploy %s%s%s --recompute`", quote,
                       file, quote);
    }
    return out;
}

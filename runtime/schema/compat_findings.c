// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/compat_findings.h"

#include "runtime/base/buf.h"

void findings_add(struct findings *f, enum finding_verdict verdict, const char *rule,
                  const char *place, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    va_list ap;

    if (++f->n[verdict] > FINDINGS_MAX)
        return;
    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);

    struct finding *x = arena_alloc(f->arena, sizeof *x);
    *x = (struct finding){.verdict = verdict,
                          .rule = rule,
                          .place = arena_strdup(f->arena, place),
                          .text = arena_strdup(f->arena, buf_cstr(&text))};
    *(f->last != NULL ? &f->last->next : &f->first) = x;
    f->last = x;
    buf_deinit(&text);
}

void findings_add_at_pointer(struct findings *f, const char *rule, const char *pointer,
                             const char *field, const char *reason)
{
    const struct finding *before = f->last;

    if (*field == 0) {
        findings_add(f, FINDING_REFUSED, rule, pointer, "%s", reason);
        return;
    }
    findings_add(f, FINDING_REFUSED, rule, pointer, "field %s: %s", field, reason);
    if (f->last != before) {
        f->last->field = arena_strdup(f->arena, field);
        f->last->reason = arena_strdup(f->arena, reason);
    }
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_errors.h"

#include "runtime/base/limits.h"
#include "runtime/base/err_tag.h"
#include "runtime/plan/effects/effects.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

int plan_reject(const struct plan *p, int line, struct err *e, const char *fmt, ...)
{
    char text[ERR_TEXT_MAX];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    return err_wrap_line(e, err_set(e, LEAT_ELOAD, "%s", text), p->file, line);
}

int plan_error(const struct plan *p, const struct plan_node *n, int line, struct err *e)
{
    if (e != NULL)
        e->code = LEAT_ELOAD; // err_wrap keeps the cause only if the codes are equal
    return err_wrap_line(e, err_wrap(e, LEAT_ELOAD, "in %s", plan_node_word(n)), p->file,
                         line > 0 ? line : n->line);
}

struct diagnostic *plan_warn_timing(struct plan *p, const struct diagnostic_kind *kind,
                                    const struct plan_node *n, const char *fmt, ...)
{
    struct diagnostic_place at = {.list = &p->warnings, .file = p->file, .line = n->line};
    va_list ap;

    ASSERT(kind->law == 2);
    n->effects->depends_on_timing = true;
    va_start(ap, fmt);
    struct diagnostic *warning = diagnostic_vreport(kind, at, fmt, ap);
    va_end(ap);
    return warning;
}

int plan_check_topic(const struct plan *p, const struct plan_node *n, const char *topic,
                     struct err *e)
{
    size_t length = 0;

    while (isalnum((unsigned char)topic[length]) ||
           (topic[length] != 0 && strchr("._-", topic[length]) != NULL))
        length++;
    if (topic[length] != 0)
        return plan_reject(
            p, n->line, e,
            "in %s: invalid topic name \"%s\": use only letters, digits, '.', '_' and '-'",
            plan_node_word(n), topic);
    if (length > TOPIC_NAME_MAX)
        return plan_reject(p, n->line, e, "in %s: a topic name can have at most %d characters",
                           plan_node_word(n), TOPIC_NAME_MAX);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_errors.h"

#include "runtime/base/limits.h"
#include "runtime/base/err_tag.h"
#include "runtime/plan/effects/effects.h"

#include <ctype.h>
#include <stdlib.h>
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

struct plan_warning *plan_warn(struct plan *p, int line, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    struct plan_warning *grown =
        arena_alloc(&p->arena, ((size_t)p->n_warnings + 1) * sizeof *grown);
    va_list ap;

    va_start(ap, fmt);
    buf_printf(&text, "%s:%d: ", p->file, line);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    if (p->n_warnings > 0)
        memcpy(grown, p->warnings, (size_t)p->n_warnings * sizeof *grown);
    grown[p->n_warnings] = (struct plan_warning){.text = arena_move_str(&p->arena, &text)};
    p->warnings = grown;
    return &grown[p->n_warnings++];
}

struct plan_warning *plan_warn_timing(struct plan *p, const struct plan_node *n, const char *fmt,
                                      ...)
{
    struct buf text = BUF_EMPTY;
    va_list ap;

    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    struct plan_warning *warning = plan_warn(p, n->line, "%s (law 2)", buf_cstr(&text));
    buf_deinit(&text);
    n->effects->depends_on_timing = true;
    return warning;
}

bool plan_warning_names_law(const char *warning)
{
    const char *tag = strrchr(warning, '(');

    return tag != NULL && strncmp(tag, "(law ", 5) == 0;
}

static struct bytes source_line(struct bytes source, long number)
{
    const uint8_t *end = memchr(source.p, '\n', source.n);

    for (; number > 1 && end != NULL; number--) {
        source = bytes_of(end + 1, source.n - (size_t)(end + 1 - source.p));
        end = memchr(source.p, '\n', source.n);
    }
    return bytes_of(source.p, end != NULL ? (size_t)(end - source.p) : source.n);
}

bool plan_warning_is_allowed(const struct plan *p, struct bytes source, const char *warning)
{
    static const char comment[] = "-- leat: allow ";
    const char *tag = strrchr(warning, '(') + 1;
    struct bytes line = source_line(source, strtol(warning + strlen(p->file) + 1, NULL, 10));
    const uint8_t *at = memmem(line.p, line.n, comment, strlen(comment));

    return at != NULL && memmem(at, line.n - (size_t)(at - line.p), tag, strcspn(tag, ")")) != NULL;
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

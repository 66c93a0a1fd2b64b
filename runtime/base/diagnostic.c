// SPDX-License-Identifier: Apache-2.0
#include "runtime/base/diagnostic.h"

#include <ctype.h>
#include <stdatomic.h>
#include <stdio.h>

#include "runtime/base/bytes_split.h"
#include "runtime/base/active_diagnostics.h"
#include "runtime/base/failpoint.h"

static const struct diagnostic_kind catalogue[] = {
#define DIAGNOSTIC(code, severity, law, report, strict)                                            \
    {code, SEVERITY_##severity, law, REPORT_##report, strict},
#include "runtime/base/diagnostics.def"
#undef DIAGNOSTIC
};

const struct diagnostic_kind *diagnostic_kind_at(size_t i)
{
    return i < ARRAY_LEN(catalogue) ? &catalogue[i] : NULL;
}

const struct diagnostic_kind *diagnostic_kind_find(struct bytes code)
{
    for (size_t i = 0; i < ARRAY_LEN(catalogue); i++)
        if (bytes_eq_str(code, catalogue[i].code))
            return &catalogue[i];
    return NULL;
}

const struct diagnostic_kind *diagnostic_kind_named(const char *code)
{
    const struct diagnostic_kind *kind = diagnostic_kind_find(bytes_str(code));

    ASSERT(kind != NULL);
    return kind;
}

const char *diagnostic_severity_name(const struct diagnostic_kind *kind)
{
    static const char *const names[] = {"error", "result", "warning"};

    return names[kind->severity];
}

void diagnostic_count(const struct diagnostic_kind *kind)
{
    static atomic_bool is_counted[ARRAY_LEN(catalogue)];

    if (!atomic_exchange(&is_counted[kind - catalogue], true))
        failpoint_log("reported", kind->code);
}

// --- reporting ---

struct diagnostic *diagnostic_vreport(const struct diagnostic_kind *kind,
                                      struct diagnostic_place at, const char *fmt, va_list ap)
{
    struct buf message = BUF_EMPTY;
    struct diagnostic *entry = NULL;

    buf_vprintf(&message, fmt, ap);
    struct diagnostic d = {kind, at.file, at.line, .message = buf_cstr(&message)};

    diagnostic_count(kind);
    if (at.list != NULL)
        entry = diagnostics_add(at.list, &d);
    else
        active_diagnostics_post(&d, at.about);
    buf_deinit(&message);
    return entry;
}

struct diagnostic *diagnostic_report(const struct diagnostic_kind *kind, struct diagnostic_place at,
                                     const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    struct diagnostic *entry = diagnostic_vreport(kind, at, fmt, ap);
    va_end(ap);
    return entry;
}

void condition_set(struct condition *c, const struct diagnostic_kind *kind, int line,
                   const char *fmt, ...)
{
    va_list ap;

    c->kind = kind;
    c->line = line;
    va_start(ap, fmt);
    vsnprintf(c->message, sizeof c->message, fmt, ap);
    va_end(ap);
}

void condition_list(const struct condition *c, struct diagnostics *out)
{
    if (c->kind != NULL)
        (void)warn_at(c->kind, out, NULL, c->line, "%s", c->message);
}

// --- lists ---

struct diagnostic *diagnostics_add(struct diagnostics *list, const struct diagnostic *d)
{
    struct arena *a = &list->arena;

    if (list->n == list->cap) {
        list->cap = list->cap > 0 ? 2 * list->cap : 4;
        struct diagnostic *grown = arena_alloc(a, list->cap * sizeof *grown);

        if (list->n > 0)
            memcpy(grown, list->items, list->n * sizeof *grown);
        list->items = grown;
    }
    struct diagnostic *entry = &list->items[list->n++];

    *entry = *d;
    entry->file = d->file != NULL ? arena_strdup(a, d->file) : NULL;
    entry->message = arena_strdup(a, d->message);
    return entry;
}

void diagnostics_clear(struct diagnostics *list)
{
    if (list->cap == 0)
        return;
    arena_reset(&list->arena);
    list->items = NULL;
    list->n = list->cap = 0;
}

void diagnostics_deinit(struct diagnostics *list)
{
    arena_deinit(&list->arena);
    *list = (struct diagnostics){0};
}

// --- text ---

void diagnostic_write_text(const struct diagnostic *d, struct buf *out)
{
    if (d->file != NULL && d->line > 0)
        buf_printf(out, "%s:%d: ", d->file, d->line);
    else if (d->file != NULL)
        buf_printf(out, "%s: ", d->file);
    else if (d->line > 0)
        buf_printf(out, "line %d: ", d->line);
    buf_append_str(out, d->message);
    if (d->kind->law != 0)
        buf_printf(out, " (law %d)", d->kind->law);
}

void diagnostic_write(const struct diagnostic *d, struct buf *out)
{
    diagnostic_write_text(d, out);
    buf_printf(out, " [%s]", d->kind->code);
}

void diagnostic_write_warning(const struct diagnostic *d, struct buf *out)
{
    buf_append_str(out, "warning: ");
    diagnostic_write(d, out);
    buf_append_byte(out, '\n');
}

void warning_append(struct buf *out, const struct diagnostic_kind *kind, const char *fmt, ...)
{
    struct diagnostics list = {0};
    va_list ap;

    va_start(ap, fmt);
    diagnostic_write_warning(
        diagnostic_vreport(kind, (struct diagnostic_place){.list = &list}, fmt, ap), out);
    va_end(ap);
    diagnostics_deinit(&list);
}

void diagnostics_join(const struct diagnostics *list, struct buf *out)
{
    for (size_t i = 0; i < list->n; i++) {
        buf_append_str(out, i > 0 ? "; " : "");
        diagnostic_write_text(&list->items[i], out);
    }
}

// --- `-- leat: allow` ---

static bool is_in_code(uint8_t c)
{
    return isalnum(c) || c == '-';
}

static bool has_word(struct bytes text, const char *word)
{
    size_t n = strlen(word);

    for (size_t at = 0; at + n <= text.n; at++)
        if (memcmp(text.p + at, word, n) == 0 && (at == 0 || !is_in_code(text.p[at - 1])) &&
            (at + n == text.n || !is_in_code(text.p[at + n])))
            return true;
    return false;
}

bool diagnostic_is_allowed(const struct diagnostic_kind *kind, struct bytes source, int line)
{
    static const char comment[] = "-- leat: allow ";
    struct bytes text = BYTES_NULL;
    char law[16];

    for (; line > 0 && source.n > 0; line--)
        text = bytes_take_until(&source, '\n');
    const uint8_t *at =
        line == 0 && text.n > 0 ? memmem(text.p, text.n, comment, strlen(comment)) : NULL;
    if (at == NULL)
        return false;
    text = bytes_of(at, text.n - (size_t)(at - text.p));
    snprintf(law, sizeof law, "law %d", kind->law);
    return has_word(text, kind->code) || (kind->law != 0 && has_word(text, law)) ||
           (kind == CODE("view-rereads") && has_word(text, "rereads")); // its name before codes
}

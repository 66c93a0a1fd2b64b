// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/change_refusal.h"

#include <string.h>

#include "runtime/base/err_tag.h"

enum {
    // This leaves room for a caller's "version 12 has stopped before it could take over: ".
    REFUSAL_BYTES_MAX = ERR_TEXT_MAX - 64,
    PATH_BYTES_MAX = 100, // of a longer path, only the file's name is shown
    NAME_BYTES_MAX = 64,
    SUBJECT_BYTES_MAX = 90,
};

static const char *shortened(const char *text, size_t max, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    buf_append_cut(&out, bytes_str(text), max);
    text = arena_strdup(a, buf_cstr(&out));
    buf_deinit(&out);
    return text;
}

static const char *place_of(const struct plan *p, int line, struct arena *a)
{
    const char *file = p->file, *slash = strrchr(file, '/');

    if (strlen(file) > PATH_BYTES_MAX)
        file = shortened(slash != NULL ? slash + 1 : file, NAME_BYTES_MAX, a);
    return line > 0 ? arena_printf(a, "%s:%d", file, line) : file;
}

// Sets the error with the first of the NULL-terminated `problems` that fits, or else the last.
static int set_refusal(const char *place, const char *const *problems, const char *advice,
                       struct err *e)
{
    size_t others = strlen(place) + strlen(": . ") + strlen(advice);

    while (problems[1] != NULL && others + strlen(*problems) > REFUSAL_BYTES_MAX)
        problems++;
    return err_set_tagged(e, LEAT_EINVAL, ERR_TAG_CHANGE_REFUSED, "%s: %s. %s", place, *problems,
                          advice);
}

static const char *subject_of(const struct difference *d, struct arena *a)
{
    const char *whole =
        d->subject != NULL ? d->subject : arena_printf(a, "%s %s", d->what, d->name);

    return shortened(whole, SUBJECT_BYTES_MAX, a);
}

// Returns the line of what differs, or 0. A stored plan has no lines for its tables.
static int changed_line(const struct plan *p, const struct difference *d)
{
    if (d->line > 0 || d->subject != NULL)
        return d->line;
    if (strcmp(d->what, "job") == 0)
        return p->line;
    for (int i = 0; i < p->n_tables; i++)
        if (strcmp(p->tables[i].name, d->name) == 0)
            return p->tables[i].line;
    return 0;
}

// This names the commands, since `leat switch` and SIGHUP, which lack the option, are refused too.
static const char *from_now_step(const struct jobfile_options *o)
{
    return o->is_test ? "pass from_now = true (--from-now)"
                      : "start, reload or deploy it with --from-now";
}

static const char *rebuild_advice(const struct plan *p, const struct jobfile_options *o,
                                  const struct difference *d, bool from_now, struct arena *a)
{
    const char *set = d->remedy != NULL ? arena_printf(a, "%s, or set", d->remedy) : "Set";
    const char *keep =
        from_now ? arena_printf(a, ", or %s to keep the old results", from_now_step(o)) : "";

    return arena_printf(a, "%s version = %d %s%s%s", set,
                        o->free_version > 0 ? o->free_version : p->version + 1,
                        o->is_test ? "and deploy it with t:switch" : "to rebuild the job", keep,
                        o->is_test ? "" : " (`leat plan` lists all changes)");
}

int change_refuse_rebuild(const struct plan *p, const struct jobfile_options *o,
                          const struct difference *d, bool from_now, struct err *e)
{
    struct arena a = {0};
    const char *subject = subject_of(d, &a), *text = d->short_text ? d->short_text : d->text;
    const char *why = d->short_why != NULL ? d->short_why : d->why;
    const char *even = o->from_now ? ", even with --from-now" : "";
    const char *verb = d->scope != SCOPE_WHOLE || d->sign == '~' ? "change"
                       : d->sign == '+'                          ? "add"
                                                                 : "remove";
    const char *brief = arena_printf(&a, "cannot %s %s in place%s", verb, subject, even);
    const char *full = brief;

    if (d->sign == '~')
        full = arena_printf(&a, "cannot change %s in place (%s)%s", subject, text, even);
    else if (d->scope != SCOPE_WHOLE)
        full = arena_printf(&a, "cannot %s %s %s %s in place%s", d->sign == '+' ? "add" : "remove",
                            text, d->sign == '+' ? "to" : "from", subject, even);
    const char *problems[] = {arena_printf(&a, "%s: %s", full, why),
                              arena_printf(&a, "%s: %s", brief, why), full, brief, NULL};
    int rc = set_refusal(place_of(p, changed_line(p, d), &a), problems,
                         rebuild_advice(p, o, d, from_now, &a), e);

    arena_deinit(&a);
    return rc;
}

int change_refuse_removal(const struct plan *p, const struct jobfile_options *o,
                          const struct difference *d, struct err *e)
{
    struct arena a = {0};
    const char *problems[] = {arena_printf(&a, "%s was removed from the job", subject_of(d, &a)),
                              NULL};
    const char *advice = o->is_test
                             ? "Put it back, or pass drop = true (--drop-removed) to drop its data"
                             : "Put it back, or start, reload or deploy it with --drop-removed to "
                               "drop its data";
    int rc = set_refusal(place_of(p, d->line, &a), problems, advice, e);

    arena_deinit(&a);
    return rc;
}

int change_refuse_output(const struct plan *p, const struct jobfile_options *o, int line,
                         struct bytes harm, const char *remedy, struct err *e)
{
    struct arena a = {0};
    const char *problems[] = {arena_printf(&a, "%.*s", BYTES_FMT(harm)), NULL};
    const char *advice = arena_printf(&a, "%s, or %s to accept this", remedy, from_now_step(o));
    int rc = set_refusal(place_of(p, line, &a), problems, advice, e);

    arena_deinit(&a);
    return rc;
}

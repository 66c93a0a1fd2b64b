// SPDX-License-Identifier: Apache-2.0
//
// The messages about editions, built from the table of rules.
#include "runtime/plan/editions/edition_notes.h"

#include "runtime/plan/editions/editions.h"
#include "runtime/record/json_put.h"

static const char *add_unbounded_queries(const struct plan *p, const char *text, struct arena *a)
{
    struct buf names = BUF_EMPTY;

    for (int i = 0; i < p->n_queries; i++)
        if (p->queries[i].is_unbounded)
            buf_printf(&names, "%s%s", names.n > 0 ? ", " : "", p->queries[i].name);
    return arena_printf(a, "%s. Add `page`, rows = \"all\" or a limit to: %s", text,
                        arena_move_str(a, &names));
}

const struct edition_note *edition_notes(const struct plan *p, struct arena *a)
{
    const struct edition_note *first = NULL;

    for (int i = EDITION_RULES; i-- > 0;) {
        enum language_rule rule = (enum language_rule)i;
        const struct edition_rule *r = &edition_rules[rule];
        int line = plan_rule_line(p, rule);

        if (line == 0 || plan_follows(p, rule))
            continue;
        const char *text = arena_printf(a, "in edition %d, %s. From edition %d on, %s", p->edition,
                                        r->without, r->since, r->with);
        if (rule == RULE_COMPLETE_RESULTS)
            text = add_unbounded_queries(p, text, a);
        struct edition_note *note = arena_alloc(a, sizeof *note);
        *note =
            (struct edition_note){first, r->name, r->prevents_harm,
                                  arena_printf(a, "%s:%d: %s (%s)", p->file, line, text, r->name)};
        first = note;
    }
    return first;
}

void edition_notes_json(const struct plan *p, struct buf *out)
{
    struct arena a = {0};

    json_put_open(out, "edition_notes", '[');
    for (const struct edition_note *n = edition_notes(p, &a); n != NULL; n = n->next) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "rule", n->rule);
        json_put_bool(out, "warning", n->is_warning);
        json_put_text(out, "text", n->text);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    arena_deinit(&a);
}

const char *edition_differences(const struct plan *p, int one, int other, struct arena *a)
{
    struct buf names = BUF_EMPTY;

    for (enum language_rule rule = 0; rule < EDITION_RULES; rule++)
        // These two change no stored row and no output.
        if (rule != RULE_COMPLETE_RESULTS && rule != RULE_EXACT_STORED_VIEWS &&
            edition_has(one, rule) != edition_has(other, rule) && plan_rule_line(p, rule) != 0)
            buf_printf(&names, "%s%s", names.n > 0 ? ", " : "", edition_rules[rule].name);
    return arena_move_str(a, &names);
}

const char *edition_assumed_warning(const struct plan *p, struct arena *a)
{
    if (p->edition_origin != EDITION_ASSUMED)
        return NULL;

    const char *names = edition_differences(p, EDITION_OLDEST, EDITION_NEWEST, a);
    if (names[0] == 0)
        return NULL;
    return arena_printf(a,
                        "%s:%d: assuming edition %d, but the job's stored data may have another, "
                        "which matters here (%s): declare the edition that `leat plan` shows, or "
                        "edition = %d in a new job",
                        p->file, p->line, p->edition, names, EDITION_NEWEST);
}

// SPDX-License-Identifier: Apache-2.0
//
// leat docs: offline documentation, embedded in the binary.
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/manual/manual.h"
#include "runtime/base/suggest.h"
#include "runtime/record/json_put.h"

static void look_up_commands(const char *term, struct buf *out)
{
    const struct option *o;

    for (const struct command *const *c = commands; *c != NULL; c++) {
        if (strcmp((*c)->name, term) == 0) {
            buf_printf(out, "In `leat %s --help`:\n", term);
            wrap_append(out, stdout, 2, "leat %s %s", term, (*c)->arguments);
            wrap_append(out, stdout, 6, "%s", (*c)->summary);
            buf_append_byte(out, '\n');
        }
        for (size_t i = 0; (o = command_option(*c, i)) != NULL; i++) {
            if (strcmp(o->name, term) != 0 && strcmp(o->name + 2, term) != 0)
                continue;
            buf_printf(out, "In `leat %s --help`:\n  %s %s\n", (*c)->name, o->name,
                       o->argument != NULL ? o->argument : "");
            wrap_append(out, stdout, 6, "%s", o->help);
            buf_append_byte(out, '\n');
        }
    }
}

static int look_up(const struct manual *m, const char *term, struct buf *out, struct err *e)
{
    struct suggestion near = {.name = term};
    struct candidates all;

    manual_look_up(m, term + (term[0] == ':'), out);
    look_up_commands(term, out);
    if (out->n > 0) {
        out->n--; // drop the empty line after the last paragraph
        return 0;
    }
    manual_search(m, term, out);
    if (out->n > 0)
        return 0;
    candidates_init(&all, BYTES_NULL);
    manual_offer(m, &all);
    for (size_t i = 0; i < all.n; i++)
        suggest(&near, all.words[i]);
    candidates_deinit(&all);
    return err_set(e, LEAT_ENOTFOUND, "no documentation for \"%s\"%s; `leat docs` lists the pages",
                   term, suggest_text(&near));
}

static int print(const struct args *a, const struct manual *m, struct err *e)
{
    SCOPED(buf_deinit) struct buf term = BUF_EMPTY, text = BUF_EMPTY, json = BUF_EMPTY;

    for (size_t i = 0; i < a->n_positional; i++)
        buf_printf(&term, "%s%s", i > 0 ? " " : "", a->positional[i]);
    if (a->n_positional > 0) {
        TRY(look_up(m, buf_cstr(&term), &text, e));
    } else {
        buf_append_str(&text,
                       "`leat docs TERM` explains a term, an operator, a setting, an option or an\n"
                       "error, or prints one of these pages, given by its name or its path:\n");
        manual_contents(m, &text);
    }
    if (args_has(a, "--json")) {
        json_put_open(&json, NULL, '{');
        json_put_string(&json, "text", buf_bytes(&text));
        json_put_close(&json, '}');
        puts(buf_cstr(&json));
    } else {
        output_page(a, buf_bytes(&text));
    }
    return 0;
}

static int docs_run(struct args *a)
{
    const char *dir = args_get(a, "--man", NULL);
    struct err e = {0};
    struct manual m;

    if (dir != NULL && a->n_positional > 0)
        return usage_error(a, "--man writes all pages and takes no TERM");
    int rc = manual_open(&m, &e);
    if (rc == 0)
        rc = dir != NULL ? man_pages_write(&m, dir, &e) : print(a, &m, &e);
    manual_deinit(&m);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_docs = {
    .name = "docs",
    .arguments = "[TERM...]",
    .summary = "explain a term, operator, setting or error; print a guide",
    .details =
        "Without TERM, lists the pages in their reading order. TERM is a page, a term of the "
        "glossary or its name in Kafka or Flink, an operator, a setting, an error class, or "
        "a command's option without its dashes. Anything else is searched for, in headings "
        "first. All of the text is embedded in the binary.",
    .examples = "  leat docs window\n"
                "  leat docs watermark\n"
                "  leat docs consumer group\n"
                "  leat docs constraint\n"
                "  leat docs min-position\n"
                "  leat docs operate/cli",
    .exits = "0 ok, 1 TERM was not found, 2 usage error.",
    .max_positional = -1,
    .options = {PAGER_OPTION, {"--man", 0, "DIR", "write the man pages into this directory"}},
    .run = docs_run,
};

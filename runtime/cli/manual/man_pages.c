// SPDX-License-Identifier: Apache-2.0
//
// Generates man pages in roff. Those of commands come from the command table, like --help. They
// have no date, so the output is reproducible.
#include <errno.h>
#include <sys/stat.h>

#include "runtime/cli/command.h"
#include "runtime/cli/manual/manual.h"
#include "runtime/io/file.h"

struct page {
    const char *dir;
    char *path;
    struct buf text;
    struct arena arena;
};

// Appends a line of text, escaped for roff. Text in backquotes is bold.
static void put(struct buf *out, struct bytes text)
{
    bool bold = false;

    buf_append_str(out, text.n > 0 && text.p[0] == '.' ? "\\&" : "");
    for (size_t pos = 0; pos < text.n;) {
        uint32_t c = bytes_utf8_next(text, &pos);
        bold ^= c == '`';
        if (c == '`')
            buf_append_str(out, bold ? "\\fB" : "\\fR");
        else if (c == '\\' || c == '-' || c == '\'')
            buf_append_str(out, c == '\\' ? "\\e" : c == '-' ? "\\-" : "\\(aq");
        else
            buf_printf(out, c < 0x80 ? "%c" : "\\[u%04X]", c);
    }
    buf_append_str(out, bold ? "\\fR\n" : "\n");
}

// Appends a section. Lines that start with a space are kept verbatim; others are filled.
static void put_section(struct page *p, const char *heading, const char *text)
{
    buf_printf(&p->text, ".SH %s\n", heading);
    while (*text != 0) {
        size_t n = strcspn(text, "\n");
        buf_append_str(&p->text, n == 0 ? ".PP" : text[0] == ' ' ? ".EX\n" : "");
        put(&p->text, bytes_of(text, n));
        buf_append_str(&p->text, text[0] == ' ' ? ".EE\n" : "");
        text += n + (text[n] == '\n');
    }
}

static void put_item(struct page *p, const char *label, const char *text)
{
    buf_append_str(&p->text, ".TP\n");
    put(&p->text, bytes_str(label));
    put(&p->text, bytes_str(text));
}

static void page_begin(struct page *p, const char *name, int section, const char *summary)
{
    p->path = arena_printf(&p->arena, "%s/man%d/%s.%d", p->dir, section, name, section);
    buf_clear(&p->text);
    buf_printf(&p->text, ".TH %s %d \"\" \"leat %s\" \"leat manual\"\n.nh\n.ad l\n", name, section,
               LEAT_VERSION);
    put_section(p, "NAME", arena_printf(&p->arena, "%s - %s", name, summary));
}

static int page_end(struct page *p, const char *see_also, struct err *e)
{
    put_section(p, "SEE ALSO", see_also);
    for (char *slash = strchr(p->path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)mkdir(p->path, 0777);
        *slash = '/';
    }
    return io_file_write(p->path, buf_bytes(&p->text), 0) ? 0 : err_errno(e, errno, "%s", p->path);
}

static int write_command(struct page *p, const struct command *c, struct err *e)
{
    struct arena *a = &p->arena;
    const struct option *o;

    page_begin(p, arena_printf(a, "leat-%s", c->name), 1, c->summary);
    put_section(p, "SYNOPSIS", arena_printf(a, "`leat %s` [options] %s", c->name, c->arguments));
    if (c->details != NULL)
        put_section(p, "DESCRIPTION", c->details);
    put_section(p, "OPTIONS", "");
    for (size_t i = 0; (o = command_option(c, i)) != NULL; i++) {
        const char *letter = o->letter != 0 ? arena_printf(a, "`-%c`, ", o->letter) : "";
        const char *value = o->argument != NULL ? arena_printf(a, " %s", o->argument) : "";
        put_item(p, arena_printf(a, "%s`%s`%s", letter, o->name, value), o->help);
    }
    put_section(p, "EXIT STATUS", c->exits != NULL ? c->exits : COMMAND_EXITS ".");
    put_section(p, "EXAMPLES", c->examples);
    return page_end(p, "`leat`(1)", e);
}

static int write_overview(struct page *p, struct err *e)
{
    page_begin(p, "leat", 1, COMMAND_SUMMARY);
    put_section(p, "SYNOPSIS", "`leat` COMMAND [options] [arguments]");
    put_section(p, "COMMANDS", "");
    for (size_t i = 0; commands[i] != NULL; i++) {
        if (command_heading(commands[i]) != NULL)
            buf_printf(&p->text, ".SS %s\n", command_heading(commands[i]));
        put_item(p, arena_printf(&p->arena, "`leat-%s`(1)", commands[i]->name),
                 commands[i]->summary);
    }
    put_section(p, "ENVIRONMENT", "");
    put_item(p, "`LEAT_BROKERS`, `LEAT_HTTP`, `LEAT_DATA`",
             "Where a command finds its server, unless an option overrides them. If they are "
             "unset, it tries ./data and /var/lib/leat, and then the ports 9092 and 8080.");
    put_item(p, "`LEAT_TOKEN_FILE`, `LEAT_CA_FILE`",
             "The defaults of --token-file and --ca-file, for a server on another machine.");
    put_item(p, "`PAGER`", "The pager for output that is longer than the screen.");
    put_item(p, "`NO_COLOR`", "Turns colours off.");
    put_section(p, "EXIT STATUS", COMMAND_EXITS ", 4 requires intervention.");
    return page_end(p, "`leat.lua`(5), `leat-jobs`(7). `leat docs` has the guides.", e);
}

static int write_reference(struct page *p, const struct manual *m, const char *name, int section,
                           const char *summary, struct err *e)
{
    const char *file = arena_printf(&p->arena, "%s.%d", name, section);

    page_begin(p, name, section, summary);
    for (size_t i = 0; i < m->n; i++)
        if (m->pieces[i].kind == PIECE_MAN && strcmp(m->pieces[i].key, file) == 0)
            buf_append_str(&p->text, m->pieces[i].text);
    return page_end(p, "`leat`(1), `leat-docs`(1)", e);
}

int man_pages_write(const struct manual *m, const char *dir, struct err *e)
{
    struct page p = {.dir = dir};

    if (dir[0] == 0)
        return err_set(e, LEAT_EUSAGE, "--man expects a directory");
    int rc = write_overview(&p, e);
    for (size_t i = 0; rc == 0 && commands[i] != NULL; i++)
        rc = write_command(&p, commands[i], e);
    if (rc == 0)
        rc = write_reference(&p, m, "leat.lua", 5, "the settings of a leat server", e);
    if (rc == 0)
        rc = write_reference(&p, m, "leat-jobs", 7, "the job language of leat", e);
    buf_deinit(&p.text);
    arena_deinit(&p.arena);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/query/line_editor.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <histedit.h>
#include <limits.h>
#include <locale.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/dynlib.h"
#include "runtime/base/early_return.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/heap.h"

enum { HISTORY_ENTRIES = 1000, CANDIDATES_SHOWN = 60 };
enum { KEY_CANCEL = 0x03, KEY_LITERAL = 0x16 }; // Ctrl-C and Ctrl-V

// clang-format off
#define LIBEDIT_FUNCTIONS(X) \
    X(el_init) X(el_end) X(el_set) X(el_wset) X(el_source) X(el_gets) X(el_line) X(el_insertstr) \
    X(el_wgetc) X(el_push) X(history_init) X(history_end) X(history)
// clang-format on

struct prompt {
#define X(name) typeof(name) *(name);
    LIBEDIT_FUNCTIONS(X)
#undef X
    EditLine *editor; // libedit's state; NULL while line editing is off
    History *entries;
    char *history_path; // the history file, or NULL if the history is not saved
    const char *text;
    bool canceled;
    prompt_complete_cb complete;
    void *arg;
};

// --- libedit callbacks ---

// libedit's el_get. It is global, because callbacks need it to find their struct prompt.
static typeof(el_get) *editor_get;

static struct prompt *prompt_of(EditLine *editor)
{
    void *p = NULL;

    editor_get(editor, EL_CLIENTDATA, &p);
    return p;
}

static const char *on_prompt(EditLine *editor)
{
    return prompt_of(editor)->text;
}

static unsigned char on_cancel(EditLine *editor, wint_t key)
{
    (void)key;
    prompt_of(editor)->canceled = true;
    return CC_EOF;
}

// Finds the start of the word to complete. A dot is part of the word only at the start of the line,
// as in ".tables"; elsewhere it separates a table name from a column.
static const char *word_start(const LineInfo *line)
{
    const char *at = line->cursor;

    while (at > line->buffer && (isalnum((uint8_t)at[-1]) || at[-1] == '_' || (at[-1] & 0x80)))
        at--;
    return at == line->buffer + 1 && at[-1] == '.' ? line->buffer : at;
}

// Returns the common prefix of all candidates, without the typed part.
static const char *common_rest(struct candidates *o)
{
    const char *first = o->words[0] + o->typed.n, *last = o->words[o->n - 1] + o->typed.n;
    size_t n = 0;

    while (first[n] != 0 && first[n] == last[n])
        n++;
    return arena_printf(&o->arena, "%.*s", (int)bytes_utf8_prefix(bytes_of(first, n)), first);
}

static void list_candidates(const struct candidates *o)
{
    SCOPED(buf_deinit) struct buf words = BUF_EMPTY, lines = BUF_EMPTY;

    for (size_t i = 0; i < o->n && i < CANDIDATES_SHOWN; i++)
        buf_printf(&words, "%s%s", i > 0 ? ", " : "", o->words[i]);
    wrap_append(&lines, stdout, 2, "%s%s", buf_cstr(&words), o->n > CANDIDATES_SHOWN ? ", …" : "");
    printf("\n%s", buf_cstr(&lines));
}

static unsigned char on_tab(EditLine *editor, wint_t key)
{
    struct prompt *p = prompt_of(editor);
    const LineInfo *line = p->el_line(editor);
    const char *start = word_start(line);
    unsigned char result = CC_REFRESH;
    struct candidates o;

    (void)key;
    candidates_init(&o, bytes_of(start, (size_t)(line->cursor - start)));
    if (line->cursor > line->buffer) // a tab at the start of a line indents pasted text
        p->complete(p->arg, bytes_of(line->buffer, (size_t)(start - line->buffer)), &o);
    const char *rest = o.n > 0 ? common_rest(&o) : "";
    if (rest[0] != 0) {
        p->el_insertstr(editor, rest);
    } else if (o.n > 1) {
        list_candidates(&o);
        p->el_set(editor, EL_REFRESH);
    } else if (o.n == 0) {
        result = CC_REFRESH_BEEP;
    }
    candidates_deinit(&o);
    return result;
}

// Handles pasted text (bracketed paste mode): reads all of it and pushes it back as input, with
// tabs quoted so that they do not trigger completion. If it were read line by line, a pager started
// by the first statement would consume the rest.
static unsigned char on_paste(EditLine *editor, wint_t key)
{
    const struct bytes mark = BYTES_LIT("\033[201~");
    struct prompt *p = prompt_of(editor);
    SCOPED(buf_deinit) struct buf keys = BUF_EMPTY;
    bool closed = false;
    wchar_t c;

    while (!closed && p->el_wgetc(editor, &c) == 1 && c != KEY_CANCEL) {
        char encoded[MB_LEN_MAX];
        size_t n = wcrtomb(encoded, c, &(mbstate_t){0});

        if (c == L'\t')
            buf_append_byte(&keys, KEY_LITERAL);
        if (n != (size_t)-1)
            buf_append(&keys, encoded, n);
        closed = keys.n >= mark.n && bytes_eq(bytes_of(keys.p + keys.n - mark.n, mark.n), mark);
    }
    if (closed) {
        keys.n -= mark.n;
        p->el_push(editor, buf_cstr(&keys));
    }
    return closed ? CC_NORM : on_cancel(editor, key);
}

// Creates the history file and its directories, accessible only to the user because statements may
// contain data. Returns the path, or NULL.
static char *history_file(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    char *path;

    if (state != NULL && state[0] == '/')
        path = heap_printf("%s/leat/history", state);
    else if (home != NULL && home[0] == '/')
        path = heap_printf("%s/.local/state/leat/history", home);
    else
        return NULL;
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0 && close(fd) == 0)
        return path;
    heap_free(path);
    return NULL;
}

static History *history_read(struct prompt *p)
{
    History *h = p->history_init();
    HistEvent event;

    ASSERT(h != NULL);
    p->history(h, &event, H_SETSIZE, HISTORY_ENTRIES);
    p->history(h, &event, H_SETUNIQUE, 1);
    if (p->history_path != NULL)
        p->history(h, &event, H_LOAD, p->history_path);
    return h;
}

// Reloads the history file before saving, since another shell may have appended to it.
void line_editor_add_history(struct prompt *p, const char *entry)
{
    HistEvent event;

    if (p->editor == NULL)
        return;
    p->history(p->entries, &event, H_ENTER, entry);
    if (p->history_path == NULL)
        return;
    History *saved = history_read(p);
    p->history(saved, &event, H_ENTER, entry);
    p->history(saved, &event, H_SAVE, p->history_path);
    p->history_end(saved);
}

// --- reading ---

struct prompt *line_editor_new(void)
{
    return heap_zalloc(sizeof(struct prompt));
}

void line_editor_free(struct prompt *p)
{
    if (p->editor != NULL) {
        p->el_end(p->editor);
        p->history_end(p->entries);
    }
    heap_free(p->history_path);
    heap_free(p);
}

// Loads libedit. Its soname version is 2 on Debian and 0 upstream.
static bool load(struct prompt *p)
{
    const char *named = getenv("LEAT_LIBEDIT");
    void *library = dynlib_open(NULL, named != NULL ? named : "libedit.so.2");

    if (library == NULL && named == NULL)
        library = dynlib_open(NULL, "libedit.so.0");
    bool found = dynlib_bind(library, "el_get", &editor_get);
#define X(name) found = found && dynlib_bind(library, #name, &p->name);
    LIBEDIT_FUNCTIONS(X)
#undef X
    return found;
}

// Binds the editing keys. Ctrl-C is read as a key, because a signal that arrives just before a read
// would be missed.
static void bind_keys(struct prompt *p)
{
    static const char *const keys[][2] = {
        {"^I", "leat-complete"},           {"^C", "leat-cancel"},
        {"^R", "em-inc-search-prev"},      {"^W", "ed-delete-prev-word"},
        {"\\e[3~", "ed-delete-next-char"}, {"\\e[200~", "leat-paste"},
        {"^V", "ed-quoted-insert"},
    };

    p->el_set(p->editor, EL_EDITOR, "emacs");
    // Use el_wset, because el_set would copy these strings and never free them.
    p->el_wset(p->editor, EL_ADDFN, L"leat-complete", L"Complete a name", on_tab);
    p->el_wset(p->editor, EL_ADDFN, L"leat-cancel", L"Drop the statement", on_cancel);
    p->el_wset(p->editor, EL_ADDFN, L"leat-paste", L"Take pasted text", on_paste);
    p->el_set(p->editor, EL_SETTY, "-d", "intr=", NULL);
    p->el_source(p->editor, NULL);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        p->el_set(p->editor, EL_BIND, keys[i][0], keys[i][1], NULL);
}

int line_editor_edit(struct prompt *p, prompt_complete_cb complete, void *arg, struct err *e)
{
    // Force UTF-8: in the C locale, libedit would drop all characters but ASCII.
    if (setlocale(LC_CTYPE, "C.UTF-8") == NULL)
        (void)setlocale(LC_CTYPE, "");
    p->editor = load(p) ? p->el_init("leat", stdin, stdout, stderr) : NULL;
    if (p->editor == NULL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "history and completion need libedit (on Debian: apt install libedit2)");
    p->complete = complete;
    p->arg = arg;
    p->history_path = history_file();
    p->entries = history_read(p);
    p->el_set(p->editor, EL_CLIENTDATA, p);
    p->el_set(p->editor, EL_PROMPT, on_prompt);
    p->el_set(p->editor, EL_SIGNAL, 1);
    p->el_set(p->editor, EL_HIST, p->history, p->entries);
    bind_keys(p);
    return 0;
}

static enum prompt_result read_plain(const char *text, struct buf *out)
{
    size_t start = out->n;
    int c;

    fputs(text, stdout);
    fflush(stdout);
    while ((c = getchar()) != EOF && c != '\n')
        buf_append_byte(out, (uint8_t)c);
    if (c == EOF && out->n == start)
        return PROMPT_END;
    buf_append_byte(out, '\n');
    return PROMPT_LINE;
}

static void set_bracketed_paste(bool on)
{
    const char *term = getenv("TERM");

    if (term == NULL || strcmp(term, "dumb") == 0 || !isatty(STDOUT_FILENO))
        return;
    fputs(on ? "\033[?2004h" : "\033[?2004l", stdout);
    fflush(stdout);
}

enum prompt_result line_editor_read(struct prompt *p, const char *text, struct buf *out)
{
    int n = 0;

    if (p->editor == NULL)
        return read_plain(text, out);
    p->text = text;
    p->canceled = false;
    // Enter raw mode now. libedit would do so only after the prompt, and misread a key typed early.
    p->el_set(p->editor, EL_PREP_TERM, 1);
    set_bracketed_paste(true);
    const char *line = p->el_gets(p->editor, &n);
    p->canceled |= n < 0 && errno == EINTR;
    set_bracketed_paste(false);
    if (p->canceled)
        return PROMPT_CANCELED;
    if (line == NULL)
        return PROMPT_END;
    buf_append_str(out, line);
    return PROMPT_LINE;
}

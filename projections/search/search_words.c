// SPDX-License-Identifier: Apache-2.0
//
// Tokenization of what a user has typed, ranking, and keyword-in-context excerpts. All use the
// tokenizer of the index, so they agree with it on what a word is, and on case and diacritics.
//
// The typed text is only a list of words. The last one is a prefix if nothing follows it.
//
// A rank depends only on its row, like PostgreSQL's ts_rank. FTS5's bm25() also uses statistics of
// the whole table: any write would move rows between pages, shards would rank differently, and a
// rank would reveal the words of rows that the user may not read.
//
// An excerpt is HTML: escaped text, with <mark> around the words that match. FTS5's snippet() is
// not used, because it cannot escape, so a document could contain any marks that it is given.
#include <sqlite3.h>
#include <sys/param.h>

#include "projections/search/search_layout.h"
#include "projections/search/search_query.h"
#include "projections/sql/sql_types_internal.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"

enum {
    // Limit TYPED_WORDS_MAX (Queries, count): Words of the text that `search()` looks for. Later
    // words are ignored.
    TYPED_WORDS_MAX = 32,
    RANK_HALVING_WORDS = 16, // an occurrence after so many words counts half
    EXCERPT_WORDS = 24,
    EXCERPT_WORDS_BEFORE = 5, // the context before the first match
    // Limit EXCERPT_BYTES_MAX (Queries, bytes): The `excerpt` of `search()`, before it is escaped
    // as HTML.
    EXCERPT_BYTES_MAX = 1000,
    // How much of a row's text is examined. No deadline can interrupt a function.
    // Limit EXCERPT_SOURCE_BYTES_MAX (Queries, bytes): The beginning of a row's text from which
    // `search()` takes its `excerpt`, divided evenly among the searched columns.
    EXCERPT_SOURCE_BYTES_MAX = 1 << 20,
};

struct search_tokenizer {
    struct db *db;
    fts5_tokenizer ops;
    Fts5Tokenizer *handle; // NULL until it is needed
};

typedef int (*word_cb)(void *ctx, int flags, const char *folded, int n, int start, int end);

struct typed_words {
    struct bytes text;
    struct bytes written[TYPED_WORDS_MAX], folded[TYPED_WORDS_MAX];
    int n;
    bool ends_in_prefix;
    struct arena arena;
};

struct source_word {
    size_t start, end;
    uint32_t matches; // a bit for each typed word
};

// The words of one column, and the best passage [first, last] among them.
struct excerpt_source {
    const struct typed_words *typed;
    struct bytes text;
    bool is_cut; // the column is longer than `text`
    struct source_word *words;
    size_t n, cap;
    size_t first, last;
    int score; // the number of typed words in the passage
};

// --- ranks ---

// Implements _leat_rank(FTS_TABLE). An occurrence counts less in a later column, and later in its
// column. The sum for a word saturates, so that repeating one word cannot outweigh the others.
static void rank_function(const Fts5ExtensionApi *api, Fts5Context *row, sqlite3_context *c, int n,
                          sqlite3_value **v)
{
    double score = 0;

    (void)n, (void)v;
    for (int word = 0; word < api->xPhraseCount(row); word++) {
        Fts5PhraseIter it;
        double sum = 0;
        int column, offset;
        int rc = api->xPhraseFirst(row, word, &it, &column, &offset);

        if (rc != SQLITE_OK) {
            sqlite3_result_error_code(c, rc);
            return;
        }
        for (; column >= 0; api->xPhraseNext(row, &it, &column, &offset))
            sum += 1 / ((1 + 2.0 * column) * (1 + (double)offset / RANK_HALVING_WORDS));
        score += sum / (sum + 1);
    }
    sqlite3_result_double(c, -score);
}

// --- the tokenizer ---

static int tokenizer_create(struct search_tokenizer *t)
{
    const char *definition[] = {SEARCH_TOKENIZER};
    bool was_trusted = db_set_trusted(t->db, true);
    fts5_api *api = NULL;
    sqlite3_stmt *s = NULL;
    void *ctx = NULL;
    int rc = sqlite3_prepare_v2(db_handle(t->db), "SELECT fts5(?1)", -1, &s, NULL);

    if (rc == SQLITE_OK) {
        (void)sqlite3_bind_pointer(s, 1, (void *)&api, "fts5_api_ptr", NULL);
        (void)sqlite3_step(s);
        rc = sqlite3_finalize(s);
    }
    (void)db_set_trusted(t->db, was_trusted);
    if (rc != SQLITE_OK || api == NULL)
        return rc != SQLITE_OK ? rc : SQLITE_ERROR;
    rc = api->xCreateFunction(api, "_leat_rank", NULL, rank_function, NULL);
    if (rc == SQLITE_OK)
        rc = api->xFindTokenizer(api, definition[0], &ctx, &t->ops);
    return rc == SQLITE_OK
               ? t->ops.xCreate(ctx, definition + 1, ARRAY_LEN(definition) - 1, &t->handle)
               : rc;
}

static void tokenizer_free(void *tokenizer)
{
    struct search_tokenizer *t = tokenizer;

    if (t->handle != NULL)
        t->ops.xDelete(t->handle);
    heap_free(t);
}

static int tokenize_words(struct search_tokenizer *t, struct bytes text, word_cb each, void *ctx)
{
    int rc = t->handle == NULL ? tokenizer_create(t) : SQLITE_OK;

    if (rc == SQLITE_OK && text.n > 0)
        rc = t->ops.xTokenize(t->handle, ctx, FTS5_TOKENIZE_AUX, (const char *)text.p, (int)text.n,
                              each);
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

// --- the typed text ---

static int add_typed_word(void *ctx, int flags, const char *folded, int n, int start, int end)
{
    struct typed_words *w = ctx;

    (void)flags;
    if (n == 0) // an accent without a letter
        return SQLITE_OK;
    w->written[w->n] = bytes_of(w->text.p + start, (size_t)(end - start));
    w->folded[w->n++] = arena_copy(&w->arena, bytes_of(folded, (size_t)n));
    w->ends_in_prefix = (size_t)end == w->text.n;
    return w->n < TYPED_WORDS_MAX ? SQLITE_OK : SQLITE_DONE;
}

// FTS5 would list each occurrence in a document once for every repetition of the word.
static bool is_repeated_word(const struct typed_words *w, int i)
{
    for (int k = 0; k < i; k++)
        if (bytes_eq(w->folded[k], w->folded[i]))
            return true;
    return false;
}

// A word has neither quotes nor NULs, since the tokenizer splits at those.
int search_words_quote(struct search_tokenizer *t, struct bytes text, struct buf *out)
{
    struct typed_words w = {.text = text};
    int rc = tokenize_words(t, text, add_typed_word, &w);

    for (int i = 0; i < w.n; i++)
        if (!is_repeated_word(&w, i))
            buf_printf(out, " \"%.*s\"%s", BYTES_FMT(w.written[i]),
                       w.ends_in_prefix && i == w.n - 1 ? "*" : "");
    arena_deinit(&w.arena);
    return rc;
}

// --- excerpts ---

static int add_source_word(void *ctx, int flags, const char *folded, int n, int start, int end)
{
    struct excerpt_source *s = ctx;
    struct source_word word = {.start = (size_t)start, .end = (size_t)end};

    (void)flags;
    for (int i = 0; i < s->typed->n; i++) {
        struct bytes typed = s->typed->folded[i];
        bool is_prefix = s->typed->ends_in_prefix && i == s->typed->n - 1;

        if (bytes_eq(typed, bytes_of(folded, is_prefix ? MIN((size_t)n, typed.n) : (size_t)n)))
            word.matches |= UINT32_C(1) << i;
    }
    ARRAY_PUSH(s->words, s->n, s->cap, word);
    return SQLITE_OK;
}

// Finds the first passage with the most typed words. Each candidate begins shortly before a match.
static void choose_passage(struct excerpt_source *s)
{
    const struct source_word *w = s->words;

    s->last = MIN(s->n, (size_t)EXCERPT_WORDS) - 1;
    for (size_t i = 0; i < s->n && s->score < s->typed->n; i++) {
        if (w[i].matches == 0)
            continue;
        size_t end = MIN(s->n, i - MIN(i, (size_t)EXCERPT_WORDS_BEFORE) + EXCERPT_WORDS);
        size_t first = end - MIN(end, (size_t)EXCERPT_WORDS);
        uint32_t matches = 0;

        while (w[i].start - w[first].start > EXCERPT_BYTES_MAX / 2)
            first++;
        for (size_t k = first; k < end && w[k].start - w[first].start < EXCERPT_BYTES_MAX; k++)
            matches |= w[k].matches;
        if (__builtin_popcount(matches) > s->score) {
            s->score = __builtin_popcount(matches);
            s->first = first;
            s->last = end - 1;
        }
    }
}

static void append_as_html(struct bytes text, size_t from, size_t to, struct buf *out)
{
    static const char *const entities[UINT8_MAX + 1] = {
        ['&'] = "&amp;", ['<'] = "&lt;", ['>'] = "&gt;", ['"'] = "&quot;", ['\''] = "&#39;"};

    for (const uint8_t *p = text.p + from; p < text.p + to; p++)
        if (entities[*p] != NULL && !fail_switch("excerpt_is_not_escaped"))
            buf_append_str(out, entities[*p]);
        else
            buf_append_byte(out, *p);
}

// The first and the last word of a column take the punctuation around them along.
static void append_passage(const struct excerpt_source *s, struct buf *out)
{
    const struct source_word *w = s->words;
    size_t from = s->first == 0 && w->start < EXCERPT_BYTES_MAX / 4 ? 0 : w[s->first].start;
    size_t to = MIN(s->last == s->n - 1 ? s->text.n : w[s->last].end, from + EXCERPT_BYTES_MAX);

    while (to > from && to < s->text.n && (s->text.p[to] & 0xc0) == 0x80) // inside a character
        to--;
    buf_append_str(out, from > 0 ? "…" : "");
    for (size_t i = s->first; i <= s->last && w[i].start < to; i++) {
        if (w[i].matches == 0)
            continue;
        append_as_html(s->text, from, w[i].start, out);
        buf_append_str(out, "<mark>");
        from = MIN(w[i].end, to);
        append_as_html(s->text, w[i].start, from, out);
        buf_append_str(out, "</mark>");
    }
    append_as_html(s->text, from, to, out);
    buf_append_str(out, to < s->text.n || s->is_cut ? "…" : "");
}

// Implements _leat_excerpt(TEXT, COLUMN, ...). Of equally good columns it takes the longer one,
// since a page usually shows the title anyway.
static void excerpt_function(sqlite3_context *c, int n, sqlite3_value **v)
{
    struct search_tokenizer *t = sqlite3_user_data(c);
    struct typed_words typed = {.text = n > 0 ? sql_value_text(v[0]) : BYTES_NULL};
    struct excerpt_source best = {0};
    size_t share = EXCERPT_SOURCE_BYTES_MAX / (size_t)MAX(n - 1, 1);
    struct buf html = BUF_EMPTY;
    // SQLite checks the deadline only between rows, and a row may have many excerpts.
    int rc = db_is_past_deadline(t->db) ? SQLITE_INTERRUPT
                                        : tokenize_words(t, typed.text, add_typed_word, &typed);

    for (int i = 1; i < n && rc == SQLITE_OK; i++) {
        struct excerpt_source s = {.typed = &typed, .text = sql_value_text(v[i])};

        s.is_cut = s.text.n > share;
        if (s.is_cut)
            s.text.n = bytes_utf8_prefix(bytes_of(s.text.p, share));
        rc = tokenize_words(t, s.text, add_source_word, &s);
        choose_passage(&s);
        bool is_better = s.score != best.score ? s.score > best.score : s.n > best.n;
        heap_free(is_better ? best.words : s.words);
        best = is_better ? s : best;
    }
    if (best.n > 0)
        append_passage(&best, &html);
    const char *text = buf_cstr(&html);
    if (rc == SQLITE_OK)
        sqlite3_result_text(c, text, (int)html.n, SQLITE_TRANSIENT);
    else
        sqlite3_result_error_code(c, rc);
    buf_deinit(&html);
    heap_free(best.words);
    arena_deinit(&typed.arena);
}

int search_excerpt_install(struct db *db, struct search_tokenizer **out, struct err *e)
{
    struct search_tokenizer *t = *out = heap_zalloc(sizeof *t);

    t->db = db;
    int rc = sqlite3_create_function_v2(db_handle(db), "_leat_excerpt", -1,
                                        SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY, t,
                                        excerpt_function, NULL, NULL, tokenizer_free);
    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}

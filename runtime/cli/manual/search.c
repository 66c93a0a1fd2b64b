// SPDX-License-Identifier: Apache-2.0
//
// Full-text search of the manual by a linear scan, for terms that are not in its index. It matches
// whole words and their plurals, ignoring case and punctuation, and ranks the sections.
#include <ctype.h>
#include <stdlib.h>

#include "runtime/base/early_return.h"
#include "runtime/cli/manual/manual.h"
#include "runtime/base/array.h"

enum { SECTIONS_SHOWN = 10 };

// How well a paragraph or heading matches the search term, from the worst to the best.
enum rank { NO_MATCH, WORDS_IN_TEXT, PHRASE_IN_TEXT, WORDS_IN_HEADING, PHRASE_IN_HEADING };

struct hit {
    const struct manual_piece *heading;
    enum rank rank; // the best match among the section's heading and paragraphs
    int count;      // the number of matching paragraphs, including the heading
};

const char *manual_normalize(const char *text, struct buf *out)
{
    buf_clear(out);
    for (const char *c = text; *c != 0; c++) {
        if (!isalnum((unsigned char)*c))
            continue;
        if (out->n > 0 && !isalnum((unsigned char)c[-1]))
            buf_append_byte(out, ' ');
        buf_append_byte(out, (uint8_t)tolower((unsigned char)*c));
    }
    return buf_cstr(out);
}

// Returns whether `text` contains `words` as whole words, optionally with a plural "s".
static bool contains(const char *text, struct bytes words)
{
    for (const char *at = text; (at = memmem(at, strlen(at), words.p, words.n)) != NULL; at++) {
        const char *end = at + words.n + (at[words.n] == 's');

        if ((at == text || at[-1] == ' ') && (*end == ' ' || *end == 0))
            return true;
    }
    return false;
}

static enum rank rank_of(const char *text, const char *phrase, bool is_heading)
{
    if (contains(text, bytes_str(phrase)))
        return is_heading ? PHRASE_IN_HEADING : PHRASE_IN_TEXT;
    for (const char *word = phrase; *word != 0; word += strspn(word, " ")) {
        size_t n = strcspn(word, " ");

        if (!contains(text, bytes_of(word, n)))
            return NO_MATCH;
        word += n;
    }
    return is_heading ? WORDS_IN_HEADING : WORDS_IN_TEXT;
}

static int best_first(const void *a, const void *b)
{
    const struct hit *x = a, *y = b;

    if (x->rank != y->rank)
        return (int)y->rank - (int)x->rank;
    return x->count != y->count ? y->count - x->count : (int)(x->heading - y->heading);
}

static void append_hits(const struct hit *hits, size_t n, const char *term, struct buf *out)
{
    buf_printf(out, "No entry is named \"%s\". These sections mention it:\n\n", term);
    for (size_t i = 0; i < n && i < SECTIONS_SHOWN; i++) {
        const struct manual_piece *h = hits[i].heading;

        buf_printf(out, "  leat docs %-29s %.*s\n", h->page, (int)strcspn(h->text, "\n"), h->text);
    }
    if (n > SECTIONS_SHOWN)
        buf_printf(out, "  and %zu more\n", n - SECTIONS_SHOWN);
}

void manual_search(const struct manual *m, const char *term, struct buf *out)
{
    SCOPED(buf_deinit) struct buf storage = BUF_EMPTY, text = BUF_EMPTY;
    const char *phrase = manual_normalize(term, &storage);
    const struct manual_piece *heading = m->pieces;
    struct hit *hits = NULL;
    size_t n = 0, cap = 0;

    for (const struct manual_piece *p = m->pieces; *phrase != 0 && p < m->pieces + m->n; p++) {
        if (p->kind != PIECE_HEADING && p->kind != PIECE_TEXT)
            continue;
        heading = p->kind == PIECE_HEADING ? p : heading;
        struct hit found = {heading,
                            rank_of(manual_normalize(p->text, &text), phrase, p == heading), 0};

        // A term without spaces, such as "at-least-once", matches only as a phrase.
        bool scattered = found.rank == WORDS_IN_TEXT || found.rank == WORDS_IN_HEADING;
        if (found.rank == NO_MATCH || (scattered && strchr(term, ' ') == NULL))
            continue;
        if (n == 0 || hits[n - 1].heading != heading)
            ARRAY_PUSH(hits, n, cap, found);
        hits[n - 1].count++;
        if (found.rank > hits[n - 1].rank)
            hits[n - 1].rank = found.rank;
    }
    if (n > 0) {
        qsort(hits, n, sizeof *hits, best_first);
        append_hits(hits, n, term, out);
    }
    heap_free(hits);
}

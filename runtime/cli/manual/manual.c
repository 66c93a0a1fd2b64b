// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/manual/manual.h"

#include <ctype.h>

#include "runtime/base/array.h"
#include "runtime/base/early_return.h"
#include "runtime/record/batch.h"

enum { MANUAL_BYTES_MAX = 16 << 20 };

extern const unsigned char manual_gzipped[];
extern const size_t manual_gzipped_size;

static const char *next_field(const struct manual *m, size_t *pos)
{
    const char *field = (const char *)m->stored.p + *pos;

    ASSERT(*pos < m->stored.n);
    *pos += strlen(field) + 1;
    return field;
}

int manual_open(struct manual *m, struct err *e)
{
    *m = (struct manual){0};
    int rc = codec_inflate(CODEC_GZIP, bytes_of(manual_gzipped, manual_gzipped_size),
                           MANUAL_BYTES_MAX, &m->stored, e);
    for (size_t pos = 0; rc == 0 && pos < m->stored.n;) {
        struct manual_piece p;
        p.kind = (enum piece_kind)next_field(m, &pos)[0];
        p.page = next_field(m, &pos);
        p.section = next_field(m, &pos);
        p.key = next_field(m, &pos);
        p.text = next_field(m, &pos);
        ARRAY_PUSH(m->pieces, m->n, m->cap, p);
    }
    return rc;
}

void manual_deinit(struct manual *m)
{
    buf_deinit(&m->stored);
    heap_free(m->pieces);
}

static bool is_content(const struct manual_piece *p)
{
    return p->kind == PIECE_HEADING || p->kind == PIECE_TEXT;
}

static bool is_reference(const struct manual_piece *p)
{
    return is_content(p) && bytes_starts(bytes_str(p->page), BYTES_LIT("reference/"));
}

// Tests whether each section of the piece's page explains the term that is its heading.
static bool has_entries(const struct manual_piece *p)
{
    return is_reference(p) ||
           (is_content(p) && bytes_starts(bytes_str(p->page), BYTES_LIT("diagnostics/")));
}

void manual_contents(const struct manual *m, struct buf *out)
{
    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++)
        if (p->kind == PIECE_CONTENTS)
            buf_append_str(out, p->text);
}

static void append_section(const struct manual *m, const char *term, struct buf *out)
{
    for (size_t i = 0; i < m->n; i++)
        if (has_entries(&m->pieces[i]) && strcmp(m->pieces[i].section, term) == 0)
            buf_printf(out, "%s\n", m->pieces[i].text);
}

static void append_glossary(const struct manual *m, const char *term, struct buf *out)
{
    SCOPED(buf_deinit) struct buf storage = BUF_EMPTY;
    const char *key = manual_normalize(term, &storage);

    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++)
        if (p->kind == PIECE_GLOSSARY && strcmp(p->key, key) == 0)
            buf_printf(out, "%s\n", p->text);
}

// Tests whether a link's anchor, such as "#late-records", has the letters and digits of `heading`.
static bool is_anchor_of(const char *anchor, const char *heading)
{
    for (; *anchor != 0 || *heading != 0;) {
        bool a = *anchor == 0 || isalnum((uint8_t)*anchor);
        bool h = *heading == 0 || isalnum((uint8_t)*heading);

        if (a && h && tolower((uint8_t)*anchor) != tolower((uint8_t)*heading))
            return false;
        anchor += !a || h;
        heading += !h || a;
    }
    return true;
}

// Appends a page, starting at the heading that `anchor` names if there is one.
static void append_page(const struct manual *m, const struct manual_piece *name, const char *anchor,
                        struct buf *out)
{
    size_t start = out->n;

    if (name->text[0] != 0)
        buf_printf(out, "%s\n", name->text);
    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++)
        if (is_content(p) && strcmp(p->page, name->page) == 0) {
            if (p->kind == PIECE_HEADING && *anchor != 0 && is_anchor_of(anchor, p->text)) {
                out->n = start;
                anchor = "";
            }
            buf_printf(out, "%s\n", p->text);
        }
}

// Appends the manual pages named `term`, which may be a link such as "../jobs/time.md#watermarks".
// If `mention` is set, a long page is only referred to instead of being printed.
static void append_pages(const struct manual *m, const char *term, bool mention, struct buf *out)
{
    term += strspn(term, "./");
    term += strncmp(term, "docs/", 5) == 0 ? 5 : 0;
    size_t n = strcspn(term, "#");
    bool is_file = n > 3 && strncmp(term + n - 3, ".md", 3) == 0;
    struct bytes name = bytes_of(term, is_file ? n - 3 : n);

    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++) {
        if (p->kind != PIECE_NAME || !bytes_eq_str(name, p->key))
            continue;
        if (mention)
            buf_printf(out, "See also `leat docs %s`.\n\n", p->page);
        else
            append_page(m, p, term + n, out);
        if (is_file) // a name with ".md" means only the first page of that name
            return;
    }
}

void manual_look_up(const struct manual *m, const char *term, struct buf *out)
{
    size_t start = out->n;

    if (term[0] == 0)
        return;
    append_section(m, term, out);
    bool in_reference = out->n > start;

    append_glossary(m, term, out);
    append_pages(m, term, in_reference, out);
    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++) {
        bool of_word = is_reference(p) && p->section[0] != 0 && strchr(p->section, ' ') == NULL;
        if (p->kind == PIECE_TEXT && strcmp(p->key, term) == 0 && strcmp(p->section, term) != 0)
            buf_printf(out, "In `leat docs %s`:\n%s\n", of_word ? p->section : p->page, p->text);
    }
}

void manual_offer(const struct manual *m, struct candidates *o)
{
    for (const struct manual_piece *p = m->pieces; p < m->pieces + m->n; p++) {
        if (has_entries(p) && strchr(p->section, ' ') == NULL)
            candidates_add(o, bytes_str(p->section));
        if (p->kind != PIECE_MAN && strchr(p->key, ' ') == NULL)
            candidates_add(o, bytes_str(p->key));
    }
}

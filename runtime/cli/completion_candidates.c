// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/completion_candidates.h"

#include "runtime/base/early_return.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/base/array.h"

void candidates_init(struct candidates *o, struct bytes typed)
{
    *o = (struct candidates){.typed = typed};
}

void candidates_deinit(struct candidates *o)
{
    heap_free(o->words);
    arena_deinit(&o->arena);
}

static bool is_plain(struct bytes word)
{
    SCOPED(buf_deinit) struct buf shown = BUF_EMPTY;

    escape_append(&shown, word, ESCAPE_LINE);
    bool plain = shown.n == word.n;
    return plain;
}

void candidates_add(struct candidates *o, struct bytes word)
{
    size_t i = o->n;

    if (word.n == 0 || !bytes_starts(word, o->typed) || !is_plain(word))
        return;
    while (i > 0 && bytes_cmp(bytes_str(o->words[i - 1]), word) > 0)
        i--;
    if (i > 0 && bytes_eq_str(word, o->words[i - 1]))
        return;
    ARRAY_RESERVE(o->words, o->cap, o->n + 1);
    memmove(&o->words[i + 1], &o->words[i], (o->n++ - i) * sizeof *o->words);
    o->words[i] = (const char *)arena_copy(&o->arena, word).p;
}

void candidates_add_all(struct candidates *o, const char *const *words)
{
    for (; *words != NULL; words++)
        candidates_add(o, bytes_str(*words));
}

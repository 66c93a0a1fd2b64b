// SPDX-License-Identifier: Apache-2.0
//
// Two JSON Schemas with a newline between them are compared: no crash, each reads itself, and what
// the strict policy allows the lenient one allows too.
#include <stdlib.h>

#include "runtime/schema/schema.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum verdict { READS, REFUSES, GIVES_UP };

static enum verdict compare(const struct schema *reader, const struct schema *writer,
                            enum schema_policy policy)
{
    struct arena arena;
    struct findings f = {.arena = &arena};

    arena_init(&arena);
    int rc = schema_reads(reader, writer, policy, &f, NULL);
    arena_deinit(&arena);
    if (rc != 0 && rc != LEAT_ELIMIT)
        abort();
    return rc != 0 ? GIVES_UP : findings_refuse(&f) ? REFUSES : READS;
}

// NULL if the text is no schema. It is parsed twice, so that no node is compared with itself.
static const struct schema *parse(struct bytes text, struct arena *a)
{
    struct schema_text t = {.kind = SCHEMA_JSON, .text = text};
    const struct schema *s = NULL, *again = NULL;

    if (schema_parse(&t, SCHEMA_AS_STORED, a, &s, NULL) != 0)
        return NULL;
    if (schema_parse(&t, SCHEMA_AS_STORED, a, &again, NULL) != 0 ||
        compare(s, again, SCHEMA_STRICT) == REFUSES)
        abort();
    return s;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    struct arena arena;

    if (newline == NULL)
        return 0;
    arena_init(&arena);

    size_t n = (size_t)(newline - data);
    const struct schema *old = parse(bytes_of(data, n), &arena);
    const struct schema *new = parse(bytes_of(newline + 1, size - n - 1), &arena);
    if (old != NULL && new != NULL && compare(new, old, SCHEMA_LENIENT) == REFUSES &&
        compare(new, old, SCHEMA_STRICT) == READS)
        abort();
    arena_deinit(&arena);
    return 0;
}

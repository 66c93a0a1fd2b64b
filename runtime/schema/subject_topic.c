// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/subject_topic.h"

#include "runtime/base/assert.h"

struct bytes subject_topic(struct bytes subject)
{
    static const struct bytes suffixes[] = {BYTES_LIT("-key"), BYTES_LIT("-value")};

    for (const struct bytes *s = suffixes; s < suffixes + ARRAY_LEN(suffixes); s++)
        if (subject.n > s->n && memcmp(subject.p + subject.n - s->n, s->p, s->n) == 0)
            return bytes_of(subject.p, subject.n - s->n);
    return BYTES_NULL;
}

struct bytes subject_context(const char *subject)
{
    const char *end = subject != NULL && strncmp(subject, ":.", 2) == 0 && subject[2] != ':'
                          ? strchr(subject + 2, ':')
                          : NULL;

    return end != NULL ? bytes_of(subject, (size_t)(end + 1 - subject)) : BYTES_LIT("");
}

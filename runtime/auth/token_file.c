// SPDX-License-Identifier: Apache-2.0
//
// Parser for a file of token hashes: one line of token_format for each token. Empty lines and lines
// that start with "#" are ignored.
#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/random.h"

static void remove_entry(void *changes, struct access_entry entry)
{
    access_changes_add(changes, (struct access_entry){entry.key, BYTES_NULL});
}

// Adds a line's token to `changes`. `seen` has the names and ids of the earlier lines.
static int read_line(struct bytes line, struct hashmap *seen, struct access_changes *changes,
                     struct err *e)
{
    char id[TOKEN_ID_LENGTH + 1] = " "; // no name starts with a space
    struct token t;

    while (line.n > 0 && (line.p[line.n - 1] == '\r' || line.p[line.n - 1] == ' '))
        line.n--;
    if (line.n == 0 || line.p[0] == '#')
        return 0;
    if (token_parse(line, &t, e) != 0)
        return LEAT_EINVAL;
    memcpy(id + 1, t.id, TOKEN_ID_LENGTH);
    if (hashmap_put(seen, bytes_str(t.name), seen) != NULL ||
        hashmap_put(seen, bytes_of(id, sizeof id), seen) != NULL)
        return err_set(e, LEAT_EINVAL, "the name or id of the token %s is used twice", t.name);
    if (seen->n / 2 > TOKENS_MAX)
        return err_set(e, LEAT_EINVAL, "there are more than %d tokens", TOKENS_MAX);
    access_changes_put_token(changes, &t);
    return 0;
}

int authorizer_load_tokens(struct authorizer *a, struct bytes text, struct err *e)
{
    struct access_changes changes;
    struct hashmap seen;
    int rc = 0;

    access_changes_init(&changes);
    hashmap_init(&seen, random_entropy_u64());
    authorizer_each(a, ACCESS_TOKEN, remove_entry, &changes);
    for (size_t at = 0, number = 1; at < text.n && rc == 0; number++) {
        const uint8_t *end = memchr(text.p + at, '\n', text.n - at);
        size_t length = end != NULL ? (size_t)(end - text.p) - at : text.n - at;

        if (read_line(bytes_of(text.p + at, length), &seen, &changes, e) != 0)
            rc = err_wrap(e, LEAT_EINVAL, "line %zu", number);
        at += length + 1;
    }
    if (rc == 0)
        authorizer_apply(a, changes.items, changes.n);
    hashmap_deinit(&seen);
    access_changes_deinit(&changes);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
//
// Parser for a file of token hashes: the lines of token_format for each token. Empty lines and
// other lines that start with "#" are ignored.
#include <ctype.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/edited_text.h"
#include "runtime/base/random.h"

static void remove_entry(void *changes, struct access_entry entry)
{
    access_changes_add(changes, (struct access_entry){entry.key, BYTES_NULL});
}

// Takes a line from `rest`, and returns it without trailing white space.
static struct bytes take_line(struct bytes *rest)
{
    const uint8_t *end = memchr(rest->p, '\n', rest->n);
    struct bytes line = bytes_of(rest->p, end != NULL ? (size_t)(end - rest->p) : rest->n);

    *rest = end != NULL ? bytes_of(end + 1, rest->n - line.n - 1) : BYTES_LIT("");
    while (line.n > 0 && isspace(line.p[line.n - 1]))
        line.n--;
    return line;
}

// Adds an id to `seen`, and returns whether it was there.
static bool is_repeated_id(struct hashmap *seen, const char *id)
{
    char key[TOKEN_ID_LENGTH + 1] = " "; // no name starts with a space

    memcpy(key + 1, id, TOKEN_ID_LENGTH);
    return hashmap_put(seen, bytes_of(key, sizeof key), seen) != NULL;
}

// Adds the token of `line` to `changes`. `rest` has the later lines, and `seen` the names and ids
// of the earlier ones.
static int read_token(struct bytes line, struct bytes rest, struct hashmap *seen,
                      struct access_changes *changes, struct err *e)
{
    struct buf stored = BUF_EMPTY;
    struct token t;

    buf_append_bytes(&stored, line);
    if (bytes_starts(rest, BYTES_LIT(TOKEN_PREVIOUS_PREFIX))) {
        buf_append_byte(&stored, '\n');
        buf_append_bytes(&stored, take_line(&rest));
    }
    int rc = token_parse(buf_bytes(&stored), &t, e);

    buf_deinit(&stored);
    if (rc != 0)
        return rc;
    if (hashmap_put(seen, bytes_str(t.name), seen) != NULL || is_repeated_id(seen, t.id) ||
        (t.previous.id[0] != 0 && is_repeated_id(seen, t.previous.id)))
        return err_set(e, LEAT_EINVAL, "the name or id of the token %s is used twice", t.name);
    access_changes_put_token(changes, &t);
    return 0;
}

int authorizer_load_tokens(struct authorizer *a, struct bytes text, struct err *e)
{
    struct access_changes changes;
    struct hashmap seen;
    int rc = 0;

    text = edited_text_skip_bom(text);
    access_changes_init(&changes);
    hashmap_init(&seen, random_entropy_u64());
    authorizer_each(a, ACCESS_TOKEN, remove_entry, &changes);
    for (size_t number = 1, n_tokens = 0; text.n > 0 && rc == 0; number++) {
        struct bytes line = take_line(&text);

        if (line.n == 0 || line.p[0] == '#')
            continue;
        rc = read_token(line, text, &seen, &changes, e);
        if (rc == 0 && ++n_tokens > TOKENS_MAX)
            rc = err_set(e, LEAT_EINVAL, "there are more than %d tokens", TOKENS_MAX);
        if (rc != 0)
            rc = err_wrap(e, LEAT_EINVAL, "line %zu", number);
    }
    if (rc == 0)
        authorizer_apply(a, changes.items, changes.n);
    hashmap_deinit(&seen);
    access_changes_deinit(&changes);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/peer/peer_secret.h"

#include <ctype.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/edited_text.h"
#include "runtime/base/hex.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"
#include "runtime/io/file.h"
#include "runtime/io/file_replace.h"

#define KEY_PREFIX "leat-key-sha256:"

enum {
    SECRET_BYTES_MIN = 32,
    SECRET_BYTES_MAX = 4096,
    RANDOM_BYTES = 32,
    NAME_BYTES = 4,
    LINE_SIZE = sizeof KEY_PREFIX + TLS_PEER_KEY_DIGITS,
};

// A file as the lines of a list. A file that is no list has the one line with its key.
struct secrets {
    char lines[PEER_SECRETS_MAX][LINE_SIZE];
    size_t n;
    struct tls_peer_key of_file; // the key of the whole file
};

static void generate(char line[LINE_SIZE])
{
    uint8_t random[RANDOM_BYTES];

    random_entropy(random, sizeof random);
    hex_write(bytes_of(random, sizeof random), line);
    crypto_wipe(random, sizeof random);
}

static void derive_key(struct bytes secret, struct tls_peer_key *out)
{
    uint8_t key[CRYPTO_SHA256_BYTES];

    crypto_digest(CRYPTO_SHA256, secret, key);
    hex_write(bytes_of(key, sizeof key), out->digits);
    crypto_wipe(key, sizeof key);
}

// --- reading ---

// Drops trailing white space, since editors change it.
static struct bytes trimmed(struct bytes text)
{
    while (text.n > 0 && isspace(text.p[text.n - 1]))
        text.n--;
    return text;
}

static bool is_line_of_list(struct bytes line)
{
    size_t at = bytes_starts(line, BYTES_LIT(KEY_PREFIX)) ? strlen(KEY_PREFIX) : 0;
    bool fits = line.n == at + TLS_PEER_KEY_DIGITS;

    for (; fits && at < line.n; at++)
        fits = hex_digit(line.p[at]) >= 0 && !isupper(line.p[at]);
    return fits;
}

// Returns false if the text is no list.
static bool parse_list(struct bytes text, struct secrets *out)
{
    for (size_t at = 0; at < text.n;) {
        const uint8_t *end = memchr(text.p + at, '\n', text.n - at);
        size_t length = end != NULL ? (size_t)(end - text.p) - at : text.n - at;
        struct bytes line = trimmed(bytes_of(text.p + at, length));

        at += length + 1;
        if (line.n == 0)
            continue;
        if (!is_line_of_list(line) || out->n == PEER_SECRETS_MAX)
            return false;
        snprintf(out->lines[out->n++], LINE_SIZE, "%.*s", BYTES_FMT(line));
    }
    return true;
}

// Changes the bytes of `file`.
static int parse(struct buf *file, struct secrets *out, struct err *e)
{
    struct bytes text = buf_bytes(file);
    struct tls_peer_key key;

    if (text.n > SECRET_BYTES_MAX)
        return err_set(e, LEAT_EUSAGE, "it is larger than %d bytes", SECRET_BYTES_MAX);
    text = trimmed(text);
    if (text.n < SECRET_BYTES_MIN)
        return err_set(e, LEAT_EUSAGE, "it has %zu bytes, and needs at least %d", text.n,
                       SECRET_BYTES_MIN);
    derive_key(text, &out->of_file);
    if (bytes_is_utf8(text)) // in a binary secret, every byte counts
        text.n = edited_text_normalize(file->p, text.n);
    if (!parse_list(text, out)) {
        derive_key(text, &key);
        snprintf(out->lines[0], LINE_SIZE, KEY_PREFIX "%s", key.digits);
        out->n = 1;
        crypto_wipe(&key, sizeof key);
    }
    return 0;
}

static int read_file(const char *path, struct secrets *out, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = crypto_load(e);

    *out = (struct secrets){0};
    if (rc == 0)
        rc = io_file_load(path, SECRET_BYTES_MAX + 1, &text, e);
    if (rc == 0)
        rc = parse(&text, out, e);
    if (text.p != NULL)
        crypto_wipe(text.p, text.cap);
    buf_deinit(&text);
    return rc == 0 ? 0
                   : err_wrap(e, rc, "--secret %s (`leat nodes secret FILE` creates one)", path);
}

int peer_secret_load(const char *path, struct tls_peer_key_list *out, struct err *e)
{
    struct secrets s;
    int rc = read_file(path, &s, e);

    *out = (struct tls_peer_key_list){.n = s.n};
    for (size_t i = 0; i < s.n; i++) {
        if (bytes_starts(bytes_str(s.lines[i]), BYTES_LIT(KEY_PREFIX)))
            memcpy(out->at[i].digits, s.lines[i] + strlen(KEY_PREFIX), TLS_PEER_KEY_DIGITS);
        else
            derive_key(bytes_str(s.lines[i]), &out->at[i]);
    }
    out->has_fallback = rc == 0 && strcmp(out->at[0].digits, s.of_file.digits) != 0;
    if (out->has_fallback)
        out->at[out->n++] = s.of_file;
    crypto_wipe(&s, sizeof s);
    return rc;
}

struct peer_secret_names peer_secret_names(const struct tls_peer_key_list *list)
{
    struct peer_secret_names names = {0};
    uint8_t digest[CRYPTO_SHA256_BYTES];
    char *at = names.text;

    for (size_t i = 0; i < list->n - list->has_fallback; i++) {
        if (i > 0)
            *at++ = ' ';
        crypto_digest(CRYPTO_SHA256, bytes_str(list->at[i].digits), digest);
        hex_write(bytes_of(digest, NAME_BYTES), at);
        at += strlen(at);
    }
    return names;
}

// --- writing ---

int peer_secret_create(const char *path, struct err *e)
{
    char line[LINE_SIZE] = "";
    int rc = 0;

    generate(line);
    line[strlen(line)] = '\n';
    if (!io_file_write(path, bytes_str(line), PLAIN_NEW | PLAIN_PRIVATE | PLAIN_SYNC))
        rc = errno != EEXIST ? err_errno(e, errno, "cannot write %s", path)
                             : err_set(e, LEAT_EEXISTS,
                                       "%s exists, and processes may be using it: remove it "
                                       "first, or choose another name",
                                       path);
    crypto_wipe(line, sizeof line);
    return rc;
}

static int take_step(struct secrets *s, enum peer_secret_step step, struct err *e)
{
    char last[LINE_SIZE];

    if (step == PEER_SECRET_ADD && s->n == PEER_SECRETS_MAX)
        return err_set(e, LEAT_ELIMIT, "it has %d secrets, which is the limit: use --prune first",
                       PEER_SECRETS_MAX);
    if (step == PEER_SECRET_PROMOTE && s->n == 1)
        return err_set(e, LEAT_EINVAL, "it has only one secret: use --add first");
    if (step == PEER_SECRET_ADD) {
        generate(s->lines[s->n++]);
    } else if (step == PEER_SECRET_PROMOTE) {
        memcpy(last, s->lines[s->n - 1], LINE_SIZE);
        memmove(s->lines + 1, s->lines, (s->n - 1) * LINE_SIZE);
        memcpy(s->lines[0], last, LINE_SIZE);
        crypto_wipe(last, sizeof last);
    } else {
        s->n = 1;
    }
    return 0;
}

// Replaces the file that `path` leads to, so that a symbolic link stays.
static int write_file(const char *path, const struct secrets *s, struct err *e)
{
    char text[sizeof s->lines + 1] = "", resolved[PATH_MAX], temporary[PATH_MAX + sizeof ".tmp"];
    size_t n = 0;

    if (realpath(path, resolved) == NULL)
        return err_errno(e, errno, "cannot find %s", path);
    snprintf(temporary, sizeof temporary, "%s.tmp", resolved);
    for (size_t i = 0; i < s->n; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s\n", s->lines[i]);
    int rc = plain_replace(resolved, temporary, bytes_of(text, n),
                           REPLACE_KEEP_OWNER | REPLACE_KEEP_MODE, e);

    crypto_wipe(text, sizeof text);
    return rc == 0 ? io_file_sync(dirname(resolved), e) : rc;
}

int peer_secret_edit(const char *path, enum peer_secret_step step, struct err *e)
{
    struct secrets s;
    int rc = read_file(path, &s, e);

    if (rc == 0 && (rc = take_step(&s, step, e)) != 0)
        rc = err_wrap(e, rc, "%s", path);
    if (rc == 0)
        rc = write_file(path, &s, e);
    crypto_wipe(&s, sizeof s);
    return rc;
}

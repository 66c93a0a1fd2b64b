// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the parser and the verifier of JSON Web Tokens. The private keys have signed nothing and
// are gone, so no token may be accepted.
//
// The input is tried as it is, and with each line encoded as a part of a token, so that mutations
// reach the JSON.
#include <stdlib.h>

#include "runtime/auth/jwt.h"
#include "runtime/auth/jwt_verifier.h"
#include "runtime/base/base64.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/clock.h"
#include "runtime/base/listener_config.h"
#include "runtime/base/thread_wakeup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char keys[] =
    "{\"keys\":[{\"x\":\"k44JSwQZ9D94nDFPTUw4aTixNAw0JwUK4atGuZjHpkY\",\"kty\":\"OKP\",\"crv\":\"E"
    "d25519\",\"kid\":\"a\"},{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"j-"
    "3ipcGmD5FlHyqktOXYim22Jg87Gy"
    "fFQ0krVPwgTsw\",\"y\":\"zs_NnMftguKUPwuddwR0DbT-9wByKtWao17-kqKqUcU\"}]}";

static void require(bool condition)
{
    if (!condition)
        abort();
}

static struct jwt_verifier *new_verifier(void)
{
    static const struct jwt_settings settings = {"i", "a", .keys_url = "url"};
    static struct clock_fake clock;
    static struct wakeup wakeup;

    clock_fake_init(&clock, 1000000);
    wakeup_init(&wakeup);
    struct jwt_verifier *v = jwt_verifier_new(&settings, &clock.base, &wakeup);

    require(jwt_keys_begin_fetch(v) == 0 &&
            jwt_keys_end_fetch(v, bytes_str(keys), &(struct err){0}) == 0);
    return v;
}

static void try_token(struct bytes token)
{
    static struct jwt_verifier *verifier;
    struct arena a = {0};
    struct jwt_user user;
    struct jwt t;

    if (verifier == NULL)
        verifier = new_verifier();
    if (jwt_parse(token, &a, &t, NULL) == 0)
        require(jwt_has_form(token) && t.algorithm != NULL && t.claims.type == VALUE_DOC_OBJECT &&
                token.p[t.signed_part.n] == '.' && t.subject.n > 0 &&
                t.subject.n <= JWT_SUBJECT_BYTES_MAX && t.expires_ms >= 0 &&
                memchr(t.subject.p, 0, t.subject.n) == NULL);
    require(jwt_verify(verifier, token, -1, &a, &user, NULL) == LEAT_EINVAL);
    arena_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest = bytes_of(data, size);
    struct buf token = BUF_EMPTY;

    try_token(rest);
    for (int i = 0; i < 3; i++) {
        base64_append(&token, i < 2 ? bytes_take_until(&rest, '\n') : rest);
        while (token.n > 0 && token.p[token.n - 1] == '=')
            token.n--;
        if (i < 2)
            buf_append_byte(&token, '.');
    }
    for (size_t i = 0; i < token.n; i++)
        token.p[i] = token.p[i] == '+' ? '-' : token.p[i] == '/' ? '_' : token.p[i];
    try_token(buf_bytes(&token));
    buf_deinit(&token);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the tokens of a SASL exchange: no crash, and nobody logs in. The first byte selects
// the mechanism, and a newline separates the tokens. "$" in the second token stands for the
// challenge's nonce, which the fuzzer could not guess.
#include <stdlib.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/auth/sasl.h"
#include "runtime/base/random.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// Creates an authorizer in which "user" has credentials that no password matches.
static struct authorizer *create_users(void)
{
    struct authorizer *users = authorizer_new();
    struct access_changes changes;

    access_changes_init(&changes);
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        struct scram_credential c = {
            .mechanism = m, .iterations = SCRAM_ITERATIONS_MIN, .salt_size = SCRAM_SALT_SIZE};

        random_entropy(c.stored_key, sizeof c.stored_key);
        access_changes_put_credential(&changes, BYTES_LIT("user"), &c);
    }
    authorizer_apply(users, changes.items, changes.n);
    access_changes_deinit(&changes);
    return users;
}

// Steps with a copy of exactly the token's size, so that a read past its end is detected.
static enum sasl_result step(struct sasl *s, struct bytes token)
{
    uint8_t *copy = token.n > 0 ? malloc(token.n) : NULL;

    if (copy != NULL)
        memcpy(copy, token.p, token.n);
    enum sasl_result result = sasl_step(s, bytes_of(copy, token.n));

    free(copy);
    if (result == SASL_ACCEPTED || s->principal.name[0] != 0 ||
        (result == SASL_REFUSED) != (s->reason != NULL))
        abort();
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct authorizer *users;

    if (users == NULL)
        users = create_users();
    if (size == 0)
        return 0;
    struct sasl s = {.mechanism = data[0] % SASL_MECHANISMS,
                     .users = users,
                     .host = "127.0.0.1",
                     .admin_token = "no first token has a \n"};
    const uint8_t *end = data + size;
    const uint8_t *newline = memchr(data + 1, '\n', size - 1);
    const uint8_t *first_end = newline != NULL ? newline : end;
    struct buf second = BUF_EMPTY;

    if (step(&s, bytes_of(data + 1, (size_t)(first_end - data - 1))) == SASL_CHALLENGE &&
        newline != NULL) {
        for (const uint8_t *p = newline + 1; p < end; p++)
            buf_append_bytes(&second, *p == '$' ? buf_bytes(&s.scram.nonce) : bytes_of(p, 1));
        if (step(&s, buf_bytes(&second)) != SASL_REFUSED)
            abort();
    }
    buf_deinit(&second);
    sasl_deinit(&s);
    return 0;
}

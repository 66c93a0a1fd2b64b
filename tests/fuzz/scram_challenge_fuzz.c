// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the parser of a SCRAM server's challenge, which commands receive from a remote broker.
#include "runtime/client/kafka_wire_login.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_challenge c;
    struct arena a;

    arena_init(&a);
    if (wire_challenge_parse(bytes_of(data, size), "own", &a, &c)) {
        ASSERT(memcmp(data, "r=own", 5) == 0 && strchr(c.nonce, ',') == NULL);
        ASSERT(c.salt.n < size && c.iterations >= 4096 && c.iterations <= UINT32_MAX);
    }
    arena_deinit(&a);
    return 0;
}

// SPDX-License-Identifier: Apache-2.0
//
// Fuzzes the parser of distinguished names, which reads the subjects of client certificates.
#include "runtime/io/x500_name.h"

#include "runtime/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = BUF_EMPTY;

    if (x500_name_format(bytes_of(data, size), &text))
        ASSERT(strlen(buf_cstr(&text)) == text.n && bytes_is_utf8(buf_bytes(&text)));
    buf_deinit(&text);
    return 0;
}

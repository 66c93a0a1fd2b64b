// SPDX-License-Identifier: Apache-2.0
//
// Removes what editors and version control add to a text file: a UTF-8 byte order mark, CRLF line
// ends, and blanks around a single value. Readers of files that a person may have edited use this.
#ifndef LEAT_BASE_EDITED_TEXT_H
#define LEAT_BASE_EDITED_TEXT_H

#include "runtime/base/bytes.h"

// Returns the text without a leading byte order mark.
struct bytes edited_text_skip_bom(struct bytes text);
// Removes the mark and converts CRLF to LF, in place. Returns the new length, and fills the bytes
// after it with zeros.
size_t edited_text_normalize(void *text, size_t n);
// Returns the text without the mark, and without white space at either end.
struct bytes edited_text_trim(struct bytes text);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// The `next` of a list, which comes back as `after`. It is often a name, and a name may have bytes
// that JSON, a header or a parameter cannot carry. Such a cursor travels as "~" and the hexadecimal
// digits of its bytes. If it came back changed, the client would miss items or never reach the end.
#ifndef LEAT_HTTP_CURSOR_H
#define LEAT_HTTP_CURSOR_H

#include "runtime/http/call.h"

// Appends the member `next` to a JSON object that is open. BYTES_NULL says that the list ends.
void http_cursor_put(struct buf *out, struct bytes next);
// Sets the header Leat-Next. `next` is the text of that member.
void http_cursor_header(struct http_call *c, struct bytes next);
// The bytes that a parameter `after` stands for. They end in a NUL if `after` does.
struct bytes http_cursor_read(struct bytes after, struct arena *a);

#endif

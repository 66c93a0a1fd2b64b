// SPDX-License-Identifier: Apache-2.0
//
// The wire format of the peer port, without I/O. A frame is a big-endian 32-bit length, a type byte
// and the fields of that type. A connection carries one request at a time:
//
//   dialer    HELLO          REQUEST                                              REQUEST …
//   listener         HELLO            HEAD  DATA …  END  (or REFUSED, and close)
//
// ALIVE may come between any two frames of a response. HELLO and REFUSED never change their form,
// so that any two releases can agree on a version, or say why they cannot.
#ifndef LEAT_PEER_PEER_FRAMES_H
#define LEAT_PEER_PEER_FRAMES_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"
#include "runtime/base/formats.h"

#define PEER_VERSION VERSION_OF(PEER_PROTOCOL)
enum {
    PEER_VERSION_OLDEST = 1,
    // What a connection is for. After HELLO, all but the first have frames of their own, which
    // peer_channel.h carries.
    PEER_SERVICE_REQUESTS = 1,
    PEER_SERVICE_RAFT = 2,
    PEER_SERVICE_RECORDS = 3,
    PEER_SERVICES_END,
    PEER_HELLO_BYTES_MAX = 1024,
    PEER_FRAME_BYTES_MAX = 64 * 1024 * 1024,
};

enum peer_frame_type {
    PEER_HELLO = 1, // "leat", oldest version (2), newest version (2), service (1), ignored bytes
    PEER_REFUSED,   // a sentence; the request, if any, had no effect
    PEER_REQUEST,   // cluster, verb, target, headers and caller, each with its length (4); the body
    PEER_HEAD,      // status (2), is a stream (1), the headers
    PEER_DATA,      // a piece of the body
    PEER_END,       // the body is complete (1)
    PEER_ALIVE,     // a heartbeat
};

// A frame. Only the fields of its type are used, and decoded ones point into the frame's bytes.
struct peer_frame {
    enum peer_frame_type type;
    int oldest, newest, service;
    const char *cluster, *verb, *target; // strings that include their NUL on the wire
    struct bytes headers, caller;        // lists of name, NUL, value, NUL
    struct bytes body;                   // the rest of REFUSED, REQUEST and DATA
    int status;
    bool is_stream, is_complete;
};

struct peer_request;

// Returns the frame for a request, with its defaults and without a cluster. The frame points into
// the request, and into the empty buffer `headers`.
struct peer_frame peer_request_frame(const struct peer_request *r, struct buf *headers);
// Appends the frame, with its length.
void peer_frame_encode(const struct peer_frame *f, struct buf *out);
// Decodes a frame without its length. Fails with LEAT_EPROTO.
int peer_frame_decode(struct bytes bytes, struct peer_frame *out) LEAT_CHECKED;

#endif

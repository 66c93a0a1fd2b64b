// SPDX-License-Identifier: Apache-2.0
//
// The server's side of SCRAM (RFC 5802 and RFC 7677), without channel binding and without I/O.
//
//   client-first   n,,n=USER,r=CNONCE            scram_read_first
//   server-first   r=CNONCE+SNONCE,s=SALT,i=N    scram_write_challenge
//   client-final   c=biws,r=CNONCE+SNONCE,p=...  scram_verify
//   server-final   v=...                         scram_verify
//
// As in Kafka, names and passwords are compared as bytes, without SASLprep.
#ifndef LEAT_AUTH_SCRAM_H
#define LEAT_AUTH_SCRAM_H

#include "runtime/auth/scram_credential.h"
#include "runtime/base/buf.h"

// Limit SCRAM_MESSAGE_BYTES_MAX (Security, bytes): Size of one SCRAM or PLAIN message in a Kafka
// login.
enum { SCRAM_MESSAGE_BYTES_MAX = 4096 };

// One exchange. A zeroed struct is ready for scram_read_first.
struct scram {
    struct buf user;          // the claimed user name, unescaped
    struct buf binding;       // the value that `c=` must have: the GS2 header in base64
    struct buf nonce;         // the client's nonce, and after the challenge the server's too
    size_t client_nonce_size; // the length of the client's part
    struct buf auth_message;  // the messages so far, which both sides sign
};

// Frees the buffers, and leaves a zeroed struct.
void scram_deinit(struct scram *x);

// The functions that read a message return NULL if they accept it. Otherwise they return a constant
// string with the reason, which is for the server's log and must not be sent to the client.

// Parses the client's first message.
const char *scram_read_first(struct scram *x, struct bytes message) LEAT_CHECKED;
// Appends the server's first message. `server_nonce` is printable ASCII without commas.
void scram_write_challenge(struct scram *x, const struct scram_credential *credential,
                           struct bytes server_nonce, struct buf *out);
// Checks the client's final message. If the proof is right, it appends the server's final message.
const char *scram_verify(struct scram *x, const struct scram_credential *credential,
                         struct bytes message, struct buf *out) LEAT_CHECKED;

#endif

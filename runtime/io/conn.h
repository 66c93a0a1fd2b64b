// SPDX-License-Identifier: Apache-2.0
//
// Inside of a net and its connections, for net.c and conn.c only.
#ifndef LEAT_IO_CONN_H
#define LEAT_IO_CONN_H

#include <uv.h>

#include "runtime/io/net.h"
#include "runtime/io/timer.h"

// Why a connection is not read. Any one is enough.
enum conn_pause {
    PAUSE_OWNER = 1,  // conn_pause
    PAUSE_OUT = 2,    // too many unsent bytes
    PAUSE_BUDGET = 4, // too many bytes in flight in the whole net
    PAUSE_MUTE = 8,   // conn_mute
};

struct net {
    struct loop *loop;
    struct net_config config;
    struct net_hooks hooks;
    void *arg;
    struct link conns;
    struct link dirty; // connections with something to write at the end of this turn
    struct loop_hook turn;
    uint64_t n_turns; // the number of turns that have ended
    struct timer *sweep;
    size_t inflight; // bytes allocated for frames
    size_t unsent;   // bytes that wait to be written, of all connections together
    size_t n_handed; // frames from connections that the owner has
    bool over;       // reading has stopped for the budget
    bool closing;
    int n_conns;
    uint8_t *scratch; // where bytes land while no frame has a length; RECV_SCRATCH_BYTES
};

struct conn {
    struct link link;  // net.conns
    struct link dirty; // in net.dirty while there is something to write at the end of the turn
    uv_tcp_t uv;
    uv_write_t write; // in use while n_writing > 0
    struct net *net;
    const struct listener_config *listener; // the listener that accepted it, or NULL
    void *user;
    char peer[64];
    char address[CONN_HOST_SIZE]; // the peer without its port

    bool trusted;    // the peer has sent a valid request
    unsigned pauses; // bits of enum conn_pause
    bool reading, closing, busy;
    bool large; // the last frame was large, so the next length is fetched with a small read
    uint8_t head[4];
    uint32_t head_n;
    struct frame *frame; // the frame that is being read, or NULL

    size_t quantum_used;    // the bytes received since the connection last yielded
    uint64_t readable_turn; // the first turn in which it is read again

    struct link out; // the unsent replies, a list of struct piece
    size_t out_bytes;
    unsigned n_writing; // pieces that libuv holds
    size_t unwritten;   // the bytes of those pieces that libuv had left at the last look
    int64_t active_ms;  // when the peer last made progress
    struct timer *mute; // NULL until the connection is first muted
    bool found_held;    // the owner waits for the hook `released`
};

void conn_pause_for(struct conn *c, enum conn_pause why);
void conn_resume_for(struct conn *c, enum conn_pause why);
void conn_flush(struct conn *c);
// Closes the connections that have been silent or slow for too long.
void net_sweep(struct net *n);
// Bytes were allocated to, or freed from, frames.
void net_account(struct net *n, int64_t bytes);

#endif

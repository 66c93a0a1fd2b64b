// SPDX-License-Identifier: Apache-2.0
//
// Blocking socket calls that only a signal handler interrupts.
//
// On a socket with a timeout, Linux fails connect(2), send(2) and recv(2) with EINTR even if no
// handler has run, such as after Ctrl-Z and `fg` (see signal(7)). Repeating the call would ignore
// Ctrl-C too. These functions wait in poll(2), which the kernel resumes unless a handler has run.
#ifndef LEAT_IO_BLOCKING_SOCKET_H
#define LEAT_IO_BLOCKING_SOCKET_H

#include <netdb.h>
#include <sys/types.h>

#include "runtime/base/bytes.h"

// Returns a TCP connection to `address`, or -1 with errno. Connecting, and each later call, times
// out after `ms`; 0 means never.
int blocking_socket_connect(const struct addrinfo *address, int64_t ms);

// These two behave like send(2) and recv(2): a timeout is EAGAIN. A send raises no SIGPIPE, and
// fails unless it has sent everything.
ssize_t blocking_socket_send(int fd, struct bytes data);
ssize_t blocking_socket_receive(int fd, void *p, size_t n);

#endif

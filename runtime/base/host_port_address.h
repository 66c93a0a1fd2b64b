// SPDX-License-Identifier: Apache-2.0
//
// Parsing and formatting of HOST:PORT. An IPv6 address is written in brackets, so that its last
// group is not mistaken for a port. Everywhere else a host is stored without brackets.
#ifndef LEAT_BASE_HOST_PORT_ADDRESS_H
#define LEAT_BASE_HOST_PORT_ADDRESS_H

#include "runtime/base/err.h"

#define ADDRESS_HOST_SIZE 256

struct address {
    char text[ADDRESS_HOST_SIZE + 16];
};

// Formats HOST:PORT into a struct that needs no freeing: puts(address_text(host, port).text).
struct address address_text(const char *host, int port);
// Splits "[::1]:9092" or "name:9092" into host and port. A missing port defaults to `fallback`, or
// is an error if `fallback` is -1.
int address_parse(const char *text, char host[ADDRESS_HOST_SIZE], int *port,
                  int fallback) LEAT_CHECKED;
// Returns whether `host` is a loopback address. Names are not resolved: only the usual names of the
// loopback interface count.
bool address_is_loopback(const char *host);
// Returns whether `host` is a wildcard address, which can be listened on but not connected to.
bool address_is_wildcard(const char *host);

#endif

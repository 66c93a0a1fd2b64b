// SPDX-License-Identifier: Apache-2.0
//
// Parsing of IP addresses into one form: IPv6, with IPv4 as a mapped address (::ffff:a.b.c.d).
#ifndef LEAT_BASE_IP_ADDRESS_H
#define LEAT_BASE_IP_ADDRESS_H

#include <netinet/in.h>

// Parses an address without brackets, zone or port. Returns false, and sets `out` to ::, otherwise.
bool ip_address_parse(const char *text, struct in6_addr *out);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Logs the ways in which offsets, and so the ids of deliveries, can be reused unnoticed.
#ifndef LEAT_SERVER_MONITOR_ID_REUSE_H
#define LEAT_SERVER_MONITOR_ID_REUSE_H

struct server;

void id_reuse_warn_at_start(const struct server *s);
void id_reuse_note_stop(const struct server *s);

#endif

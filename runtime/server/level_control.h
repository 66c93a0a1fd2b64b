// SPDX-License-Identifier: Apache-2.0
//
// Keeps the process's feature level (base/formats.h) equal to that of its peers. It only rises.
//
//   hosting       the level is in     it rises
//   one server    nothing             at once
//   a cluster     the metadata log    by command; or, unless it is held, when all nodes know it
//   --replicate   the file `level`    by command; when a heartbeat or deployed code shows that it
//                 and the heartbeats  has risen; or, unless it is held, for the first job of a new
//                                     process. A stopped process is unknown, so never otherwise
//
// A process holds the level with --hold-level, and also if an earlier start has replicated a job.
#ifndef LEAT_SERVER_LEVEL_CONTROL_H
#define LEAT_SERVER_LEVEL_CONTROL_H

#include "runtime/server/server.h"

// Sets the level with which the server starts, before it announces or writes anything.
int level_control_start(const struct server_config *c, struct err *e) LEAT_CHECKED;
// Follows the peers. It is for the main thread, like the next two.
void level_control_tick(struct server *s);
// Adopts a level that is known to be in use.
void level_control_adopt(struct server *s, int level);
// Raises the level for a job and a process that have never been replicated, unless it is held, to
// the highest that all running processes know.
void level_control_begin_deployment(struct server *s);
// Raises the level to this release's, and returns it. LEAT_EEXISTS: an older release still runs.
// It blocks, and is not for the main thread.
int level_control_raise(struct server *s, struct err *e) LEAT_CHECKED;

#endif

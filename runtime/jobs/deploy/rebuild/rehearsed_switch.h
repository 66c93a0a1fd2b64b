// SPDX-License-Identifier: Apache-2.0
//
// The switchover of `leat test`. The job's in-memory databases are saved in a temporary data
// directory. There the new version runs in shadow mode, is compared and takes over, with the code
// that a server uses. Its database is then loaded into memory, and the directory is removed. The
// decision on an automatic version is made in such a directory too.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_REHEARSED_SWITCH_H
#define LEAT_JOBS_DEPLOY_REBUILD_REHEARSED_SWITCH_H

#include "runtime/testkit/driver.h"

// These implement the hooks of driver_store_factory for the stores of rehearsal.h.
void rehearsed_switch_ask_to_rest(struct job *j, const struct plan *p);
int rehearsed_switch(struct driver_handover *h, struct err *e) LEAT_CHECKED;
int rehearsed_switch_decide(struct driver_deployment *x, const struct plan *p,
                            const struct driver_versions *v, struct err *e) LEAT_CHECKED;

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Hot reload of changed job files: `leat run` polls them, and `leat serve` reloads on SIGHUP. A
// change that cannot be applied is reported, and the running job continues.
#ifndef LEAT_CLI_DEPLOY_JOB_RELOAD_H
#define LEAT_CLI_DEPLOY_JOB_RELOAD_H

#include "runtime/cli/server/live.h"
#include "runtime/cli/server/settings_merge.h"
#include "runtime/jobs/deploy/watch.h"

struct job_reload {
    struct server *server;
    struct live *live;
    struct settings *settings; // leat.lua as read at startup
    struct watch *watches;     // the state of each job's file, to detect changes
    size_t n;
};

// Starts watching the job files. Call it before the server loads them, so that a save during
// startup is noticed.
void job_reload_init(struct job_reload *r, struct serve_settings *s);
void job_reload_attach(struct job_reload *r, struct server *s, struct live *live);
// Reloads the jobs whose files were saved and are no longer being written.
void job_reload_poll(struct job_reload *r);
// Immediately reloads each job that has stopped or whose file has changed. Then starts the new job
// files that match the file patterns in leat.lua.
void job_reload_all(struct job_reload *r);
void job_reload_deinit(struct job_reload *r);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// What `leat run` shows while it runs.
//
//   on a terminal      the overview of `leat top`, which redraws itself; what is traced
//                      meanwhile is printed above it
//   in the background  a line when something happens (leat run job.lua &), because the user
//                      types and reads answers on the same terminal
//   elsewhere          a line for each job now and then
#ifndef LEAT_CLI_SERVER_LIVE_H
#define LEAT_CLI_SERVER_LIVE_H

#include <pthread.h>

#include "runtime/cli/server/status_overview.h"
#include "runtime/server/server.h"
#include "runtime/base/trace.h"

struct live_job {
    enum job_state state;
    bool told_hold;        // the transaction that holds it up has been printed
    bool troubled;         // the job's status gave a reason for trouble
    int64_t late, late_ns; // the count of late records that was reported last, and when
};

struct live {
    struct server *server;
    bool json; // lines are JSON: each job as /status has it
    bool terminal;
    struct overview overview;
    int lines; // lines that were drawn last time
    struct trace_sink sink;
    pthread_mutex_t lock;
    struct buf traced; // under lock: lines that wait for their place above the table
    int64_t printed_ns;
    char said[200]; // the last thing that was said, and when
    int64_t said_ns;
    struct backend_health news; // as at the last look
    struct live_job *jobs; // one for each job of the server
    size_t n_jobs;
};

void live_init(struct live *l, struct server *s, bool json);
// Looks at the jobs and updates the view. Call it about twice a second.
void live_look(struct live *l);
// Something has happened to a job: "shop: reloaded". Shown at the next look.
void live_say(struct live *l, const char *job, const char *what);
// Whether the table is being drawn, and so shows what is wrong with a job.
bool live_draws(const struct live *l);
void live_end(struct live *l);

#endif

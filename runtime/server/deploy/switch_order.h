// SPDX-License-Identifier: Apache-2.0
//
// Tells the deployment of a job's version (deploy_job_versions.c) what a switch command has asked
// for. A version that does not run in shadow mode cannot wait, so with --hold it must not start at
// all.
#ifndef LEAT_SERVER_DEPLOY_SWITCH_ORDER_H
#define LEAT_SERVER_DEPLOY_SWITCH_ORDER_H

struct server;

enum switch_order {
    SWITCH_AS_STORED, // no switch command is running, so a stored --hold applies
    SWITCH_PROCEED,
    SWITCH_HOLD,
};

// Sets the order for the versions that the main thread deploys until the next call.
void server_set_switch_order(struct server *s, enum switch_order order);

#endif

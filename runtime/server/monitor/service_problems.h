// SPDX-License-Identifier: Apache-2.0
//
// The problems of the whole service, by full-mesh gossip. Each process detects its own problems
// (problem_detection.h) and sends them with its status report. Every process then takes the same
// union, so all that reach each other show one list, within the second or two of a report.
//
// A process passes on only what it has detected itself, so a problem ends with its cause or with
// its process. What concerns the contact between processes, such as a missing leader, is detected
// by each for itself and not sent. Nothing here does I/O or reads a clock.
#ifndef LEAT_SERVER_MONITOR_SERVICE_PROBLEMS_H
#define LEAT_SERVER_MONITOR_SERVICE_PROBLEMS_H

#include "runtime/server/monitor/problem_detection.h"

// Appends the field "problems" of this process's status report.
void service_problems_report(const struct problems *own, struct buf *json);
// Replaces `all` by the reported problems of `own` and of the snapshot's peers, the worst first. A
// problem keeps its number for as long as it lasts. Early outages are included, without a number.
void service_problems_merge(struct problems *all, const struct problems *own,
                            const struct server_snapshot *f);

#endif

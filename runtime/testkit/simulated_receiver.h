// SPDX-License-Identifier: Apache-2.0
//
// A test double for the HTTP sinks of a driven job: it opens no socket, responds from a script on
// the driver's clock, and logs what it receives. Like a real receiver, it outlives crashes of the
// job and deduplicates by id.
//
// A script is consumed in the order of requests, which the variations of --chaos change. So the
// test's own run records the responses that each delivery got, and a variation replays them by id:
// it holds a request until the time of its final response, and then gives only that one.
#ifndef LEAT_TESTKIT_SIMULATED_RECEIVER_H
#define LEAT_TESTKIT_SIMULATED_RECEIVER_H

#include "runtime/base/clock.h"
#include "runtime/base/hashmap.h"
#include "runtime/engine/http_delivery.h"
#include "runtime/testkit/driver.h"

struct scripted_response {
    const char *sink;
    struct http_response response;
    int64_t after_ms; // how long the response takes
    bool used;
};

struct recorded_response;

// The responses of one test. Its owner zeroes it, and keeps the bytes of the responses alive.
struct response_script {
    struct scripted_response *items; // once those of a sink are used, it responds with 200
    size_t n, cap;
    bool replaying; // whether the test's own run has ended
    struct recorded_response *history;
    size_t n_history, cap_history;
};

void response_script_add(struct response_script *s, const struct scripted_response *r);
void response_script_deinit(struct response_script *s);

// What has arrived under one id.
struct received {
    struct delivery delivery; // a copy, which lasts as long as the receiver
    int attempts;
    int status;      // the status of the last attempt; 0: it has got no response
    size_t batch;    // the number of deliveries in the last request
    bool accepted;   // whether an attempt has succeeded
    bool is_checked; // whether the test has looked at it since its last attempt
    bool is_drawn;   // whether a picture of --chaos has shown it
    int shard, rows_version;
    int64_t applied; // its place in the order in which deliveries were first accepted, from 1
};

struct simulated_sink;

struct simulated_receiver {
    struct receiver_config config;
    struct clock *clock;
    struct arena arena;
    struct hashmap by_id;  // of struct received
    struct received **log; // in the order of first arrival
    size_t n_log, cap_log;
    struct simulated_sink *sinks;  // a list of those that are open
    int64_t decisions;             // the test's calls of t:retry and t:skip so far
    const struct received *shared; // the first entry whose id two deliveries have had, or NULL
    int64_t n_applied;             // the deliveries that have been accepted
    int64_t successes;             // the responses that have completed a request
};

void simulated_receiver_init(struct simulated_receiver *r, const struct receiver_config *c,
                             struct clock *clock);
// The sinks must be closed.
void simulated_receiver_deinit(struct simulated_receiver *r);

// Opens a sink for one shard of the job.
// With `business_ids`, the job chooses the ids, and may repeat one on purpose.
// `rows_version` is the job's version if the sink gets rows, and otherwise 0.
struct sink *simulated_receiver_open(struct simulated_receiver *r, int shard, bool business_ids,
                                     int rows_version);
// Fails if two deliveries of a test have had the same id.
int simulated_receiver_check(const struct simulated_receiver *r, struct err *e) LEAT_CHECKED;
// Returns whether the shard must be woken, since a response has become due since the last call.
// Lowers *wait_ms to the time until the next one is due.
bool simulated_receiver_wakes(struct simulated_receiver *r, int shard, int64_t *wait_ms);

#endif

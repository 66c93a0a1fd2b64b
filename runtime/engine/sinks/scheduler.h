// SPDX-License-Identifier: Apache-2.0
//
// Decides which deliveries a push sink sends, and when: order by key, retries with exponential
// backoff, a circuit breaker, a rate limit, and batches with bisection. It reads no
// clock. Outcomes go in; requests, and results for the store, come out.
//
//   outcome       one delivery                       a batch             the sink
//   done          result: delete                     the same for each   the breaker closes
//   rejected      result: park                       bisected            the breaker closes
//   retry         result: count an attempt, and      bisected after      the breaker may open
//                 wait; after the last one, park     the first delay     (breaker.h)
//   ... if open   nothing is counted                 the same            probes wait longer
//   unavailable   nothing is counted                 the same            it waits
//   gone          nothing is counted                 the same            it pauses
//
//   mode     when                            untried deliveries         retries
//   normal                                   the oldest first           their share
//   bypass   the oldest untried deliveries   the oldest and samples     their share
//            have all failed for BYPASS_MS   (window.h) in turn
//   open     the breaker is open             samples, as probes         probes, if none is untried
//
// While untried deliveries are ready, failing retries get one request in eight and a quarter of the
// slots. Together with the oldest deliveries of a bypass, they never get more than half the slots.
//
// Probes back off to a minute. An untried one waits at most a second if the receiver responds, or
// if it has arrived since the last probe. A new one may also join one probe in flight.
//
// Five successful samples during a run of failures show that the keys are at fault. All that is
// queued then is *overtaken*, and gets its first attempt without that wait. So are failed
// batches that a verdict has followed.
// A dead letter that an operator retries gets one counted attempt.
//
// Invariants: a key has at most one request in flight, and no delivery is sent before the earlier
// ones of its key are done. Nothing waits for a result to be stored, so after a crash the last
// deliveries of a key may repeat, in order.
//
// Each delay has 20% jitter. A batch that gets a status in `accept` is bisected like a rejected
// one. A retried dead letter waits like any other delivery during a 429 or an outage.
#ifndef LEAT_ENGINE_SINKS_SCHEDULER_H
#define LEAT_ENGINE_SINKS_SCHEDULER_H

#include "runtime/base/random.h"
#include "runtime/engine/sink.h"
#include "runtime/engine/sinks/breaker.h"

enum {
    BYPASS_MS = 500,
    SINK_BACKOFF_MS_MIN = 1000,
    SINK_BACKOFF_MS_MAX = 60000,
    RETRY_AFTER_MS_MAX = 3600 * 1000,
};

enum result_kind { RESULT_DONE, RESULT_ATTEMPT, RESULT_PARK };

// A change of the queue that has yet to be stored.
struct delivery_result {
    enum result_kind kind;
    struct queued *item; // with its new `attempts` and `due`
    struct buf text;     // the reason for parking, or the reply; may be empty
};

enum request_kind { REQUEST_OLDEST, REQUEST_SAMPLE, REQUEST_RETRY, REQUEST_KINDS };

// A wait that is twice as long each time.
struct sink_backoff {
    int64_t until, ms;
};

// The failures in a row of the oldest untried deliveries.
struct failure_run {
    int64_t n, since;
    int64_t samples_done;   // the samples that have succeeded meanwhile
    int64_t samples_failed; // those that have failed since the last of them
};

struct scheduler {
    struct window window;
    int32_t concurrency;
    int64_t interval_ns; // the time between two requests at the rate limit; 0: there is none
    const int64_t *retry_ms;
    size_t n_retry;

    struct link requests;
    int32_t in_flight, in_flight_of[REQUEST_KINDS], probes;
    int64_t send_ms, send_ns; // the earliest time of the next request; send_ns is the fraction

    int32_t retry_debt; // the untried requests that go before the next retry
    int64_t retry_at;   // the time until which all of them do
    bool sample_is_next;
    struct failure_run run;
    int64_t overtaken_to;                // the last overtaken delivery
    int64_t bisected_to, bisected_until; // the last row and the last wait of failed batches
    struct random random;

    struct breaker breaker;
    struct sink_backoff hold; // of an unavailable sink
    struct sink_backoff probe, untried_probe;
    int64_t overtaken_probe_at;
    int64_t probed_seq; // the end of what had been read at the last untried probe
    bool gone;

    struct delivery_result *results;
    size_t n_results, cap_results, result_bytes;
    int64_t n_parks; // the results of the kind RESULT_PARK
};

// `settings` may be NULL, and otherwise must outlive the scheduler.
void scheduler_init(struct scheduler *s, const struct sink_settings *settings, size_t window_bytes);
// Frees everything, the requests in flight too. The sink must be closed first.
void scheduler_deinit(struct scheduler *s);
// Forgets the window, after an operator action. The breaker and the sink's wait stay, since they
// describe the receiver. Requests may be in flight, but all results must be stored.
void scheduler_reset(struct scheduler *s);

// Returns the next request to submit, or NULL. It must be finished or canceled.
struct sink_request *scheduler_next(struct scheduler *s, int64_t now);
// Takes back a request that the sink had no room for.
void scheduler_cancel(struct scheduler *s, const struct sink_request *r, int64_t now);
// Applies the outcome, and frees its request. If that parks the delivery, or completes one that is
// not batched, its result takes over `text`.
void scheduler_finish(struct scheduler *s, const struct outcome *o, struct buf *text, int64_t now);
// Returns the time at which scheduler_next may return a request without another event, or
// INT64_MAX.
int64_t scheduler_wake(const struct scheduler *s);
// Returns the longest time that a delivery can wait for its retry.
int64_t scheduler_longest_wait(const struct scheduler *s);
// Frees the results, which have been stored.
void scheduler_stored(struct scheduler *s);

#endif

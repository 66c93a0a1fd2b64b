// SPDX-License-Identifier: Apache-2.0
//
// A circuit breaker that tells a receiver that is down from keys that fail. Its only evidence that
// the receiver works is a verdict: a request that was accepted or rejected. A verdict closes it.
//
//   a failure, while it is closed           opens it                       counts as an attempt
//   known: a verdict has followed an        no, unless the receiver is     yes
//   earlier one, or it is a dead letter     unreachable very often
//   of the first five deliveries in a row   the fifth, without tolerance   yes
//   a further first one                     beyond the tolerance           unless that would park
//   a further repeated one                  yes                            no
//
// The tolerance grows with failures that a verdict follows, and shrinks with verdicts. A failure
// within a run that later deliveries have overtaken (scheduler.h) does not open the breaker.
#ifndef LEAT_ENGINE_SINKS_BREAKER_H
#define LEAT_ENGINE_SINKS_BREAKER_H

#include "runtime/engine/sinks/window.h"

enum { BREAKER_FAILURES = 5, BREAKER_TOLERANCE_MAX = 256 };

struct breaker {
    bool open;
    bool unreachable; // whether the last failure had no response, or that of a gateway
    int64_t verdicts; // the clock of queued.failed_at
    int64_t streak;   // the failures since the last verdict that suggest an outage
    int64_t tolerance;
    int64_t failed[BREAKER_FAILURES]; // the first different deliveries among those
    int n_failed;
};

struct breaker_failure {
    struct queued *item; // the first of the request
    int status;
    bool alone, probe, overtaken;
    bool is_last; // whether a counted attempt would park it
};

void breaker_note_verdict(struct breaker *b);
// Returns whether the failure counts as an attempt. Sets `failed_at` of an item that was alone.
bool breaker_note_failure(struct breaker *b, const struct breaker_failure *f);

#endif

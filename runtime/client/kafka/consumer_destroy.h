// SPDX-License-Identifier: Apache-2.0
//
// Destroys a librdkafka consumer with a timeout. rd_kafka_destroy can deadlock: when an
// OFFSET_OUT_OF_RANGE response arrives meanwhile (github.com/confluentinc/librdkafka/issues/4514),
// or when a leader is unreachable (issues/5476 there). A batch with a wrong checksum causes the
// first case too, because librdkafka 2.0 then takes its next offset from the middle of a record.
//
// The call therefore runs on its own thread. If it hangs, the caller continues, and the handle
// keeps its memory, threads and sockets.
#ifndef LEAT_CLIENT_KAFKA_CONSUMER_DESTROY_H
#define LEAT_CLIENT_KAFKA_CONSUMER_DESTROY_H

#include "runtime/client/kafka/rdk.h"

// Takes `rk`. A member of a group must have called rd_kafka_consumer_close, and no queue may still
// have a callback. The caller may free the handle's opaque afterwards, provided that its log
// callback uses consumer_opaque_lock.
void consumer_destroy(const struct rdk *r, rd_kafka_t *rk);

// Returns the handle's opaque, or NULL once consumer_destroy has the handle. The opaque stays valid
// until consumer_opaque_unlock, which must follow in both cases.
void *consumer_opaque_lock(const rd_kafka_t *rk);
void consumer_opaque_unlock(void);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// The topics of an external cluster as a job's source. See source.c.
//
// A job opens up to three connections to each broker. While the cluster does not respond, a lag of
// 0 is shown as unknown. `--until end` asks the brokers once more before it exits.
#ifndef LEAT_CONNECT_KAFKA_SOURCE_H
#define LEAT_CONNECT_KAFKA_SOURCE_H

#include "runtime/engine/source.h"
#include "runtime/connect/kafka/external_cluster.h"

// Creates the source, copying what it needs of `job`. It connects when the job first uses a topic.
struct source *external_source_new(struct external *x, const struct external_job *job);
// Frees the source. The job must have been closed. `s` may be NULL.
void external_source_free(struct source *s);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Where producers put a key unless they are told otherwise.
#ifndef LEAT_RECORD_PARTITIONER_H
#define LEAT_RECORD_PARTITIONER_H

#include "runtime/base/bytes.h"

// The partition that Java's client chooses, and leat too.
int32_t partitioner_murmur2(struct bytes key, int32_t n_partitions);
// The partition that librdkafka chooses.
int32_t partitioner_crc32(struct bytes key, int32_t n_partitions);
// Whether Java's client or librdkafka chooses this partition. A key can be
// in any other as well: a producer may choose by itself, and a topic may have grown.
bool partitioner_is_likely(struct bytes key, int32_t partition, int32_t n_partitions);

#endif

// SPDX-License-Identifier: Apache-2.0
#include "runtime/record/partitioner.h"

#include <zlib.h>

int32_t partitioner_murmur2(struct bytes key, int32_t n_partitions)
{
    return (int32_t)(bytes_murmur2(key) & INT32_MAX) % n_partitions;
}

int32_t partitioner_crc32(struct bytes key, int32_t n_partitions)
{
    return (int32_t)(crc32_z(0, key.p, key.n) % (uLong)n_partitions);
}

bool partitioner_is_likely(struct bytes key, int32_t partition, int32_t n_partitions)
{
    return partition == partitioner_murmur2(key, n_partitions) ||
           partition == partitioner_crc32(key, n_partitions);
}

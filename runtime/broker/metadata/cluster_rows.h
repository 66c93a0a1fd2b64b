// SPDX-License-Identifier: Apache-2.0
//
// The rows of the table `meta` that only a node of a cluster has, and the commands that change
// them. Only metadata.c calls these functions, under its locks and in its transactions.
//
//   log_index        the last entry of the replicated log that has changed meta.db
//   cluster          the encoded struct cluster_state
//   access_version   a count of the changes of users, ACLs and tokens, for optimistic concurrency
#ifndef LEAT_BROKER_METADATA_CLUSTER_ROWS_H
#define LEAT_BROKER_METADATA_CLUSTER_ROWS_H

#include "runtime/broker/metadata/metadata.h"

// Fails if this release does not know the cluster's level.
int cluster_rows_load(struct metadata *m, struct err *e) LEAT_CHECKED;
// Validates the command's origin and its effect on these rows, and sets commit->cluster if the
// state changes. Sets commit->rejected for an error that every node gets.
int cluster_rows_check(struct metadata *m, struct metadata_commit *commit,
                       struct err *e) LEAT_CHECKED;
int cluster_rows_write(struct metadata *m, const struct metadata_commit *commit,
                       struct err *e) LEAT_CHECKED;
// Updates the image, and returns the leader epoch from now on.
int32_t cluster_rows_publish(struct metadata *m, const struct metadata_commit *commit);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Single-writer topics. The setting `leat.owner` names the job whose event store a topic is. While
// it is set, only that job appends, and no record is removed: the broker refuses producers,
// transactions, DeleteRecords, new partitions, deletion, compaction and retention limits.
//
// A job sets it again at each start.
#ifndef LEAT_BROKER_METADATA_TOPIC_OWNER_H
#define LEAT_BROKER_METADATA_TOPIC_OWNER_H

#include "runtime/broker/metadata/metadata.h"

// The settings with which a topic keeps every record.
enum { KEEP_FOREVER_SETTINGS = 3 };
extern const struct topic_setting keep_forever_settings[KEEP_FOREVER_SETTINGS];

// Returns LEAT_EINVAL if the topic has an owner. `refused` completes the message: "be deleted".
int topic_owner_refuse(const struct topic *t, const char *refused, struct err *e) LEAT_CHECKED;
// Returns whether a METADATA_TOPIC_CONFIG command sets, replaces or clears the topic's owner.
bool topic_owner_is_changed(const struct topic *t, const struct metadata_command *c);
// Returns LEAT_EINVAL if such a command would let an owned topic lose records, or would drop the
// owner only by omitting it.
int topic_owner_check_change(const struct topic *t, const struct metadata_command *c,
                             struct err *e) LEAT_CHECKED;

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Content-derived ids of deliveries: the first 128 bits of a SHA-256. A counter would not do, since
// after a restore it could give an old id to a new message, which the receiver would then drop.
//
// The hash covers the job, the sink, the path, the body and the cause. The cause is a record's
// position, an outbox row's id, or an entity event's id. For a captured table it includes the
// timestamp once a restore has led to a new snapshot. For a window or timer it is the key and time,
// and for a timer also the record that set it. `leat test` fails if two deliveries share an id,
// unless the job sets `id`.
//
// The id of an entity's event is a hash of the entity, the event's version and type, the command,
// and the command's idempotency key. Without such a key it uses the event from which a saga created
// the command, or else the command's timestamp, which for a deadline is its due time. So after a
// restore has lost an event, the same command at the same version gives the same id again, and
// another event gets another id.
#ifndef LEAT_ENGINE_SINKS_DELIVERY_ID_H
#define LEAT_ENGINE_SINKS_DELIVERY_ID_H

#include "runtime/base/buf.h"
#include "runtime/engine/delivery.h"

// Loads the hash function. Call it before the functions below.
int delivery_id_load(struct err *e) LEAT_CHECKED;
// Appends a field with its length, so that different lists of fields never have the same bytes.
void delivery_id_field(struct buf *input, struct bytes field);
void delivery_id_hash(struct bytes input, char id[DELIVERY_ID_SIZE]);
// Replaces `id` with one that is derived from it and from `more`.
void delivery_id_derive(char id[DELIVERY_ID_SIZE], struct bytes more);

#endif

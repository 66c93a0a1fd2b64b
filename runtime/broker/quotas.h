// SPDX-License-Identifier: Apache-2.0
//
// Client quotas: the bytes per second that a user or a client id may produce or fetch. Rates are
// stored as resources (config_resources.h); this module tracks usage. No I/O and no clock.
//
// A request gets the rate of the first of Kafka's eight levels that has one (KIP-55). Its bytes
// count against the names that this level distinguishes, so a default applies to each name
// separately.
//
//   user, client id       user, default client id       user
//   default user, client id       default user, default client id       default user
//   client id       default client id
//
// As in KIP-219, a request over the quota is served immediately. The response carries the throttle
// time, and the connection is muted for that long in case the client ignores it.
//
// Kafka returns an empty response to a fetch that exceeds the rate. leat returns up to 1 second's
// quota, and no records if the client is over its quota already and this connection is not yet
// muted. Quotas by ip, request_percentage, controller_mutation_rate and connection_creation_rate
// get INVALID_REQUEST.
#ifndef LEAT_BROKER_QUOTAS_H
#define LEAT_BROKER_QUOTAS_H

#include "runtime/base/list.h"
#include "runtime/broker/metadata/config_resources.h"

// Limit QUOTA_CLIENTS_MAX (Broker, count): Users and client ids whose use of their quota is
// tracked. Beyond this, the usage of the longest idle one is reset.
#define QUOTA_CLIENTS_MAX 10000
// Cap on one throttle time, because a client's disconnect goes unnoticed while it is throttled. Any
// remaining excess throttles its next request.
#define QUOTA_PAUSE_MS_MAX (5 * 60 * 1000)

enum quota_kind { QUOTA_PRODUCE, QUOTA_FETCH, QUOTA_KINDS };
extern const char *const quota_keys[QUOTA_KINDS];

enum quota_type { QUOTA_USER, QUOTA_CLIENT_ID, QUOTA_TYPES };
extern const char *const quota_type_names[QUOTA_TYPES]; // Kafka's names of these entity types

// The clients that a quota is for. At least one type is present.
struct quota_entity {
    bool has[QUOTA_TYPES];
    struct bytes names[QUOTA_TYPES]; // null for the default; a user's name has no NUL
};

// The sender of a request.
struct quota_client {
    struct bytes user; // null if the quotas of users do not apply
    struct bytes id;   // the client id; null counts as ""
};

struct quotas {
    const struct resources *stored;
    bool any; // a quota is set for some client; if not, all quota checks are skipped
    struct hashmap clients;
    struct link by_use; // the clients, least recently used first
    struct buf name;
};

void quotas_init(struct quotas *q, const struct resources *stored, uint64_t seed);
void quotas_deinit(struct quotas *q);
// Notes whether any quota is set. Call it after the stored quotas have changed.
void quotas_refresh(struct quotas *q);

// Returns the kind of the resource that stores an entity's quota, and replaces `name` with its
// name: "client-id=ID" or "client-id", "user=NAME" or "user", or a user, a NUL and a client id.
enum config_resource quota_resource(const struct quota_entity *entity, struct buf *name);
// Returns the entity of a stored quota. Its names point into the resource.
struct quota_entity quota_entity_of(const struct resource *r);
// Returns the bytes per second in a stored quota, or 0 if it sets none or `r` is NULL.
int64_t quota_stored_rate(const struct resource *r, enum quota_kind kind);

// Returns the effective rate for a client, or 0 if it is unlimited.
int64_t quotas_rate(struct quotas *q, enum quota_kind kind, struct quota_client client);
// Returns whether the client's rate comes from one of the levels that distinguish users.
bool quotas_limit_user(struct quotas *q, enum quota_kind kind, struct quota_client client);
// Counts `bytes`, which may be 0, against a client's quota. Returns the throttle time in ms.
int32_t quotas_take(struct quotas *q, enum quota_kind kind, struct quota_client client,
                    size_t bytes, int64_t now_ms);

#endif

// SPDX-License-Identifier: Apache-2.0
//
// Stored settings of resources other than topics: this node, all nodes, or a client. They are part
// of the metadata, and change only through METADATA_SETTINGS and METADATA_SETTINGS_BATCH. The
// submitter validates names and values; here they are opaque strings.
//
//   The table in meta.db: settings(kind, resource, name, value)
//
// A resource exists while it has at least one setting. The event loop reads a copy in memory.
#ifndef LEAT_BROKER_METADATA_CONFIG_RESOURCES_H
#define LEAT_BROKER_METADATA_CONFIG_RESOURCES_H

#include "runtime/base/arena.h"
#include "runtime/base/hashmap.h"
#include "runtime/broker/metadata/config_definitions.h"
#include "runtime/db/db.h"

// Limit RESOURCES_MAX (Broker, count): Stored quotas, and other resources with settings. A request
// that would exceed this gets 44 POLICY_VIOLATION as a whole.
#define RESOURCES_MAX 10000

// Resource types. The numbers are persisted, and those below 100 are Kafka's.
enum config_resource {
    RESOURCE_TOPIC = 2,
    RESOURCE_BROKER = 4, // named by its node id; an empty name means all nodes
    RESOURCE_BROKER_LOGGER = 8,
    RESOURCE_CLIENT_METRICS = 16,
    RESOURCE_GROUP = 32,
    RESOURCE_QUOTA = 100, // for a client id
    RESOURCE_USER_QUOTA = 101,
    RESOURCE_DECLARED = 102,   // `broker` of leat.lua, as the nodes of a cluster have submitted it
    RESOURCE_REDACTIONS = 103, // of a partition (stored_redactions.h)
};

struct resource {
    enum config_resource kind;
    struct bytes name;
    struct topic_setting *settings;
    int n_settings;
    uint8_t key[]; // hash key: one byte for `kind`, followed by `name`
};

struct resources {
    struct hashmap by_key;
    size_t n_quotas, n_user_quotas; // the number of resources of these two kinds
};

struct resource_change {
    enum config_resource kind;
    struct bytes name;
    const struct topic_setting *settings; // a null value removes its setting
    int n_settings;
    bool keep; // leave the resource's other settings as they are; else remove them
};

void resources_init(struct resources *rs);
void resources_deinit(struct resources *rs);
// Loads the table `settings`, creating it if necessary, inside the caller's SQLite transaction.
int resources_load(struct resources *rs, struct db *db, struct err *e) LEAT_CHECKED;
// Returns LEAT_ELIMIT if the change would create a resource beyond RESOURCES_MAX.
int resources_check(const struct resources *rs, const struct resource_change *c,
                    struct err *e) LEAT_CHECKED;
// Stores changed settings in the caller's SQLite transaction.
int resources_write(struct db *db, const struct resource_change *c, struct err *e) LEAT_CHECKED;
// Updates the settings in memory, after resources_write's transaction has committed.
void resources_apply(struct resources *rs, const struct resource_change *c);

// A batch changes settings of several resources in one transaction, and keeps their other settings.
// This returns the name in a batch for one setting of one resource.
struct bytes resources_batch_name(enum config_resource kind, struct bytes resource,
                                  const char *setting, struct arena *a);
// These three are like the functions above. resources_check_batch may also return LEAT_EPROTO.
int resources_check_batch(const struct resources *rs, const struct topic_setting *batch, int n,
                          struct err *e) LEAT_CHECKED;
int resources_write_batch(struct db *db, const struct topic_setting *batch, int n,
                          struct err *e) LEAT_CHECKED;
void resources_apply_batch(struct resources *rs, const struct topic_setting *batch, int n);

// Finds a resource; NULL if it has no settings. The pointer is valid until the next change.
const struct resource *resources_find(const struct resources *rs, enum config_resource kind,
                                      struct bytes name);
// Iterates over the resources of a kind, unordered. Start with `*i` = 0; returns NULL at the end.
const struct resource *resources_next(const struct resources *rs, enum config_resource kind,
                                      size_t *i);

#endif

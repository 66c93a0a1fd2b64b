// SPDX-License-Identifier: Apache-2.0
//
// The broker settings that describe this node's listeners, rack and data directory. DescribeConfigs
// derives them from the server's options, so they are read-only and not in broker_settings.c.
#ifndef LEAT_BROKER_API_LOCATION_SETTINGS_H
#define LEAT_BROKER_API_LOCATION_SETTINGS_H

#include "runtime/broker/session.h"

enum { N_LOCATION_SETTINGS = 5 };

struct location_setting {
    struct config_entry entry;
    struct bytes value; // in the request's arena; null if the setting has no value
};

// Returns one of these settings, by index.
struct location_setting location_setting(struct request *r, size_t i);

#endif

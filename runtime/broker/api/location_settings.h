// SPDX-License-Identifier: Apache-2.0
//
// The broker settings that say where this node listens and stores its data. DescribeConfigs derives
// them from the server's options, so they are read-only and not in the table of broker_settings.c.
#ifndef LEAT_BROKER_API_LOCATION_SETTINGS_H
#define LEAT_BROKER_API_LOCATION_SETTINGS_H

#include "runtime/broker/session.h"

enum { N_LOCATION_SETTINGS = 3 };

struct location_setting {
    struct config_entry entry;
    struct bytes value; // in the request's arena
};

// Returns `advertised.listeners`, `listeners` or `log.dirs`, by index.
struct location_setting location_setting(struct request *r, size_t i);

#endif

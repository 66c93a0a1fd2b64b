// SPDX-License-Identifier: Apache-2.0
#include "runtime/reference/dump_broker_tables.h"

#include <stddef.h>

#include "runtime/auth/acl.h"
#include "runtime/base/buf.h"
#include "runtime/base/bytes.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/broker.h"
#include "runtime/broker/metadata/broker_settings.h"
#include "runtime/broker/metadata/config_definitions.h"
#include "runtime/broker/metadata/topic_config.h"
#include "runtime/broker/session.h"
#include "runtime/record/json_put.h"

// `defaults` is the struct in which the setting has its field.
static void put_setting(struct buf *out, const struct config_entry *entry, const void *defaults)
{
    struct buf value = BUF_EMPTY;

    config_print(entry, defaults, &value);
    json_put_open(out, NULL, '{');
    json_put_string(out, "name", bytes_str(entry->name));
    json_put_string(out, "about", bytes_str(entry->about));
    json_put_string(out, "default", bytes_str(buf_cstr(&value)));
    json_put_string(out, "broker_name",
                    bytes_str(entry->broker_name != NULL ? entry->broker_name : ""));
    json_put_bool(out, "at_start", entry->at_start);
    json_put_bool(out, "unlisted", entry->unlisted);
    json_put_close(out, '}');
    buf_deinit(&value);
}

static void put_settings(struct buf *out)
{
    struct broker_config defaults;
    struct config_entry entry;

    broker_config_default(&defaults);
    json_put_open(out, "topic_settings", '[');
    for (size_t i = 0; i < topic_config_n_entries; i++)
        put_setting(out, &topic_config_entries[i], &defaults.topic);
    json_put_close(out, ']');
    json_put_open(out, "broker_settings", '[');
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        if (entry.broker_name == NULL) // the others are the defaults of topics
            put_setting(out, &entry, &defaults);
    json_put_close(out, ']');
}

static void put_operation(struct buf *out, const char *name, enum acl_operation operation)
{
    json_put_string(out, name, bytes_str(operation != 0 ? acl_operation_name(operation) : ""));
}

void dump_broker_tables(struct buf *out)
{
    put_settings(out);
    json_put_open(out, "apis", '[');
    for (const struct api *api = api_table.rows; api < api_table.rows + api_table.n; api++) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "key", api->key);
        json_put_int(out, "min", api->min);
        json_put_int(out, "max", api->max);
        put_operation(out, "cluster", api->permission.cluster);
        put_operation(out, "transaction", api->permission.transaction.operation);
        put_operation(out, "group", api->permission.group.operation);
        put_operation(out, "each", api->permission.each);
        json_put_bool(out, "or_cluster", api->permission.or_cluster);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

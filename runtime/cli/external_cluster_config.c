// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/external_cluster_config.h"

#include <limits.h>
#include <unistd.h>

#include "runtime/cli/kafka_client_options.h"
#include "runtime/base/host_port_address.h"
#include "runtime/base/secret_file.h"

enum { PREFIX_LENGTH_MAX = 64 };

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

int external_config_access(const struct settings_kafka *k, struct arena *arena,
                           struct kafka_access *out, struct err *e)
{
    *out = (struct kafka_access){.brokers = k->brokers};
    for (size_t i = 0; i < k->n_client; i++) {
        struct kafka_property p = {k->client[i].name, k->client[i].value};
        if (p.value == NULL && secret_read(k->client[i].file, arena, &p.value, e) != 0)
            return err_wrap(e, LEAT_ELOAD, "%s: kafka: client: %s", k->file, p.name);
        kafka_access_add(out, arena, kafka_property_in_file(arena, p, k->file));
    }
    return 0;
}

// Validates the addresses, because a server would wait forever for a malformed one. The error does
// not echo the text: it may be a URL with a password.
static int check_brokers(const char *brokers, struct arena *arena, struct err *e)
{
    char *rest = arena_strdup(arena, brokers != NULL ? brokers : ""), *one, host[ADDRESS_HOST_SIZE];
    int port;

    while ((one = strsep(&rest, ",")) != NULL) {
        one += strspn(one, " ");
        if (one[0] == 0 || one[0] == '-' || one[strspn(one, NAME_CHARACTERS ":[]%")] != 0 ||
            address_parse(one, host, &port, 9092) != 0 || port == 0)
            return err_set(e, LEAT_EUSAGE,
                           "the cluster needs addresses of the form HOST:PORT: --kafka "
                           "a:9092,b:9092, or kafka = { \"a:9092\", \"b:9092\" } in leat.lua");
    }
    return 0;
}

static int check_prefix(const char *prefix, struct err *e)
{
    size_t n = strspn(prefix, NAME_CHARACTERS);

    if (n > 0 && n <= PREFIX_LENGTH_MAX && prefix[n] == 0)
        return 0;
    return err_set(
        e, LEAT_EUSAGE,
        "invalid topic name prefix \"%s\": use 1 to %d letters, digits, '.', '_' and '-'", prefix,
        PREFIX_LENGTH_MAX);
}

int external_config_build(const struct args *a, const struct settings_kafka *k, struct arena *arena,
                          struct external_config *out, struct err *e)
{
    *out = (struct external_config){.prefix = k->prefix,
                                    .every_ms = k->every_ms,
                                    .at_least_once = k->at_least_once,
                                    .create = !k->never_create};
    TRY(external_config_access(k, arena, &out->access, e));
    TRY(client_options(a, "--kafka", arena, &out->access, e));
    TRY(check_brokers(out->access.brokers, arena, e));
    return check_prefix(out->prefix, e);
}

const char *external_absolute_path(const char *path, struct arena *arena)
{
    char here[PATH_MAX];

    return path == NULL || path[0] == '/' || getcwd(here, sizeof here) == NULL
               ? path
               : arena_printf(arena, "%s/%s", here, path);
}

const struct admin_cluster *
external_config_files(const struct args *a, const struct settings_kafka *k, struct arena *arena)
{
    struct admin_cluster *c = arena_zalloc(arena, sizeof *c);
    const char *file;

    c->settings = k->n_client > 0 ? external_absolute_path(k->file, arena) : "";
    c->client_files = arena_alloc(arena, COMMAND_VALUES_MAX * sizeof *c->client_files);
    while ((file = args_nth(a, "--client-file", c->n_client_files)) != NULL)
        c->client_files[c->n_client_files++] = external_absolute_path(file, arena);
    return c;
}

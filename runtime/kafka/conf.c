// SPDX-License-Identifier: Apache-2.0
#include "runtime/kafka/conf.h"

#include "runtime/base/suggest.h"
#include "runtime/base/trace.h"
#include "runtime/kafka/property.h"

static const struct kafka_property common[] = {
    {"client.id", "leat"},
    {"reconnect.backoff.ms", "50"},
    {"reconnect.backoff.max.ms", "1000"},
    {"socket.keepalive.enable", "true"},
    {"socket.nagle.disable", "true"},
    {"ssl.endpoint.identification.algorithm", "https"}, // not the default before 2.0
    {NULL, NULL},
};

// The names that are offered for a misspelt one.
static const char *const usual[] = {
    "client.id",
    "client.rack",
    "compression.type",
    "linger.ms",
    "sasl.mechanism",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
    "ssl.key.password",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "transaction.timeout.ms",
};

// With the property `debug` the library lists its configuration, and 2.0 does not hide every secret
// in that list. Its debug lines about OAuth may hold tokens.
void kafka_conf_log(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    enum { LEVEL_DEBUG = 7 };

    (void)rk;
    if (level == LEVEL_DEBUG && (strcmp(facility, "CONF") == 0 || strcmp(facility, "OIDC") == 0 ||
                                 strcmp(facility, "OAUTHBEARER") == 0))
        return;
    trace(TRACE_DEBUG, "librdkafka", "%s: %s", facility, text);
}

static int set(const struct rdk *r, rd_kafka_conf_t *conf, struct kafka_property p, struct err *e)
{
    struct suggestion near = {.name = p.name};
    char text[ERR_TEXT_MAX];
    rd_kafka_conf_res_t result = r->rd_kafka_conf_set(conf, p.name, p.value, text, sizeof text);

    if (result == RD_KAFKA_CONF_OK)
        return 0;
    if (result == RD_KAFKA_CONF_INVALID)
        return err_set(e, LEAT_EUSAGE, "client property %s: %.*s", p.name,
                       property_is_quotable(p) ? (int)strcspn(text, "\n") : ERR_TEXT_MAX,
                       property_is_quotable(p) ? text : "librdkafka does not take this value");
    for (size_t i = 0; i < ARRAY_LEN(usual); i++)
        suggest(&near, usual[i]);
    return err_set(e, LEAT_EUSAGE, "librdkafka %s has no client property %s%s",
                   r->rd_kafka_version_str(), p.name, suggest_text(&near));
}

static void set_where_known(const struct rdk *r, rd_kafka_conf_t *conf,
                            const struct kafka_property *list)
{
    for (; list != NULL && list->name != NULL; list++)
        set(r, conf, *list, NULL);
}

int kafka_conf_new(const struct rdk *r, const struct kafka_access *access,
                   const struct kafka_property *defaults, const struct kafka_property *fixed,
                   rd_kafka_conf_t **out, struct err *e)
{
    rd_kafka_conf_t *conf = r->rd_kafka_conf_new();
    int rc = 0;

    r->rd_kafka_conf_set_log_cb(conf, kafka_conf_log);
    set_where_known(r, conf, common);
    set_where_known(r, conf, defaults);
    for (size_t i = 0; i < access->n_properties && rc == 0; i++)
        if (!property_is_redundant(access->properties[i]))
            rc = set(r, conf, access->properties[i], e);
    for (; fixed != NULL && fixed->name != NULL && rc == 0; fixed++)
        rc = set(r, conf, *fixed, e);
    if (rc == 0 && access->brokers != NULL)
        rc = set(r, conf, (struct kafka_property){"bootstrap.servers", access->brokers}, e);
    if (rc == 0)
        *out = conf;
    else
        r->rd_kafka_conf_destroy(conf);
    return rc;
}

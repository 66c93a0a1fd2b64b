// SPDX-License-Identifier: Apache-2.0
#include "runtime/client/kafka/rdk.h"

#include <stdlib.h>
#include <string.h>

#include "runtime/base/dynlib.h"

#define WHAT_TO_INSTALL                                                                            \
    "on Debian: apt-get install librdkafka1, or name a file of version 2.0 or newer in "           \
    "LEAT_RDKAFKA"

// The library is loaded once for the process, and so is this. Each rdk_load stores it again.
static void *(*_Atomic opaque_of)(const rd_kafka_t *rk);

void *rdk_opaque(const rd_kafka_t *rk)
{
    return opaque_of(rk);
}

static int open_library(struct rdk *r, struct err *e)
{
    const char *path = getenv("LEAT_RDKAFKA");
    bool named = path != NULL && path[0] != 0;

    r->library = dynlib_open("LEAT_RDKAFKA", "librdkafka.so.1");
    if (r->library == NULL && named)
        return err_set(e, LEAT_EUNSUPPORTED, "cannot load the librdkafka of LEAT_RDKAFKA: %s",
                       dynlib_error());
    if (r->library == NULL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "this command speaks Kafka through librdkafka, which is not "
                       "installed; " WHAT_TO_INSTALL);
    if (!dynlib_bind(r->library, "rd_kafka_version_str", &r->rd_kafka_version_str))
        return err_set(e, LEAT_EUNSUPPORTED, "the file that LEAT_RDKAFKA names is not librdkafka");
    return 0;
}

int rdk_load(struct rdk *r, struct err *e)
{
    const char *missing = NULL;
    int rc = open_library(r, e);

    if (rc != 0)
        return rc;
#define X(name) missing = dynlib_bind(r->library, #name, &r->name) ? missing : #name;
    RDK_FUNCTIONS(X)
#undef X
#define X(result, name, parameters) dynlib_bind(r->library, #name, &r->name);
    RDK_OPTIONAL(X)
#undef X
    if (missing != NULL)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "librdkafka %s is too old: it has no %s; " WHAT_TO_INSTALL,
                       r->rd_kafka_version_str(), missing);
    r->version = r->rd_kafka_version() & ~0xff; // the last byte counts release candidates
    opaque_of = r->rd_kafka_opaque;
    return 0;
}

int rdk_flaw(int version, struct err *e)
{
    const char *lacks = NULL;

    if (version < RDK_VERSION(2, 1, 0))
        lacks = "supports neither topic ids nor leader epochs, so a recreated or truncated input "
                "is noticed only by rereading a record, up to some seconds later";
    else if (version < RDK_VERSION(2, 3, 0))
        lacks = "does not support topic ids, and can mistake a broken connection for a lost offset";
    else if (version == RDK_VERSION(2, 5, 0) || version == RDK_VERSION(2, 10, 0))
        lacks = "has bugs that its next release fixes";
    if (lacks == NULL)
        return 0;
    return err_set(e, LEAT_EUNSUPPORTED,
                   "librdkafka %d.%d.%d %s; LEAT_RDKAFKA=PATH names a newer library", version >> 24,
                   version >> 16 & 0xff, version >> 8 & 0xff, lacks);
}

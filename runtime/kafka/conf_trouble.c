// SPDX-License-Identifier: Apache-2.0
//
// Why a client does not get into a cluster. librdkafka has three codes for a dozen causes, so they
// are told apart by its text, which looks like this:
//
//   sasl_ssl://kafka-1:9093/bootstrap: SSL handshake failed: ... (after 3ms in state SSL_HANDSHAKE)
//
// A text that is not recognized is passed on.
#include "runtime/kafka/conf.h"

struct trouble {
    struct bytes host; // the broker that the text names, or else all addresses
    struct bytes what; // the text without the broker and the remark at its end
};

static bool says(const char *reason, const char *words)
{
    return strstr(reason, words) != NULL;
}

static struct trouble take_apart(const struct kafka_access *access, const char *reason)
{
    struct trouble t = {.host = bytes_str(access->brokers)};
    const char *colon = strstr(reason, ": "), *scheme = strstr(reason, "://"), *end;

    if (colon != NULL && strchr(reason, ' ') == colon + 1) {
        const char *host = scheme != NULL && scheme < colon ? scheme + 3 : reason;
        const char *slash = memchr(host, '/', (size_t)(colon - host));
        if (slash != NULL) {
            t.host = bytes_of(host, (size_t)(slash - host));
            reason = colon + 2;
        }
    }
    end = strstr(reason, " (after ");
    t.what = end != NULL ? bytes_of(reason, (size_t)(end - reason)) : bytes_str(reason);
    return t;
}

static int login_refused(const struct kafka_access *access, const char *reason, struct err *e)
{
    static const char offers[] = "supported mechanisms: ";
    const char *user = kafka_access_get(access, "sasl.username", "the login");
    const char *mechanism = kafka_access_get(access, "sasl.mechanism", "SASL");
    const char *offered = strstr(reason, offers);
    struct bytes why = take_apart(access, reason).what;
    const char *before = "";

    if (says(reason, "not valid in current SASL state")) {
        why = BYTES_LIT("it takes no login at this port; check the port and security.protocol");
    } else if (offered != NULL && says(reason, "Unsupported SASL mechanism")) {
        before = "set sasl.mechanism to one that it offers: ";
        why = take_apart(access, offered + strlen(offers)).what;
    } else if (says(reason, "nvalid credentials") || says(reason, "nvalid username or password")) {
        why = BYTES_LIT("sasl.username or sasl.password is wrong");
    }
    return err_set(e, LEAT_ECONNECT, "the cluster refuses %s with %s: %s%.*s", user, mechanism,
                   before, BYTES_FMT(why));
}

static bool hung_up(const char *reason)
{
    return says(reason, "Disconnected") || says(reason, "reset by peer") ||
           says(reason, "unexpected eof");
}

// What is wrong with a connection that is meant to have TLS, or NULL.
static const char *tls_cause(const char *reason)
{
    if (says(reason, "certificate verify failed"))
        return "its certificate is not signed by an authority in ssl.ca.location, is not made out "
               "to this host name, or has expired";
    if (says(reason, "alert") && (says(reason, "certificate") || says(reason, "unknown ca")))
        return "it wants a client certificate that it trusts; check ssl.certificate.location and "
               "ssl.key.location";
    if (says(reason, "wrong version number") || (says(reason, "SSL_HANDSHAKE") && hung_up(reason)))
        return "it does not seem to speak TLS at this port; check the port and security.protocol";
    return NULL;
}

int kafka_security_trouble(const struct kafka_access *access, rd_kafka_resp_err_t code,
                           const char *reason, struct err *e)
{
    struct trouble t = take_apart(access, reason);
    const char *cause = NULL;

    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION ||
        code == RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED)
        return login_refused(access, reason, e);
    if (kafka_access_encrypts(access))
        cause = tls_cause(reason);
    else if (says(reason, "Invalid response size 3525")) // a TLS alert, 15 03 0x 00, read as a size
        cause = "it speaks TLS at this port; set security.protocol to ssl or sasl_ssl";
    else if (says(reason, "connecting to a SSL listener"))
        cause = "it hangs up at once; if it speaks TLS at this port, set security.protocol to ssl "
                "or sasl_ssl";
    if (says(reason, "might require SASL"))
        cause = "it hangs up; if it wants a login, set security.protocol to sasl_ssl or "
                "sasl_plaintext, with sasl.mechanism, sasl.username and sasl.password";
    if (cause == NULL && code != RD_KAFKA_RESP_ERR__SSL)
        return 0;
    if (cause != NULL)
        t.what = bytes_str(cause);
    return err_set(e, LEAT_ECONNECT, "cannot reach %.*s: %.*s", BYTES_FMT(t.host),
                   BYTES_FMT(t.what));
}

int kafka_connect_trouble(const struct kafka_access *access, rd_kafka_resp_err_t code,
                          const char *reason, struct err *e)
{
    struct trouble t = take_apart(access, reason);

    if (kafka_security_trouble(access, code, reason, e) != 0)
        return LEAT_ECONNECT;
    switch (code) {
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN:
    case RD_KAFKA_RESP_ERR__RESOLVE:
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
    case RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE:
    case RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE:
        return err_set(e, LEAT_ECONNECT, "cannot reach %.*s: %.*s", BYTES_FMT(t.host),
                       BYTES_FMT(t.what));
    default:
        return 0;
    }
}

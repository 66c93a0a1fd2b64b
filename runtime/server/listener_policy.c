// SPDX-License-Identifier: Apache-2.0
#include "runtime/server/listener_policy.h"

#include "runtime/base/host_port_address.h"

#define TLS_LINE "tls = { cert = \"tls/server.pem\", key = \"tls/server.key\" }"
#define TLS_INIT "`leat tls init HOSTNAME` creates these files"

enum protocol { KAFKA, HTTP, REGISTRY };

static const struct {
    const char *setting, *option;
} protocols[] = {[KAFKA] = {"listen.kafka", "--kafka-listen"},
                 [HTTP] = {"listen.http", "--http-listen"},
                 [REGISTRY] = {"listen.registry", "--registry-listen"}};

// One listener that is being decided.
struct decision {
    struct settings *settings;
    struct listener_facts facts;
    enum protocol protocol;
    const struct settings_listener *given;
    struct listener_config *out;
    bool loopback;
};

// --- one listener ---

static int parse_addresses(struct decision *d, const char *advertise, struct err *e)
{
    struct arena *arena = &d->settings->arena;
    char host[ADDRESS_HOST_SIZE];

    if (address_parse(d->given->address, host, &d->out->port, -1) != 0)
        return err_set(e, LEAT_EUSAGE, "%s expects HOST:PORT, not \"%s\"",
                       protocols[d->protocol].option, d->given->address);
    d->out->host = arena_strdup(arena, host);
    d->loopback = address_is_loopback(host);
    if (advertise == NULL)
        return 0;
    if (address_parse(advertise, host, &d->out->advertised_port, 0) != 0 ||
        address_is_wildcard(host))
        return err_set(e, LEAT_EUSAGE,
                       "%s expects a HOST or HOST:PORT that clients can connect to, not \"%s\"",
                       advertise == d->given->advertise ? "advertise" : "--kafka-advertise",
                       advertise);
    d->out->advertised_host = arena_strdup(arena, host);
    return 0;
}

static int choose_tls(struct decision *d, struct err *e)
{
    const struct settings_tls *own = &d->given->tls, *shared = &d->settings->tls;
    bool wanted = own->choice == SETTINGS_ON || (own->choice == SETTINGS_UNSET && !d->loopback);

    if (own->choice == SETTINGS_TABLE)
        d->out->tls_files = &own->files;
    else if (wanted && shared->choice == SETTINGS_TABLE)
        d->out->tls_files = &shared->files;
    else if (own->choice == SETTINGS_ON)
        return err_set(e, LEAT_EUSAGE, "tls = true needs a certificate: add %s to leat.lua; %s",
                       TLS_LINE, TLS_INIT);
    return 0;
}

// Restricts the methods of a listener without TLS, or refuses those that it cannot offer safely.
static int fit_methods_to_plain_text(struct decision *d, unsigned listed, struct err *e)
{
    unsigned *methods = &d->out->methods;

    if ((d->given->auth.methods & AUTH_CERT) || (*methods == AUTH_CERT && d->protocol == KAFKA))
        return err_set(e, LEAT_EUSAGE,
                       "client certificates need TLS: give this listener tls = true, or its own "
                       "auth = { by = { \"scram\" } }");
    if (*methods != AUTH_CERT) // alone, it leaves HTTP with tokens as the only way to log in
        *methods &= ~(unsigned)AUTH_CERT;
    if (d->loopback || d->protocol != KAFKA)
        return 0;
    if (listed & AUTH_PLAIN)
        return err_set(e, LEAT_EUSAGE,
                       "PLAIN would send passwords over the network unencrypted: use TLS, or "
                       "give this listener auth = { by = { \"scram\" } }");
    *methods &= ~(unsigned)AUTH_PLAIN;
    return 0;
}

static int choose_auth(struct decision *d, struct err *e)
{
    const struct settings_auth *own = &d->given->auth, *shared = &d->settings->auth;
    unsigned listed = own->methods != 0 ? own->methods : shared->methods;

    if (own->choice == SETTINGS_OFF ||
        (own->choice == SETTINGS_UNSET && shared->choice == SETTINGS_UNSET))
        return 0;
    if (own->session_ms != 0 && d->protocol != KAFKA)
        return err_set(e, LEAT_EUSAGE, "auth.session applies only to Kafka listeners: remove it");
    d->out->methods = listed != 0 ? listed : AUTH_SCRAM | AUTH_PLAIN;
    d->out->session_ms = own->session_ms != 0 ? own->session_ms : shared->session_ms;
    if (d->out->tls_files == NULL) {
        int rc = fit_methods_to_plain_text(d, listed, e);
        ASSERT(d->out->methods != 0); // 0 would turn authentication off
        return rc;
    }
    if (listed == 0 && d->out->tls_files->clients != NULL)
        d->out->methods |= AUTH_CERT;
    if ((listed & AUTH_CERT) && d->out->tls_files->clients == NULL)
        return err_set(e, LEAT_EUSAGE,
                       "\"cert\" in auth.by needs the authority of the clients' certificates: add "
                       "clients = \"tls/ca.pem\" to tls");
    return 0;
}

// Refuses a non-loopback listener without TLS or authentication, unless the user has allowed that.
static int check_exposure(const struct decision *d, struct err *e)
{
    bool no_tls = d->out->tls_files == NULL, no_auth = d->out->methods == 0;
    bool tls_off = d->given->tls.choice == SETTINGS_OFF;
    const char *otherwise =
        d->protocol == REGISTRY ? "give this listener insecure = true" : "pass --insecure";

    if (d->loopback || d->given->insecure || (!no_tls && !no_auth))
        return 0;
    if (tls_off || d->given->auth.choice == SETTINGS_OFF)
        return err_set(e, LEAT_EUSAGE,
                       "%s = false on an address that is not loopback also needs insecure = true "
                       "in the listener's table",
                       tls_off ? "tls" : "auth");
    if (d->facts.insecure_option && d->protocol != REGISTRY)
        return 0;
    if (!no_auth)
        return err_set(e, LEAT_EUSAGE,
                       "listening on %s would send records and credentials unencrypted: add %s to "
                       "leat.lua (%s), or %s",
                       d->out->host, TLS_LINE, TLS_INIT, otherwise);
    return err_set(e, LEAT_EUSAGE,
                   "%slistening on %s would admit anyone who can reach it: add auth = true%s to "
                   "leat.lua (see `leat docs quickstart`), or %s",
                   d->protocol == REGISTRY
                       ? "the registry listens on loopback only unless it authenticates; "
                       : "",
                   d->out->host, no_tls ? " and " TLS_LINE : "", otherwise);
}

static int decide(struct decision *d, const char *advertise, struct err *e)
{
    int rc = parse_addresses(d, advertise, e);

    if (rc != 0)
        return rc;
    rc = choose_tls(d, e);
    if (rc == 0)
        rc = choose_auth(d, e);
    if (rc == 0)
        rc = check_exposure(d, e);
    return err_wrap(e, rc, "%s %s", protocols[d->protocol].setting, d->given->address);
}

// --- all listeners ---

static int decide_all(struct decision d, const struct settings_listeners *given,
                      struct listener_list *out, struct err *e)
{
    int rc = 0;

    for (out->n = 0; out->n < given->n && rc == 0; out->n++) {
        const char *first = d.protocol == KAFKA && out->n == 0 ? d.settings->kafka_advertise : NULL;

        d.given = &given->at[out->n];
        d.out = &out->at[out->n];
        rc = decide(&d, first != NULL ? first : d.given->advertise, e);
    }
    return rc;
}

// Adds the registry's listener. Without an address it is on loopback, and on any free port if the
// HTTP port is any free one.
static int decide_registry(struct decision d, struct listener_plan *plan, struct err *e)
{
    const struct settings_listeners *given = &d.settings->registry_listen;
    struct settings_listeners fallback = {
        .n = 1, .at[0].address = plan->http.at[0].port == 0 ? "127.0.0.1:0" : "127.0.0.1:8081"};

    if (d.settings->registry.url != NULL ||
        (given->n > 0 && strcmp(given->at[0].address, "none") == 0))
        return 0;
    return decide_all(d, given->n > 0 ? given : &fallback, &plan->registry, e);
}

// Returns whether `matches` holds for any listener of the plan.
static bool any_listener(const struct listener_plan *plan,
                         bool (*matches)(const struct listener_config *l, const void *arg),
                         const void *arg)
{
    const struct listener_list *lists[] = {&plan->kafka, &plan->http, &plan->registry};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (size_t k = 0; k < lists[i]->n; k++)
            if (matches(&lists[i]->at[k], arg))
                return true;
    return false;
}

static bool authenticates(const struct listener_config *l, const void *unused)
{
    (void)unused;
    return l->methods != 0;
}

static bool uses_files(const struct listener_config *l, const void *files)
{
    return l->tls_files == files;
}

static bool ignores_clients(const struct listener_config *l, const void *unused)
{
    (void)unused;
    return l->tls_files != NULL && l->tls_files->clients != NULL && !(l->methods & AUTH_CERT);
}

static bool takes_certificates(const struct listener_config *l, const void *unused)
{
    (void)unused;
    return l->tls_files != NULL && (l->methods & AUTH_CERT);
}

static void find_warnings(const struct settings *s, bool external, struct listener_plan *plan)
{
    struct diagnostics *out = &plan->warnings;

    if (s->tls.choice == SETTINGS_TABLE && !any_listener(plan, uses_files, &s->tls.files))
        warn_in(CODE("setting-without-effect"), out,
                "no listener uses `tls`: one on loopback needs tls = true");
    if (any_listener(plan, ignores_clients, NULL) && !any_listener(plan, takes_certificates, NULL))
        warn_in(CODE("setting-without-effect"), out,
                "tls.clients has no effect without \"cert\" in auth.by");
    if (!plan->auth.enabled && (s->n_super_users > 0 || s->acls == SETTINGS_OFF))
        warn_in(CODE("setting-without-effect"), out,
                "`super` and `acls` have no effect while no listener authenticates");
    if (plan->auth.enabled && external && s->auth.tokens == NULL && s->auth.jwt.issuer == NULL)
        warn_in(CODE("setting-unworkable"), out,
                "a server on an external cluster has no users: name a file of HTTP "
                "tokens in auth.tokens");
}

// Adds the listener for local commands if they cannot use the first one. They speak no TLS, and the
// admin token counts only from loopback. A Kafka client would also take the token to whatever
// address the listener advertises.
static void add_token_listener(struct listener_list *list, enum protocol protocol, bool auth)
{
    if (list->n == 0 || (list->at[0].tls_files == NULL &&
                         !(auth && (protocol == KAFKA || !address_is_loopback(list->at[0].host)))))
        return;
    ASSERT(list->n < LISTENERS_MAX);
    list->at[list->n++] =
        (struct listener_config){.host = "127.0.0.1", .methods = AUTH_PLAIN, .token_only = true};
}

int listener_policy_plan(struct settings *s, struct listener_facts facts, struct listener_plan *out,
                         struct err *e)
{
    struct decision kafka = {s, facts, .protocol = KAFKA}, http = {s, facts, .protocol = HTTP};
    struct decision registry = {s, facts, .protocol = REGISTRY};

    *out = (struct listener_plan){0};
    int rc = facts.external_cluster ? 0 : decide_all(kafka, &s->kafka_listen, &out->kafka, e);
    if (rc == 0)
        rc = decide_all(http, &s->http_listen, &out->http, e);
    if (rc == 0 && !facts.external_cluster)
        rc = decide_registry(registry, out, e);
    if (rc != 0)
        return rc;
    bool enabled = any_listener(out, authenticates, NULL);
    if (s->acls == SETTINGS_ON && !enabled)
        return err_set(e, LEAT_EUSAGE, "acls = true needs users: add auth = true to leat.lua");
    if (s->auth.tokens != NULL && !facts.external_cluster)
        return err_set(e, LEAT_EUSAGE,
                       "auth.tokens is for a server on an external cluster: remove it, and create "
                       "tokens with `leat token add`");
    if (s->auth.jwt.issuer != NULL && out->http.at[0].methods == 0)
        return err_set(e, LEAT_EUSAGE,
                       "auth.jwt needs logins on the HTTP listener, or anyone could query any "
                       "user's rows: remove auth = false from listen.http");
    out->auth = (struct auth_config){.enabled = enabled,
                                     .acls = enabled && s->acls != SETTINGS_OFF,
                                     .super_users = s->super_users,
                                     .n_super_users = s->n_super_users,
                                     .tokens_file = s->auth.tokens,
                                     .jwt = s->auth.jwt};
    find_warnings(s, facts.external_cluster, out);
    add_token_listener(&out->kafka, KAFKA, enabled);
    add_token_listener(&out->http, HTTP, enabled);
    add_token_listener(&out->registry, REGISTRY, enabled);
    return 0;
}

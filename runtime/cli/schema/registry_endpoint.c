// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/schema/registry_endpoint.h"

#include "runtime/cli/server_endpoint.h"
#include "runtime/registry/remote_catalog.h"
#include "scripts/settings.h"
#include "runtime/base/heap.h"
#include "runtime/cli/term/terminal.h"

struct search {
    const struct args *args;
    struct settings file;
    struct remote_access found; // `url` is NULL until a registry is found
};

// Returns whether the command has --http. Other commands identify their server by the Kafka port.
static bool uses_http(const struct args *a)
{
    return command_find_option(a->command, "--http", strlen("--http")) != NULL;
}

static bool server_is_named(const struct args *a)
{
    return endpoint_option(a, "--data", "LEAT_DATA") != NULL ||
           (uses_http(a) ? endpoint_option(a, "--http", "LEAT_HTTP")
                         : endpoint_option(a, "--brokers", "LEAT_BROKERS")) != NULL;
}

static int from_server(struct search *s, struct err *e)
{
    struct endpoint at;
    int rc = uses_http(s->args) ? endpoint_http(s->args, &s->file.arena, &at, e)
                                : endpoint_brokers(s->args, &s->file.arena, &at, e);

    if (rc == 0 && at.registry != NULL)
        s->found = *at.registry;
    return rc;
}

// Reads the registry's URL from ./leat.lua. Credentials there are ignored, because the user did not
// name the file and it may be untrusted.
static void from_current_dir(struct search *s)
{
    if (settings_load(&s->file, "leat.lua", NULL) == 0)
        s->found = (struct remote_access){.url = s->file.registry.url, .ca = s->file.registry.ca};
}

// Looks for the registry's address in the --settings file, admin.json and ./leat.lua. Returns
// LEAT_ENOTFOUND if admin.json is needed but no server is running.
static int search(struct search *s, struct err *e)
{
    const char *file = args_get(s->args, "--settings", NULL);
    int rc = file != NULL ? settings_load(&s->file, file, e) : 0;

    s->found = s->file.registry;
    if (rc != 0 || s->found.url != NULL || s->file.kafka.file != NULL)
        return rc;
    rc = from_server(s, e);
    if (rc == LEAT_ECONNECT && e != NULL)
        e->code = LEAT_ENOTFOUND;
    if (rc == LEAT_ECONNECT)
        return LEAT_ENOTFOUND;
    if (rc == 0 && s->found.url == NULL && file == NULL && !server_is_named(s->args))
        from_current_dir(s);
    return rc;
}

static bool is_same_url(const char *a, const char *b)
{
    size_t n = 0;

    while (a[n] != 0 && a[n] == b[n])
        n++;
    return a[n + strspn(a + n, "/")] == 0 && b[n + strspn(b + n, "/")] == 0;
}

// Adds --token-file and --ca-file for a registry that the user has named with --registry. The
// token-only listener of a local server takes only the admin token, which `found` has already.
static int add_login(struct search *s, struct err *e)
{
    struct endpoint_login login;
    int rc = endpoint_login_read(s->args, &s->file.arena, &login, e);

    if (s->found.user == NULL && s->found.token == NULL)
        s->found.token = login.token;
    if (s->found.ca == NULL && strncmp(s->found.url, "https:", 6) == 0)
        s->found.ca = login.ca;
    return rc;
}

int registry_endpoint_open(struct registry_endpoint *r, const struct args *a, struct err *e)
{
    const char *url = endpoint_option(a, "--registry", "LEAT_REGISTRY");
    struct search s = {.args = a};

    *r = (struct registry_endpoint){0};
    settings_init(&s.file);
    int rc = search(&s, e);
    if (url != NULL && (rc == 0 || rc == LEAT_ENOTFOUND)) {
        if (s.found.url == NULL || !is_same_url(url, s.found.url))
            s.found = (struct remote_access){.url = url};
        err_clear(e);
        rc = add_login(&s, e);
    }
    if (rc == 0 && s.found.url == NULL)
        rc = err_set(e, LEAT_ENOTFOUND,
                     "no schema registry is configured: name one with --registry URL, or the data "
                     "directory of a running server with --data");
    if (rc == 0)
        rc = remote_open(&r->remote, &s.found, e);
    if (rc == 0)
        r->catalog = remote_catalog_new(r->remote, REMOTE_BLOCKING, clock_system());
    settings_deinit(&s.file);
    return rc;
}

void registry_endpoint_close(struct registry_endpoint *r)
{
    remote_catalog_free(r->catalog);
    remote_close(r->remote);
    *r = (struct registry_endpoint){0};
}

struct command_hooks {
    struct deserializer_hooks hooks; // must be first: the callbacks cast it to this struct
    const struct args *args;
    struct registry_endpoint endpoint;
};

static struct catalog *open_registry(struct deserializer_hooks *h, struct err *e)
{
    struct command_hooks *c = (struct command_hooks *)h;

    return registry_endpoint_open(&c->endpoint, c->args, e) == 0 ? c->endpoint.catalog : NULL;
}

static void print_warning(struct deserializer_hooks *h, bool is_key, const struct err *why)
{
    (void)h;
    terminal_warning(CODE("schema-unreadable"),
                     "cannot decode a %s that appears to have a schema: %s",
                     is_key ? "key" : "value", why->text);
}

static void free_hooks(struct deserializer_hooks *h)
{
    registry_endpoint_close(&((struct command_hooks *)h)->endpoint);
    heap_free(h);
}

struct deserializer *deserializer_of_command(const struct args *a, const struct fieldplan *fields)
{
    struct command_hooks *c = heap_alloc(sizeof *c);

    *c = (struct command_hooks){.hooks = {open_registry, print_warning, free_hooks}, .args = a};
    return deserializer_new_lazy(&c->hooks, fields);
}

// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/access/access_client.h"

#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/http_escape.h"
#include "runtime/base/suggest.h"
#include "runtime/broker/metadata/metadata.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"

enum { LOCK_RETRY_MS = 20, LOCK_RETRIES = 500 };

// --- in a data directory ---

static int commit_in_metadata(void *metadata, const struct access_update *u, struct err *e)
{
    return metadata_update_access(metadata, u, e);
}

int access_become_owner(const char *dir, struct err *e)
{
    struct stat owner;

    if (geteuid() != 0 || stat(dir, &owner) != 0 || owner.st_uid == 0)
        return 0;
    if (setgroups(0, NULL) != 0 || setegid(owner.st_gid) != 0 || seteuid(owner.st_uid) != 0)
        return err_errno(e, errno, "cannot act as the owner of %s", dir);
    return 0;
}

// Returns 0 if the action may open the directory, and sets `is_new` if that would initialize it.
static int check_directory(const char *dir, const struct access_handler *handler, bool *is_new,
                           struct arena *a, struct err *e)
{
    int format = datadir_check(fs_posix(), dir, e);

    *is_new = format == LEAT_ENOTFOUND;
    if (format == DATADIR_EXTERNAL)
        return err_set(
            e, LEAT_EUNSUPPORTED,
            "%s belongs to a server on an external Kafka cluster, which stores no users, "
            "ACLs or tokens. Its tokens are in the file that auth.tokens names: use "
            "`leat token --file`",
            dir);
    // A change must reach all nodes, so only a running node can make it.
    if (format == DATADIR_NODE && access(arena_printf(a, PATH_ADMIN, dir), F_OK) == 0)
        return LEAT_ELOCKED;
    if (format == DATADIR_NODE)
        return err_set(e, LEAT_ECONNECT,
                       "%s belongs to a node of a cluster that is not running: start it, or run "
                       "the command on another node",
                       dir);
    // Other errors are left to datadir_open, which sees the directory under its lock.
    return *is_new && !handler->may_create ? format : 0;
}

static int run_in_metadata(const struct datadir *dir, const struct access_handler *handler,
                           struct access_call *call, struct err *e)
{
    struct topic_config defaults;
    struct metadata metadata;

    topic_config_default(&defaults);
    TRY(metadata_open_in(&metadata, dir, &defaults, e));
    call->authorizer = metadata.authorizer;
    call->commit = commit_in_metadata;
    call->store = &metadata;
    int rc = handler->run(call, e);
    call->store = NULL;
    metadata_close(&metadata);
    return rc;
}

// Returns LEAT_ELOCKED if a server is using the directory.
static int run_in_directory(const char *path, const struct access_handler *handler,
                            struct access_call *call, struct err *e)
{
    struct datadir dir;
    bool is_new = false;

    TRY(check_directory(path, handler, &is_new, call->arena, e));
    TRY(access_become_owner(path, e));
    int rc = datadir_open(&dir, fs_posix(), path, DATADIR_EMBEDDED, e);
    if (rc == 0 && is_new)
        terminal_printf(stderr, "created the data directory %s\n", path);
    if (rc == 0)
        rc = run_in_metadata(&dir, handler, call, e);
    datadir_close(&dir);
    if (getuid() == 0 && seteuid(0) != 0)
        return err_errno(e, errno, "cannot become root again");
    return rc;
}

// Like run_in_directory, but waits while the directory is locked without a server to ask: another
// command is using it, or a server is starting or stopping.
static int run_when_unlocked(const char *path, const struct access_handler *handler,
                             struct access_call *call, struct err *e)
{
    const char *admin_file = arena_printf(call->arena, PATH_ADMIN, path);
    int rc = run_in_directory(path, handler, call, e);

    for (int i = 0; rc == LEAT_ELOCKED && access(admin_file, F_OK) != 0 && i < LOCK_RETRIES; i++) {
        (void)poll(NULL, 0, LOCK_RETRY_MS);
        rc = run_in_directory(path, handler, call, e);
    }
    return rc;
}

// --- choosing among them ---

static bool names_server(const struct args *a)
{
    return args_has(a, "--http") || args_has(a, "--wait") ||
           (!args_has(a, "--data") && endpoint_option(a, "--http", "LEAT_HTTP") != NULL);
}

// Returns a parameter of an encoded query string, or BYTES_NULL.
static struct bytes query_parameter(const char *query, const char *name, struct arena *a)
{
    for (char *rest = query != NULL ? arena_strdup(a, query) : NULL; rest != NULL;) {
        char *value = strsep(&rest, "&");

        if (strcmp(strsep(&value, "="), name) == 0)
            return http_unescape(bytes_str(value), false, a);
    }
    return BYTES_NULL;
}

static int run_access_call(struct api_client *q, const struct api_call *request,
                           struct buf *response, struct err *e)
{
    const struct access_handler *handler = request->route->arg;
    const char *file = args_get(q->args, "--file", NULL);
    struct access_call call = {
        .name = bytes_str(request->name),
        .filter = {.resource = query_parameter(request->query, "resource_type", &q->arena),
                   .pattern = query_parameter(request->query, "pattern_type", &q->arena),
                   .name = query_parameter(request->query, "name", &q->arena),
                   .principal = query_parameter(request->query, "principal", &q->arena)},
        .body = VALUE_OF_MISSING,
        .arena = &q->arena,
        .out = response};

    if (request->body.n > 0 &&
        value_decode(FORMAT_JSON, request->body, &q->arena, &call.body, NULL) != 0)
        return err_set(e, LEAT_EUSAGE, "an argument is not valid UTF-8");
    if (file != NULL)
        return token_file_run(file, handler, &call, e);
    int rc = names_server(q->args) ? LEAT_ELOCKED
                                   : run_when_unlocked(endpoint_data(q->args), handler, &call, e);

    if (rc != LEAT_ELOCKED)
        return rc;
    TRY(endpoint_http(q->args, &q->arena, &q->at, e));
    return api_client_send_call(q, request, response, e);
}

// --- shared by the commands ---

int access_command_run(struct args *a)
{
    SCOPED(api_client_close) struct api_client q = {.args = a, .transport = run_access_call};

    if (a->verb == NULL)
        return usage_error(a, "\"%s\" is not one of %s%s", a->positional[0], a->command->arguments,
                           suggest_verb(a, &(struct suggestion){0}));
    return route_verb_dispatch(&q);
}

void access_print_acls(struct api_client *q, const char *field, const char *if_empty)
{
    static const char *const columns[] = {
        "principal",     "host",         "permission", "operation",
        "resource_type", "pattern_type", "name",       NULL};
    struct value enforced = json_get(&q->root, "enforced", &q->arena);

    route_verb_print_rows(q, field, columns, if_empty);
    if (!value_is_nil(&enforced) && !json_get_flag(&q->root, "enforced", &q->arena)) {
        (void)fflush(stdout);
        terminal_warning(CODE("setting-without-effect"),
                         "this server does not enforce ACLs; see `leat docs security/users`");
    }
}

// SPDX-License-Identifier: Apache-2.0
//
// leat user: lists, adds and removes the users that log in with a password.
#include "runtime/cli/access/access_client.h"
#include "runtime/cli/access/password_input.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

// Prints the result of setting a password. A generated one is alone on standard output, so that it
// can be redirected to a file.
static void print_outcome(struct api_client *q, const char *what, struct bytes password)
{
    const struct args *a = q->args;
    bool generated = args_has(a, "--generate");
    struct buf json = BUF_EMPTY;

    if (args_has(a, "--json")) {
        const uint8_t *end = memrchr(q->json.p, '}', q->json.n);

        buf_append(&json, q->json.p, (size_t)(end - q->json.p));
        if (generated)
            json_put_bytes(&json, "password", password);
        buf_append_str(&json, "}\n");
        terminal_write(stdout, buf_bytes(&json));
        buf_deinit(&json);
    } else if (generated) {
        terminal_printf(stderr, "%s %s; the password is shown only this once\n", what,
                        a->positional[1]);
        printf("%.*s\n", BYTES_FMT(password));
    } else {
        terminal_printf(stdout, "%s %s\n", what, a->positional[1]);
        access_print_acls(q, "added", NULL);
    }
}

// Reads a password, and sends it to the verb's route together with the options.
static int send_password(struct api_client *q, const char *what, struct err *e)
{
    const struct http_route *route = q->args->verb->route;
    const char *user = q->args->positional[1];
    SCOPED(buf_deinit) struct buf password = BUF_EMPTY, body = BUF_EMPTY;

    if (!user_name_is_valid(bytes_str(user)))
        return err_set(e, LEAT_EUSAGE, USER_NAME_RULE);
    TRY(password_input_read(q->args, user, &password, e));
    route_verb_open_body(q->args, route, &body);
    json_put_bytes(&body, "password", buf_bytes(&password));
    json_put_close(&body, '}');
    TRY(api_client_call(q, (struct api_call){route, user, .body = buf_bytes(&body)}, e));
    print_outcome(q, what, buf_bytes(&password));
    return 0;
}

static int add(struct api_client *q, struct err *e)
{
    const struct args *a = q->args;

    if (bytes_starts(bytes_str(a->positional[1]), BYTES_LIT(PRINCIPAL_USER_PREFIX)))
        return err_set(e, LEAT_EUSAGE, "give the name without " PRINCIPAL_USER_PREFIX);
    TRY(send_password(q, "added the user", e));
    if (strchr(a->positional[1], ':') != NULL)
        terminal_warning(CODE("setting-unworkable"),
                         "%s can log in only on the Kafka port: HTTP and the schema registry use "
                         "Basic authentication, which allows no colon in a name",
                         a->positional[1]);
    return 0;
}

static int change_password(struct api_client *q, struct err *e)
{
    return send_password(q, "changed the password of", e);
}

static int remove_user(struct api_client *q, struct err *e)
{
    const char *user = q->args->positional[1];

    if (output_is_interactive())
        TRY(output_confirm(q->args, e, "removes the user %s and its permissions", user));
    TRY(api_client_call(q, (struct api_call){&route_user_remove, .name = user}, e));
    if (!args_has(q->args, "--json"))
        terminal_printf(stdout, "removed the user %s%s\n", user,
                        api_client_array(q, &q->root, "removed").n > 0 ? " and these ACLs" : "");
    access_print_acls(q, "removed", NULL);
    return 0;
}

#define ONE_NAME "takes one name; a password comes from a prompt, standard input or --password-file"

static const struct verb verbs[] = {
    {"list",
     ROUTE_VERB(.rows = "users", .if_empty = "no users", .columns = {"user", "mechanisms[]"}),
     .options = "--format", .route = &route_users},
    {"add", ROUTE_VERB(.run = add), 1, 1, "needs a name", ONE_NAME, "--password-file --generate",
     &route_user_add},
    {"password", ROUTE_VERB(.run = change_password), 1, 1, "needs a name", ONE_NAME,
     "--password-file --generate", &route_user_password},
    {"remove", ROUTE_VERB(.run = remove_user), 1, 1, "needs a name", .options = "--yes"},
    {0},
};

const struct command command_user = {
    .name = "user",
    .arguments = "[list | add NAME | password NAME | remove NAME]",
    .summary = "manage the users that log in with a password",
    .details =
        "A user logs in to the Kafka port with SCRAM or PLAIN, and to HTTP with Basic. The "
        "password is read from --password-file, from a prompt, or from standard input. Only its "
        "hashes are stored. A PATTERN is a name, a prefix followed by *, or *; the options with "
        "one can be repeated. `leat acl` grants other permissions.\n"
        "remove closes the user's connections, and removes the ACLs that allow it something. If no "
        "server is running, the command changes the data directory itself, so the first user can "
        "be added before the first start. Run as root, it then acts as the owner of the directory.",
    .examples =
        "  leat user add admin\n"
        "  leat user add billing --generate --read 'shop.*' --group 'billing*' --write bills\n"
        "  leat user password billing --password-file billing.password\n"
        "  leat user remove billing",
    .max_positional = -1,
    .options = {SERVER_OPTIONS,
                FORMAT_OPTIONS,
                YES_OPTION,
                {"--password-file", 0, "FILE", "add, password: read the password from this file"},
                {"--generate", 0, NULL, "add, password: choose a random password, and print it"},
                {"--read", 0, "PATTERN", "add: allow consuming from these topics"},
                {"--write", 0, "PATTERN", "add: allow producing to these topics"},
                {"--group", 0, "PATTERN", "add: allow joining these consumer groups"},
                {"--transactional-id", 0, "PATTERN", "add: allow using these transactional ids"}},
    .verbs = verbs,
    .run = access_command_run,
};

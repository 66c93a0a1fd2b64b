// SPDX-License-Identifier: Apache-2.0
//
// leat token: lists, adds, rotates and removes the bearer tokens of the HTTP port.
#include "runtime/cli/access/access_client.h"
#include "runtime/cli/output.h"

// Runs a verb for an existing token. Checking the name keeps a mistaken secret out of the URL.
static int run_for_token(struct api_client *q, struct err *e)
{
    struct token unused;

    if (token_init(&unused, bytes_str(q->args->positional[1]), e) != 0)
        return LEAT_EINVAL;
    return route_verb_run(q, e);
}

static int rotate(struct api_client *q, struct err *e)
{
    TRY(run_for_token(q, e));
    const char *end = api_client_text(q, &q->root, "overlap_ends");

    if (!args_has(q->args, "--json"))
        terminal_printf(stderr, "%s%s\n",
                        *end != 0 ? "the previous secret works until " : "no other secret works",
                        end);
    return 0;
}

static const struct verb verbs[] = {
    {"list",
     ROUTE_VERB(.rows = "tokens", .if_empty = "no tokens",
                .columns = {"name", "id", "scopes[]", "created", "expires", "expired",
                            "overlap_ends"}),
     .options = "--format", .route = &route_tokens},
    {"add", ROUTE_VERB(.note = "added the token {}; it is shown only this once", .says = "{token}"),
     1, 1, "needs a name", .route = &route_token_add},
    {"rotate",
     ROUTE_VERB(rotate, .note = "rotated the token {}; the new secret is shown only this once",
                .says = "{token}"),
     1, 1, "needs a name", .route = &route_token_rotate},
    {"end-overlap",
     ROUTE_VERB(run_for_token, .says = "only the newest secret of the token {} works"), 1, 1,
     "needs a name", .route = &route_token_end_overlap},
    {"remove",
     ROUTE_VERB(run_for_token, .confirm = "revokes the token {}", .says = "removed the token {}"),
     1, 1, "needs a name", .options = "--yes", .route = &route_token_remove},
    {0},
};

const struct command command_token = {
    .name = "token",
    .arguments = "[list | add NAME | rotate NAME | end-overlap NAME | remove NAME]",
    .summary = "manage the tokens with which applications use HTTP",
    .details =
        "An application sends its token in the header `Authorization: Bearer TOKEN`. add prints "
        "the "
        "token once; only its hash is stored. A PATTERN is the name of a job or topic, a prefix "
        "followed by *, or *; the options with one can be repeated.\n"
        "rotate prints a new secret for a token, whose name, permissions and idempotency keys "
        "stay. The previous secret works until the overlap ends, or until end-overlap, but never "
        "beyond its expiry. A token has at most two secrets.\n"
        "If no server is running, the command changes the data directory itself. A server on an "
        "external Kafka cluster reads its tokens from the file that auth.tokens in leat.lua names: "
        "give that file with --file.",
    .examples = "  leat token add shop --query 'shop*' --produce shop.events --expires 90d\n"
                "  leat token add prometheus --metrics --file tokens.txt\n"
                "  leat token rotate shop --overlap 2h\n"
                "  leat token remove shop",
    .max_positional = 2,
    .options = {SERVER_OPTIONS,
                FORMAT_OPTIONS,
                YES_OPTION,
                {"--file", 0, "FILE", "use this file of token hashes instead of a server"},
                {"--read", 0, "PATTERN", "add: allow reading everything of these jobs and topics"},
                {"--query", 0, "PATTERN", "add: allow the named and live queries of these jobs"},
                {"--produce", 0, "PATTERN", "add: allow producing to these topics"},
                {"--command", 0, "PATTERN", "add: allow sending commands to these jobs"},
                {"--deploy", 0, "PATTERN", "add: allow deploying and retiring these jobs"},
                {"--purge", 0, "PATTERN", "add: allow purging these jobs"},
                {"--metrics", 0, NULL, "add: allow reading the metrics"},
                {"--admin", 0, NULL, "add: allow everything"},
                {"--expires", 0, "WHEN",
                 "add, rotate: a duration such as 90d, or a time (add: never)"},
                {"--overlap", 0, "DURATION", "rotate: how long the previous secret works (24h)"},
                {"--again", 0, NULL,
                 "rotate: replace a lost new secret, and keep the previous one"}},
    .verbs = verbs,
    .lenient = "--deploy --purge",
    .run = access_command_run,
};

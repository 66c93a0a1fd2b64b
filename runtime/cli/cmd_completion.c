// SPDX-License-Identifier: Apache-2.0
//
// leat completion: prints a shell completion script, and computes the candidates for that script.
//
// The scripts know nothing about commands. On each Tab they pass the typed words to --words, which
// consults the command table. Topic and group names come from the server that the typed command
// would use, job and query names from its data directory, and subjects from the registry. Errors
// are not reported, because the message would appear in the middle of the user's line.
#include <signal.h>
#include <unistd.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/usage_synopsis_parser.h"
#include "runtime/cli/command.h"
#include "runtime/datadir/job_path.h"
#include "runtime/cli/manual/manual.h"
#include "runtime/registry/rest_client.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/query/query_run.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/client/kafka_wire_login.h"
#include "runtime/wire/messages.h"

// How long tab completion waits for a server. In test builds it must outlast a stalled disk.
enum { TIMEOUT_S = LEAT_TESTING ? 60 : 2 };

extern const unsigned char completion_bash[], completion_zsh[], completion_fish[];
extern const size_t completion_bash_size, completion_zsh_size, completion_fish_size;

struct completion {
    struct args typed; // the words before the cursor
    struct candidates candidates;
    struct bytes prefix; // text to print before each candidate, e.g. "--format="
    bool files;          // true if the shell should add file names
};

static bool connect_to_broker(struct completion *c, struct wire_client *client)
{
    struct kafka_access access;

    *client = (struct wire_client){.stream.fd = -1};
    return client_access(&c->typed, &c->candidates.arena, &access, NULL) == 0 &&
           wire_client_connect(client, &access, NULL) == 0;
}

static void offer_topics(struct completion *c)
{
    struct metadata_request all = {.topics.n = -1};
    struct metadata_response res;
    struct wire_client client;

    if (connect_to_broker(c, &client) &&
        wire_client_call(&client, WIRE_METADATA, 4, &all, &res, NULL) == 0)
        for (int32_t i = 0; i < res.topics.n; i++)
            if (!res.topics.items[i].is_internal)
                candidates_add(&c->candidates, res.topics.items[i].name);
    wire_client_close(&client);
}

static void offer_groups(struct completion *c)
{
    struct list_groups_request all = {0};
    struct list_groups_response res;
    struct wire_client client;

    if (connect_to_broker(c, &client) &&
        wire_client_call(&client, WIRE_LIST_GROUPS, 2, &all, &res, NULL) == 0)
        for (int32_t i = 0; i < res.groups.n; i++)
            candidates_add(&c->candidates, res.groups.items[i].group_id);
    wire_client_close(&client);
}

static void offer_subjects(struct completion *c)
{
    struct registry_endpoint r;
    const char **names;

    if (registry_endpoint_open(&r, &c->typed, NULL) != 0)
        return;
    struct rest_client client = rest_client_of_remote(r.remote, r.catalog, &c->candidates.arena);

    if (rest_client_subjects(&client, &names, NULL) == 0)
        candidates_add_all(&c->candidates, names);
    registry_endpoint_close(&r);
}

static void offer_jobs(struct completion *c)
{
    candidates_add_all(&c->candidates, job_names(endpoint_data(&c->typed), &c->candidates.arena));
}

// Adds completions: query names after `leat query JOB`, parameters after `leat query JOB QUERY`.
static void offer_queries(struct completion *c)
{
    const struct args *a = &c->typed;
    struct query_run in = {.args = a};

    if (a->command != &command_query || a->n_positional == 0)
        return;
    in.job = a->positional[0];
    if (query_run_open(&in, NULL) == 0)
        query_run_offer(&in, a->n_positional > 1 ? a->positional[1] : NULL, &c->candidates);
    query_run_deinit(&in);
}

static void offer_documented(struct completion *c)
{
    struct manual m;

    if (manual_open(&m, NULL) == 0)
        manual_offer(&m, &c->candidates);
    manual_deinit(&m);
}

// Adds completions for what the usage line `synopsis` allows after `n_given` arguments.
static void offer_next(struct completion *c, const char *synopsis, size_t n_given)
{
    static const struct {
        const char *word;
        void (*offer)(struct completion *c);
    } kinds[] = {
        {"TOPIC", offer_topics},     {"GROUP", offer_groups},       {"JOB", offer_jobs},
        {"QUERY", offer_queries},    {"NAME=VALUE", offer_queries}, {"TERM", offer_documented},
        {"SUBJECT", offer_subjects},
    };
    struct candidates next;

    candidates_init(&next, BYTES_NULL);
    synopsis_next(synopsis, c->typed.positional, n_given, &next);
    for (size_t i = 0; i < next.n; i++) {
        const char *word = next.words[i];
        if (synopsis_is_verb(bytes_str(word)))
            candidates_add(&c->candidates, bytes_str(word));
        c->files |= strstr(word, "FILE") || strstr(word, "DIR") || strstr(word, ".lua");
        for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
            if (strcmp(word, kinds[k].word) == 0)
                kinds[k].offer(c);
    }
    candidates_deinit(&next);
}

static void offer_values(struct completion *c, const struct option *o)
{
    if (strcmp(o->name, "--format") == 0 && strcmp(o->argument, "FORMAT") == 0)
        candidates_add_all(&c->candidates, table_format_names);
    else if (strcmp(o->name, "--color") == 0)
        candidates_add_all(&c->candidates, output_color_names);
    else
        offer_next(c, o->argument, 0);
}

// Parses the words before the cursor into `a`. Returns the option that still needs a value, if any.
static const struct option *read_typed(struct args *a, const char **words, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const char *word = words[i];
        size_t len = strcspn(word, "=");
        if (word[0] != '-' || word[1] == 0) {
            a->positional[a->n_positional++] = word;
            continue;
        }
        const struct option *o = command_find_option(a->command, word, len);
        if (o == NULL || o->argument == NULL)
            continue;
        if (word[len] == 0 && ++i == n)
            return o;
        if (strcmp(o->name, "--wait") != 0 &&
            args_add(a, o->name, word[len] == 0 ? words[i] : word + len + 1, NULL) != 0)
            break;
    }
    return NULL;
}

static void offer_for_command(struct completion *c, const char **words, size_t n, const char *last)
{
    const struct option *o = read_typed(&c->typed, words, n);
    const struct command *command = c->typed.command;
    size_t len = strcspn(last, "=");

    if (o == NULL && last[0] == '-' && last[len] == '=') {
        o = command_find_option(command, last, len);
        c->prefix = bytes_of(last, len + 1);
        c->candidates.typed = bytes_str(last + len + 1);
    }
    if (o != NULL && o->argument != NULL)
        offer_values(c, o);
    else if (last[0] != '-')
        offer_next(c, command->arguments, c->typed.n_positional);
    else if (last[len] == 0)
        for (size_t i = 0; (o = command_option(command, i)) != NULL; i++)
            candidates_add(&c->candidates, bytes_str(o->name));
}

static void on_timeout(int number)
{
    (void)number;
    _exit(EXIT_UNREACHABLE);
}

static void print_candidates(const char **words, size_t n)
{
    struct completion c = {.typed.command = command_find(words[0]), .prefix = BYTES_LIT("")};

    signal(SIGALRM, on_timeout);
    alarm(TIMEOUT_S);
    candidates_init(&c.candidates, bytes_str(words[n - 1]));
    c.typed.positional = arena_alloc(&c.candidates.arena, n * sizeof *c.typed.positional);
    if (n == 1 || (n == 2 && strcmp(words[0], "help") == 0))
        for (size_t i = 0; commands[i] != NULL; i++)
            candidates_add(&c.candidates, bytes_str(commands[i]->name));
    else if (c.typed.command != NULL)
        offer_for_command(&c, words + 1, n - 2, words[n - 1]);
    alarm(0);
    for (size_t i = 0; i < c.candidates.n; i++)
        printf("%.*s%s\n", BYTES_FMT(c.prefix), c.candidates.words[i]);
    if (c.files)
        puts(":files");
    candidates_deinit(&c.candidates);
}

static int completion_run(struct args *a)
{
    static const char *const shells[] = {"bash", "zsh", "fish", NULL};
    const struct bytes scripts[] = {{completion_bash, completion_bash_size},
                                    {completion_zsh, completion_zsh_size},
                                    {completion_fish, completion_fish_size}};
    struct err e = {0};

    if (args_has(a, "--words")) {
        print_candidates(a->positional, a->n_positional);
        return EXIT_OK;
    }
    if (a->n_positional > 1)
        return usage_error(a, "unexpected argument \"%s\"", a->positional[1]);
    int shell = args_choice("the command", a->positional[0], shells, &e);
    if (shell < 0)
        return command_failed(a, &e);
    fwrite(scripts[shell].p, 1, scripts[shell].n, stdout);
    return EXIT_OK;
}

const struct command command_completion = {
    .name = "completion",
    .arguments = "bash|zsh|fish",
    .summary = "print a shell completion script",
    .details = "Tab then completes commands, options, and the names of topics, groups, subjects, "
               "jobs, queries and their parameters.",
    .examples = "  source <(leat completion bash)\n"
                "  leat completion zsh > \"${fpath[1]}/_leat\"\n"
                "  leat completion fish > ~/.config/fish/completions/leat.fish",
    .exits = "0 ok, 1 the script could not be written, 2 usage error.",
    .min_positional = 1,
    .max_positional = -1,
    .options = {{"--words", 0, NULL,
                 "used by the scripts: print completions for the last argument"}},
    .run = completion_run,
    .checks_jobs_itself = true,
};

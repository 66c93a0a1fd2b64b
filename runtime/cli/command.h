// SPDX-License-Identifier: Apache-2.0
//
// Commands of the binary as data: name, options, help and examples in one table, from which parsing
// and every help text follow.
//
// Exit codes: 0 ok, 1 the operation failed, 2 wrong usage, 3 cannot reach the server, 4 a person
// must decide.
#ifndef LEAT_CLI_COMMAND_H
#define LEAT_CLI_COMMAND_H

#include "runtime/base/buf.h"
#include "runtime/base/early_return.h"
#include "runtime/base/err.h"

enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_UNREACHABLE = 3, EXIT_DECIDE = 4 };

enum { COMMAND_OPTIONS_MAX = 44, COMMAND_VALUES_MAX = 64 };

struct option {
    const char *name;     // the long name: "--brokers"
    char letter;          // the short name, 'b' for -b; 0 if there is none
    const char *argument; // the value's name in the help, "HOST:PORT"; NULL for a flag
    const char *help;
};

struct http_route;

// A subcommand, named by a command's first argument. The parser checks its operands and options: an
// option that some verbs take is refused by the others, and one that no verb names is for all.
struct verb {
    const char *name;
    const void *action; // what the command does for it: see VERB_ACTION
    size_t operands_min, operands_max;
    // The usage errors, after the verb's name, for too few and too many operands. Without
    // `surplus`, the first unexpected argument is quoted.
    const char *missing, *surplus;
    const char *options; // its options that some other verbs do not take: "--type --force"
    const struct http_route *route; // its route, whose fields are options (route_verb.h), or NULL
};

// Initializes verb.action with a `struct action`, which each command's file defines for itself.
#define VERB_ACTION(...) (&(const struct action){__VA_ARGS__})

struct args;
struct suggestion;

struct command {
    const char *name;
    const char *arguments; // for the usage line (cli/usage_synopsis_parser.h): "TOPIC [FILE]"
    const char *summary;                // one line for the list of commands
    const char *details;                // paragraphs of the help; may be NULL
    const char *examples;               // one command per line, indented two spaces
    const char *exits;                  // what its exit codes mean; NULL: what they mean everywhere
    int usage_exit;                     // the exit code of wrong usage; 0 means EXIT_USAGE
    int min_positional, max_positional; // number of arguments; a maximum of -1 means any
    struct option options[COMMAND_OPTIONS_MAX];
    // The verbs, or NULL. The first is the default. The last has no name; if it has an action, it
    // stands for a first argument that is no verb.
    const struct verb *verbs;
    // The options that a release ignored with some verbs, which therefore warn and do not refuse.
    const char *lenient;
    int (*run)(struct args *a); // returns an exit code
    bool checks_jobs_itself;    // whether the command runs without page_check.h
    bool shows_job_data;        // whether it is refused while a restore holds the data directory
};

struct args {
    const struct command *command;
    const struct verb *verb; // NULL if the first argument is none of the command's verbs
    const struct verb *acts_as; // `verb`, or else the verb without a name if it has an action
    struct {
        const struct option *option;
        const char *value;
        bool is_ignored; // set by args_ignore
    } values[COMMAND_VALUES_MAX];
    size_t n_values;
    const char **positional;
    size_t n_positional;
};

#define HEADING(text)
#define COMMAND(name) extern const struct command command_##name;
#include "runtime/cli/commands.def"
#undef HEADING
#undef COMMAND

// The commands of commands.def, NULL-terminated.
extern const struct command *const commands[];
// Returns the heading of the group that starts with `c`, or NULL if `c` starts none.
const char *command_heading(const struct command *c);

// What every command has: --json, --color and --help.
enum { COMMON_OPTIONS = 3 };
extern const struct option common_options[COMMON_OPTIONS];

// The command of that name, or NULL.
const struct command *command_find(const char *name);
// A command's i-th option, with the common ones last, or NULL after those.
const struct option *command_option(const struct command *c, size_t i);
// The option that the first `len` bytes of `word` name, as -b or as --brokers; or NULL.
const struct option *command_find_option(const struct command *c, const char *word, size_t len);

#define COMMAND_SUMMARY                                                                            \
    "a Kafka-compatible broker with exactly-once Lua stream jobs that write SQLite tables"
#define COMMAND_EXITS "0 ok, 1 the operation failed, 2 usage error, 3 cannot reach the server"

// What --help prints of one command, and of all (command_help.c).
void help_command(const struct command *c);
void help_all(void);

// The whole program: finds the command, parses, runs. Prints help and usage errors itself.
int command_main(int argc, char **argv);

// Tests whether a list of options, separated by spaces, has `name`. The list may be NULL.
bool options_have(const char *list, const char *name);
// Notes that these options, separated by spaces, have no effect beside the other arguments. Those
// that are given get a warning when the command ends.
void args_ignore(struct args *a, const char *options);

bool args_has(const struct args *a, const char *option);
// The last value given, or `fallback`.
const char *args_get(const struct args *a, const char *option, const char *fallback);
// The i-th value of a repeatable option, or NULL.
const char *args_nth(const struct args *a, const char *option, size_t i);
// Reads the option as a whole number in [min, max], or returns LEAT_EUSAGE. *out stays as it is if
// the option is not given.
int args_int(const struct args *a, const char *option, int64_t min, int64_t max, int64_t *out,
             struct err *e) LEAT_CHECKED;
// The index of `value` in the NULL-terminated `names`, or LEAT_EUSAGE with a sentence about `what`.
int args_choice(const char *what, const char *value, const char *const *names,
                struct err *e) LEAT_CHECKED;
// Adds one of the command's options, as if it had been given last.
int args_add(struct args *a, const char *option, const char *value, struct err *e) LEAT_CHECKED;

// Prints "leat produce: <text>" and how to get help; returns the exit code of wrong usage.
int usage_error(const struct args *a, const char *fmt, ...) LEAT_PRINTF(2, 3);
// Returns the suggestion of a verb that the first argument nearly is, in `near`, or else "".
const char *suggest_verb(const struct args *a, struct suggestion *near);
// Reports as wrong usage that the first argument is not one of `verbs`.
int unknown_verb(const struct args *a, const char *verbs);
// Prints "leat produce: <text of the error>"; returns EXIT_UNREACHABLE for LEAT_ECONNECT,
// EXIT_USAGE for LEAT_EUSAGE, else EXIT_FAILED.
int command_failed(const struct args *a, const struct err *e);
// The exit code that command_failed would return, without printing anything.
int exit_code_of(const struct args *a, const struct err *e);

#endif

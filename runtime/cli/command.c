// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/command.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "runtime/datadir/admin.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/page_check.h"
#include "runtime/cli/route_verb.h"
#include "runtime/cli/usage_synopsis_parser.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/cli/version.h"
#include "runtime/record/json_put.h"
#include "runtime/cli/erasure/erasure_commands.h"

// --- help ---

static int usage_exit(const struct args *a)
{
    return a->command->usage_exit != 0 ? a->command->usage_exit : EXIT_USAGE;
}

int usage_error(const struct args *a, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    va_list ap;

    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    terminal_printf(stderr, "leat %s: %s", a->command->name, buf_cstr(&text));
    buf_deinit(&text);
    fprintf(stderr, "\nTry `leat %s --help`.\n", a->command->name);
    return usage_exit(a);
}

const char *suggest_verb(const struct args *a, struct suggestion *near)
{
    struct candidates verbs;
    bool known = false;

    if (a->n_positional == 0)
        return "";
    *near = (struct suggestion){.name = a->positional[0]};
    candidates_init(&verbs, BYTES_NULL);
    synopsis_next(a->command->arguments, a->positional, 0, &verbs);
    for (size_t i = 0; i < verbs.n; i++) {
        known = known || strcmp(verbs.words[i], near->name) == 0;
        if (synopsis_is_verb(bytes_str(verbs.words[i])))
            suggest(near, verbs.words[i]);
    }
    candidates_deinit(&verbs);
    return known ? "" : suggest_text(near);
}

int unknown_verb(const struct args *a, const char *verbs)
{
    return usage_error(a, "\"%s\" is not %s%s", a->positional[0], verbs,
                       suggest_verb(a, &(struct suggestion){0}));
}

int exit_code_of(const struct args *a, const struct err *e)
{
    if (e->code == LEAT_EUSAGE)
        return usage_exit(a);
    return e->code == LEAT_ECONNECT ? EXIT_UNREACHABLE : EXIT_FAILED;
}

// Who is not where it was looked for may have been started with other ports, in this folder.
static void name_own_server(const struct args *a, struct buf *out)
{
    const char *data = endpoint_data(a);
    struct admin admin;
    struct arena arena;

    arena_init(&arena);
    if (admin_read(data, &arena, &admin, NULL) == 0 && admin.kafka != NULL && !admin_is_stale(data))
        buf_printf(out,
                   admin.cluster != NULL ? "\n"
                                           "the server in %s uses the cluster at %s (--brokers) "
                                           "and listens at %s for HTTP (--http)"
                                         : "\n"
                                           "the server in %s listens at %s for Kafka clients "
                                           "(--brokers) and %s for HTTP (--http)",
                   data, admin.public_kafka != NULL ? admin.public_kafka : admin.kafka,
                   admin.public_http != NULL ? admin.public_http : admin.http);
    arena_deinit(&arena);
}

int command_failed(const struct args *a, const struct err *e)
{
    struct buf out = BUF_EMPTY;

    if (args_has(a, "--json")) {
        json_put_open(&out, NULL, '{');
        json_put_text(&out, "error", e->text);
        json_put_close(&out, '}');
    } else { // it may quote what a file or record holds
        buf_printf(&out, "leat %s: ", a->command->name);
        escape_append(&out, bytes_str(e->text), ESCAPE_LINES);
        if (e->code == LEAT_ENOTFOUND) // a misspelt verb is taken for a name
            buf_append_str(&out, suggest_verb(a, &(struct suggestion){0}));
        if (e->code == LEAT_ECONNECT)
            name_own_server(a, &out);
    }
    fprintf(stderr, "%s\n", buf_cstr(&out));
    buf_deinit(&out);
    return exit_code_of(a, e);
}

// --- parsing ---

const struct option *command_option(const struct command *c, size_t i)
{
    size_t n = 0;

    while (n < COMMAND_OPTIONS_MAX && c->options[n].name != NULL)
        n++;
    return i < n ? &c->options[i] : i - n < COMMON_OPTIONS ? &common_options[i - n] : NULL;
}

const struct option *command_find_option(const struct command *c, const char *word, size_t len)
{
    const struct option *o;

    for (size_t i = 0; (o = command_option(c, i)) != NULL; i++)
        if (len == 2 ? o->letter == word[1] : bytes_eq_str(bytes_of(word, len), o->name))
            break;
    return o;
}

static int unknown_option(const struct args *a, const char *word, size_t len)
{
    static const char *const twins[] = {"--kafka", "--brokers"}; // both name a cluster
    char name[64];
    struct suggestion s = {.name = name};

    snprintf(name, sizeof name, "%.*s", (int)len, word);
    for (size_t i = 0; i < ARRAY_LEN(twins); i++)
        if (strcmp(name, twins[1 - i]) == 0 &&
            command_find_option(a->command, twins[i], strlen(twins[i])) != NULL)
            return usage_error(a, "unknown option %s; this command calls it %s", name, twins[i]);
    for (size_t i = 0; word[1] == '-' && len > 2 && commands[i] != NULL; i++)
        if (command_find_option(commands[i], word, len) != NULL)
            return usage_error(
                a, "unknown option %s; other commands have it, but this one does not", name);
    for (size_t i = 0; command_option(a->command, i) != NULL; i++)
        suggest(&s, command_option(a->command, i)->name);
    return usage_error(a, "unknown option %s%s", name, word[1] == '-' ? suggest_text(&s) : "");
}

static int parse_option(struct args *a, int argc, char **argv, int *i)
{
    const char *word = argv[*i];
    const char *equals = strchr(word, '=');
    size_t len = equals != NULL && word[1] == '-' ? (size_t)(equals - word) : strlen(word);
    const struct option *o = command_find_option(a->command, word, len);
    const char *value = NULL;
    struct err e = {0};

    if (o == NULL)
        return unknown_option(a, word, len);
    if (o->argument != NULL) {
        if (word[len] == '=')
            value = word + len + 1;
        else if (*i + 1 < argc)
            value = argv[++*i];
        else
            return usage_error(a, "%s expects %s", o->name, o->argument);
    } else if (word[len] == '=') {
        return usage_error(a, "%s takes no value", o->name);
    }
    return args_add(a, o->name, value, &e) == 0 ? EXIT_OK : usage_error(a, "%s", e.text);
}

bool options_have(const char *list, const char *name)
{
    for (const char *p = list; p != NULL && (p = strstr(p, name)) != NULL; p++)
        if (p[strlen(name)] == ' ' || p[strlen(name)] == 0)
            return true;
    return false;
}

static bool claims_option(const struct verb *v, const char *name)
{
    return options_have(v->options, name) ||
           (v->route != NULL && route_verb_has_field(v->route, name));
}

static bool is_for_other_verbs(const struct args *a, const char *name)
{
    const struct verb *v = a->command->verbs;

    if (a->acts_as == NULL || claims_option(a->acts_as, name))
        return false;
    while (v->name != NULL && !claims_option(v, name))
        v++;
    return claims_option(v, name);
}

void args_ignore(struct args *a, const char *options)
{
    for (size_t i = 0; i < a->n_values; i++)
        a->values[i].is_ignored |= options_have(options, a->values[i].option->name);
}

static bool is_given_in_vain(const struct args *a, const struct option *o)
{
    for (size_t i = 0; i < a->n_values; i++)
        if (a->values[i].option == o)
            return a->values[i].is_ignored || is_for_other_verbs(a, o->name);
    return false;
}

static void warn_of_ignored_options(const struct args *a)
{
    const struct option *o;

    for (size_t i = 0; (o = command_option(a->command, i)) != NULL; i++) {
        bool means_json = strcmp(o->name, "--format") == 0 && args_has(a, "--json");

        if (!means_json && is_given_in_vain(a, o))
            terminal_warning(CODE("setting-without-effect"),
                             "%s is ignored here; `leat %s --help` shows where it applies", o->name,
                             a->command->name);
    }
}

// Sets a->verb and a->acts_as, and checks the verb's operands and options.
static int parse_verb(struct args *a)
{
    const struct verb *v = a->command->verbs;
    
    while (v->name != NULL && a->n_positional > 0 && strcmp(v->name, a->positional[0]) != 0)
        v++;
    a->acts_as = v->name != NULL || v->action != NULL ? v : NULL;
    a->verb = v->name != NULL ? v : NULL;
    size_t n_operands = a->verb != NULL && a->n_positional > 0 ? a->n_positional - 1 : 0;

    if (n_operands < v->operands_min)
        return usage_error(a, "%s %s", v->name, v->missing);
    if (n_operands > v->operands_max && v->surplus != NULL)
        return usage_error(a, "%s %s", v->name, v->surplus);
    if (n_operands > v->operands_max)
        return usage_error(a, "unexpected argument \"%s\"", a->positional[1 + v->operands_max]);
    for (size_t i = 0; i < a->n_values; i++) {
        const char *name = a->values[i].option->name;

        if (is_for_other_verbs(a, name) && !options_have(a->command->lenient, name))
            return usage_error(a, "%s does not take %s",
                               a->verb == NULL ? a->positional[0] : v->name, name);
    }
    return EXIT_OK;
}

static int parse(struct args *a, int argc, char **argv)
{
    bool options = true;
    struct err e = {0};

    for (int i = 0; i < argc; i++) {
        if (options && strcmp(argv[i], "--") == 0) {
            options = false;
        } else if (options && argv[i][0] == '-' && argv[i][1] != 0) {
            int rc = parse_option(a, argc, argv, &i);
            if (rc != EXIT_OK)
                return rc;
        } else {
            a->positional[a->n_positional++] = argv[i];
        }
    }
    if (args_has(a, "--help"))
        return EXIT_OK;
    if ((int)a->n_positional < a->command->min_positional)
        return usage_error(a, "missing arguments: expected %s", a->command->arguments);
    if (a->command->max_positional >= 0 && (int)a->n_positional > a->command->max_positional)
        return usage_error(a, "unexpected argument \"%s\"",
                           a->positional[a->command->max_positional]);
    if (output_options_check(a, &e) != 0)
        return usage_error(a, "%s", e.text);
    return a->command->verbs != NULL ? parse_verb(a) : EXIT_OK;
}

// Whether all that was printed has arrived; an export that a full disk has cut must not look whole.
// Of a buffer that failed earlier only a flag is left, so one more byte asks for the reason. A
// reader that has closed its pipe (`| head`) has what it wanted.
static int output_end(const struct args *a, int rc)
{
    struct err e = {0};

    errno = 0;
    if (fflush(stdout) == 0 && !ferror(stdout))
        return rc;
    if (errno == 0 && write(STDOUT_FILENO, "\n", 1) == 1)
        errno = EIO;
    if (errno == EPIPE)
        return rc;
    err_errno(&e, errno, "cannot write all of the output");
    command_failed(a, &e);
    return rc == EXIT_OK ? EXIT_FAILED : rc;
}

static int run(const struct command *c, int argc, char **argv)
{
    struct args a = {.command = c};
    int rc;

    a.positional = heap_alloc((size_t)(argc + 1) * sizeof *a.positional);
    rc = parse(&a, argc, argv);
    if (!c->checks_jobs_itself)
        page_check_start(&a);
    if (rc == EXIT_OK && args_has(&a, "--help")) {
        help_command(c);
    } else if (rc == EXIT_OK &&
             (!c->shows_job_data || (rc = erasure_command_check_quarantine(&a)) == EXIT_OK)) {
        rc = c->run(&a);
        if (rc == EXIT_OK || !args_has(&a, "--json")) // a JSON error is alone on standard error
            warn_of_ignored_options(&a);
    }
    rc = output_end(&a, rc);
    heap_free(a.positional);
    return rc;
}

const struct command *command_find(const char *name)
{
    for (size_t i = 0; commands[i] != NULL; i++)
        if (strcmp(commands[i]->name, name) == 0)
            return commands[i];
    return NULL;
}

// What needs no command: help and the version. Its exit code, or -1.
static int introduce(int argc, char **argv, const char *name)
{
    if (strcmp(name, "help") == 0 && argc > 2 && command_find(argv[2]) != NULL) {
        help_command(command_find(argv[2]));
        return EXIT_OK;
    }
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0 || strcmp(name, "help") == 0) {
        help_all();
        return argc > 1 ? EXIT_OK : EXIT_USAGE;
    }
    if (strcmp(name, "--version") == 0 || strcmp(name, "version") == 0) {
        version_print(argc > 2 &&
                      (strcmp(argv[2], "-v") == 0 || strcmp(argv[2], "--verbose") == 0));
        return EXIT_OK;
    }
    return -1;
}

int command_main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "--help";
    const struct command *c = command_find(name);
    int rc = introduce(argc, argv, name);

    if (rc >= 0)
        return output_end(&(struct args){.command = &(struct command){.name = name}}, rc);
    if (c == NULL) {
        struct suggestion s = {.name = name};
        for (size_t i = 0; commands[i] != NULL; i++)
            suggest(&s, commands[i]->name);
        terminal_printf(stderr, "leat: unknown command \"%s\"%s; `leat --help` lists them\n", name,
                        suggest_text(&s));
        return EXIT_USAGE;
    }
    return run(c, argc - 2, argv + 2);
}

// --- what was given ---

const char *args_nth(const struct args *a, const char *option, size_t i)
{
    for (size_t k = 0; k < a->n_values; k++)
        if (strcmp(a->values[k].option->name, option) == 0 && i-- == 0)
            return a->values[k].value != NULL ? a->values[k].value : "";
    return NULL;
}

bool args_has(const struct args *a, const char *option)
{
    return args_nth(a, option, 0) != NULL;
}

const char *args_get(const struct args *a, const char *option, const char *fallback)
{
    const char *value = fallback, *v;

    for (size_t i = 0; (v = args_nth(a, option, i)) != NULL; i++)
        value = v;
    return value;
}

int args_int(const struct args *a, const char *option, int64_t min, int64_t max, int64_t *out,
             struct err *e)
{
    const char *text = args_get(a, option, NULL);

    if (text == NULL)
        return 0;
    if (number_parse_int(bytes_str(text), out) != 0 || *out < min || *out > max)
        return err_set(e, LEAT_EUSAGE, "%s expects an integer from %lld to %lld, not \"%s\"",
                       option, (long long)min, (long long)max, text);
    return 0;
}

int args_choice(const char *what, const char *value, const char *const *names, struct err *e)
{
    struct suggestion near = {.name = value};
    struct buf all = BUF_EMPTY;

    for (int i = 0; names[i] != NULL; i++)
        if (strcmp(names[i], value) == 0)
            return i;
    for (int i = 0; names[i] != NULL; i++) {
        suggest(&near, names[i]);
        buf_printf(&all, "%s%s", i == 0 ? "" : names[i + 1] != NULL ? ", " : " or ", names[i]);
    }
    err_set(e, LEAT_EUSAGE, "%s expects %s, not \"%s\"%s", what, buf_cstr(&all), value,
            suggest_text(&near));
    buf_deinit(&all);
    return LEAT_EUSAGE;
}

int args_add(struct args *a, const char *option, const char *value, struct err *e)
{
    const struct option *o = command_find_option(a->command, option, strlen(option));

    ASSERT(o != NULL);
    if (a->n_values == COMMAND_VALUES_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d options", COMMAND_VALUES_MAX);
    a->values[a->n_values].option = o;
    a->values[a->n_values++].value = value;
    return 0;
}

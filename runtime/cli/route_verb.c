// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/route_verb.h"

#include "runtime/base/http_escape.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/record/json_put.h"

// --- from options to fields ---

// Returns the one of a route's parameters or members that an option fills, or NULL.
static const struct http_field *field_of_option(const struct http_field *fields, const char *option)
{
    for (const struct http_field *f = fields; f < fields + HTTP_FIELDS_MAX && f->name != NULL;
         f++) {
        const char *o = option + strlen("--"), *name = f->name;

        for (; *o != 0 && *name == (*o == '-' ? '_' : *o); o++)
            name++;
        if (*o == 0 && (*name == 0 || (f->type == HTTP_ARRAY && strcmp(name, "s") == 0)))
            return f;
    }
    return NULL;
}

bool route_verb_has_field(const struct http_route *route, const char *option)
{
    return field_of_option(route->members, option) != NULL;
}

static void put_option(const struct args *a, const char *option, const struct http_field *f,
                       struct buf *out)
{
    if (f->type == HTTP_BOOL) {
        json_put_bool(out, f->name, true);
    } else if (f->type == HTTP_TEXT) {
        json_put_text(out, f->name, args_get(a, option, NULL));
    } else {
        ASSERT(f->type == HTTP_ARRAY);
        json_put_open(out, f->name, '[');
        for (size_t i = 0; args_nth(a, option, i) != NULL; i++)
            json_put_text(out, NULL, args_nth(a, option, i));
        json_put_close(out, ']');
    }
}

void route_verb_open_body(const struct args *a, const struct http_route *route, struct buf *out)
{
    const struct option *o;

    json_put_open(out, NULL, '{');
    if (a->n_positional == 2 && strpbrk(route->path, ":*") == NULL)
        json_put_text(out, route->members[0].name, a->positional[1]);
    for (size_t i = 0; (o = command_option(a->command, i)) != NULL; i++)
        if (args_has(a, o->name) && route_verb_has_field(route, o->name))
            put_option(a, o->name, field_of_option(route->members, o->name), out);
}

struct bytes route_verb_body(struct api_client *q, const struct http_route *route)
{
    struct buf body = BUF_EMPTY;

    route_verb_open_body(q->args, route, &body);
    json_put_close(&body, '}');
    return arena_move(&q->arena, &body);
}

const char *route_verb_query(struct api_client *q, const struct http_route *route)
{
    struct buf query = BUF_EMPTY;
    const struct option *o;

    for (size_t i = 0; (o = command_option(q->args->command, i)) != NULL; i++) {
        const struct http_field *f = field_of_option(route->params, o->name);

        if (f == NULL || !args_has(q->args, o->name))
            continue;
        buf_printf(&query, "%s%s=", query.n > 0 ? "&" : "", f->name);
        http_escape(bytes_str(o->argument != NULL ? args_get(q->args, o->name, "") : "true"),
                    &query);
    }
    return arena_move_str(&q->arena, &query);
}

// --- printing ---

static const char *fill_sentence(struct api_client *q, const char *sentence)
{
    struct buf out = BUF_EMPTY;

    for (const char *p = sentence; *p != 0; p++) {
        if (*p != '{') {
            buf_append_byte(&out, (uint8_t)*p);
            continue;
        }
        const char *field = arena_printf(&q->arena, "%.*s", (int)strcspn(p + 1, "}"), p + 1);

        buf_append_str(&out,
                       *field != 0 ? api_client_text(q, &q->root, field) : q->args->positional[1]);
        p += strlen(field) + 1;
    }
    return arena_move_str(&q->arena, &out);
}

void route_verb_print_rows(struct api_client *q, const char *field, const char *const *columns,
                           const char *if_empty)
{
    struct value rows = json_get(&q->root, field, &q->arena);

    if (value_count(&rows) > 0 || output_format(q->args) != TABLE_ALIGNED)
        json_rows_print(q->args, q->root, rows, columns);
    else if (if_empty != NULL)
        puts(if_empty);
}

static void print_as_declared(struct api_client *q)
{
    const struct route_verb *v = q->args->acts_as->action;

    if (args_has(q->args, "--json")) {
        json_rows_print(q->args, q->root, q->root, NULL);
        return;
    }
    if (v->note != NULL)
        terminal_printf(stderr, "%s\n", fill_sentence(q, v->note));
    if (v->says != NULL)
        terminal_printf(stdout, "%s\n", fill_sentence(q, v->says));
    if (v->rows != NULL)
        route_verb_print_rows(q, v->rows, v->columns, v->if_empty);
}

// --- running ---

int route_verb_run(struct api_client *q, struct err *e)
{
    const struct args *a = q->args;
    const struct route_verb *v = a->acts_as->action;
    struct api_call call = {a->acts_as->route,
                            .name = a->n_positional > 1 ? a->positional[1] : NULL};

    if (v->confirm != NULL && output_is_interactive())
        TRY(output_confirm(a, e, "%s", fill_sentence(q, v->confirm)));
    if (strcmp(call.route->verb, "POST") == 0)
        call.body = route_verb_body(q, call.route);
    TRY(api_client_call(q, call, e));
    print_as_declared(q);
    return 0;
}

int route_verb_dispatch(struct api_client *q)
{
    const struct route_verb *v = q->args->acts_as->action;
    struct err e = {0};
    int rc = v->run != NULL ? v->run(q, &e) : route_verb_run(q, &e);

    return rc >= 0 ? rc : command_failed(q->args, &e);
}

int route_verb_command(struct args *a)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};

    return api_client_open(&q, a, &e) == 0 ? route_verb_dispatch(&q) : command_failed(a, &e);
}

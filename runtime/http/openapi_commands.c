// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/openapi_commands.h"

#include "runtime/http/command_paths.h"
#include "runtime/http/openapi_text.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/entities/command_defaults.h"
#include "runtime/record/json_get.h"

struct openapi_command {
    struct openapi_command *next;
    const char *job;
    const struct plan_command *command;
    const char *pattern; // NULL once the operation is written
};

struct openapi_command *openapi_commands_list(struct http_call *c, struct http_job *const *jobs)
{
    struct openapi_command *first = NULL;
    struct openapi_command **end = &first;

    for (; *jobs != NULL; jobs++) {
        const char *job = (*jobs)->name;
        bool is_shown =
            c->caller->open || caller_may(c->caller, PERMIT_COMMAND_JOB, bytes_str(job));
        const struct plan_commands *all =
            is_shown && (*jobs)->plan != NULL ? plan_commands((*jobs)->plan) : NULL;

        for (int i = 0; all != NULL && i < all->n; i++) {
            const struct plan_command *command = &all->items[i];
            const char *patterns[] = {
                arena_printf(&c->arena, "/v1/jobs/%s/commands/%s", job, command->name),
                command->path};

            for (size_t k = 0; k < ARRAY_LEN(patterns); k++) {
                *end = arena_alloc(&c->arena, sizeof **end);
                **end = (struct openapi_command){NULL, job, command, patterns[k]};
                end = &(*end)->next;
            }
        }
    }
    return first;
}

static bool is_in_path(const struct route_match *path, struct bytes name)
{
    for (size_t i = 0; i < path->n; i++) {
        if (bytes_eq(path->params[i].name, name)) {
            return true;
        }
    }
    return false;
}

static void open_type(const struct type *t, struct buf *out);

static void put_type(const struct type *t, struct buf *out)
{
    open_type(t, out);
    put(out, "}");
}

// Returns the default of a field, or MISSING. `command` is NULL for a nested object.
static struct value default_of(const struct plan_command *command, const struct type_field *f,
                               struct arena *a)
{
    return command != NULL ? command_default(command, f->name, a) : VALUE_OF_MISSING;
}

// Returns the claim that fills a field, or NULL. `command` is NULL for a nested object.
static const char *claim_of(const struct plan_command *command, struct bytes name, struct arena *a)
{
    const char *param = (const char *)arena_copy(a, name).p;

    return command != NULL ? plan_access_claim(&command->access, param, a) : NULL;
}

// Appends the properties of an object type, except those in the path, and leaves them open.
static void open_properties(const struct type *t, const struct plan_command *command,
                            const struct route_match *path, struct buf *out)
{
    struct arena a = {0};

    put(out, "'properties':{");
    for (size_t i = 0; t != NULL && i < t->n_fields; i++) {
        struct value v = default_of(command, &t->fields[i], &a);
        const char *claim = claim_of(command, t->fields[i].name, &a);
        struct buf json = BUF_EMPTY;

        if (is_in_path(path, t->fields[i].name)) {
            continue;
        }
        json_put_bytes(out, NULL, t->fields[i].name);
        buf_append_byte(out, ':');
        open_type(t->fields[i].type, out);
        if (v.type != VALUE_MISSING && value_write_json(&v, &json, NULL) == 0) {
            json_put_raw(out, "default", buf_bytes(&json));
        }
        if (claim != NULL) {
            json_put_textf(out, "description", OPENAPI_CLAIM_FORMAT, claim);
        }
        buf_deinit(&json);
        put(out, "}");
    }
    arena_deinit(&a);
}

// Appends the names of the required fields, except those in the path, and leaves the array open.
static void open_required(const struct type *t, const struct plan_command *command,
                          const struct route_match *path, struct buf *out)
{
    struct arena a = {0};

    put(out, "'required':[");
    for (size_t i = 0; t != NULL && i < t->n_fields; i++) {
        bool has_default = default_of(command, &t->fields[i], &a).type != VALUE_MISSING ||
                           claim_of(command, t->fields[i].name, &a) != NULL;

        if (!t->fields[i].type->optional && !has_default && !is_in_path(path, t->fields[i].name)) {
            json_put_bytes(out, NULL, t->fields[i].name);
        }
    }
    arena_deinit(&a);
}

static void open_type(const struct type *t, struct buf *out)
{
    static const char *const schemas[TYPE_KINDS] = {
        [TYPE_BOOL] = "'type':'boolean'",
        [TYPE_INTEGER] = "'type':'integer','format':'int64'",
        [TYPE_TIME] = "'type':'string','format':'date-time'",
        [TYPE_DECIMAL] = "'type':'string','format':'decimal'",
        [TYPE_NUMBER] = "'type':'number'",
        [TYPE_TEXT] = "'type':'string'",
        [TYPE_BYTES] = "'type':'string','format':'byte'",
        [TYPE_ARRAY] = "'type':'array','items':",
        [TYPE_OBJECT] = "'type':'object'"};
    static const struct route_match no_path;

    put(out, "{");
    if (schemas[t->kind] != NULL) {
        put(out, schemas[t->kind]);
    }
    if (t->kind == TYPE_ARRAY) {
        put_type(t->element, out);
    } else if (t->kind == TYPE_OBJECT) {
        open_properties(t, NULL, &no_path, out);
        put(out, "}");
        open_required(t, NULL, &no_path, out);
        put(out, "]");
        json_put_bool(out, "additionalProperties", t->n_fields == 0);
    }
}

static void put_parameters(const struct type *params, const struct route_match *path,
                           struct buf *out)
{
    put(out, "'parameters':[");
    for (size_t i = 0; i < path->n; i++) {
        const struct type *t = params != NULL ? type_member(params, path->params[i].name) : NULL;

        put(out, "{'in':'path','required':true");
        json_put_bytes(out, "name", path->params[i].name);
        put(out, "'schema':");
        put_type(t != NULL && type_is_known(t) ? t : &type_text, out);
        put(out, "}");
    }
    put(out, "{'name':'Idempotency-Key','in':'header','schema':{'type':'string','maxLength':255},"
             "'description':'a request with the same key gets the same result'},"
             "{'name':'If-Match','in':'header','schema':{'type':'string'},"
             "'description':'the expected version of the entity, or *'},"
             "{'name':'wait','in':'query','schema':{'type':'integer'},"
             "'description':'the milliseconds to wait for the result before 202'}]");
}

static void put_body(const struct plan_command *command, const struct route_match *path,
                     struct buf *out)
{
    const struct type *params = command->params.type;
    bool adds_id = !is_in_path(path, BYTES_LIT("id")) &&
                   (params == NULL || type_field(params, BYTES_LIT("id")) == NULL);

    put(out, "'requestBody':{'required':true,'content':{'application/json':{'schema':{"
             "'type':'object','additionalProperties':false");
    open_properties(params, command, path, out);
    if (adds_id) {
        put(out, "'id':{'type':'string'}");
    }
    put(out, "}");
    open_required(params, command, path, out);
    if (adds_id && !command->create && !json_get_flag(&command->access.claims, "id", NULL)) {
        put(out, "'id'");
    }
    put(out, "]}}}}");
}

static void put_operation(struct openapi_command *x, struct buf *out)
{
    const struct plan_command *command = x->command;
    struct route_match path;

    (void)route_matches(x->pattern, x->pattern, &path);
    put(out, "'post':{'tags':['commands']");
    put(out, command->access.allow != NULL ? OPENAPI_END_USERS : "'security':[{'token':[]}]");
    json_put_textf(out, "operationId", "%s.send.%s%s", x->job, command->name,
                   x->pattern == command->path ? ".at_path" : "");
    json_put_textf(out, "summary", "Command %s of entity %s in job %s.", command->name,
                   command->entity, x->job);
    put_parameters(command->params.type, &path, out);
    put_body(command, &path, out);
    put(out, "'responses':{'200':{'description':'Accepted, and its events are durable',"
             "'headers':{'ETag':{'schema':{'type':'string'}}},'content':{'application/json':{"
             "'schema':{'$ref':'#/components/schemas/CommandResult'}}}},"
             "'202':{'description':'Stored, and not decided yet',"
             "'headers':{'Location':{'schema':{'type':'string'}}},'content':{'application/json':{"
             "'schema':{'$ref':'#/components/schemas/CommandPending'}}}},"
             "'409':{'description':'Refused because of a conflict, such as a violated unique',"
             "'content':{'application/problem+json':{"
             "'schema':{'$ref':'#/components/schemas/Problem'}}}},"
             "'default':{'$ref':'#/components/responses/Problem'}}}");
    x->pattern = NULL;
}

void openapi_commands_put_at(struct openapi_command *list, const char *pattern, struct buf *out)
{
    for (; list != NULL; list = list->next) {
        if (list->pattern != NULL && strcmp(list->pattern, pattern) == 0) {
            put_operation(list, out);
        }
    }
}

void openapi_commands_put_rest(struct openapi_command *list, struct buf *out)
{
    for (; list != NULL; list = list->next) {
        if (list->pattern != NULL) {
            open_path(out, list->pattern);
            put_operation(list, out);
            put(out, "}");
        }
    }
}

void openapi_commands_put_schemas(struct buf *out)
{
    put(out, "'Event':{'type':'object','required':['entity','id','version','type','data'],"
             "'properties':{'entity':{'type':'string'},'id':{'type':'string'},"
             "'version':{'type':'integer','format':'int64'},'type':{'type':'string'},'data':{}}},"
             "'CommandResult':{'type':'object','required':['id','version','events'],"
             "'properties':{'id':{'type':'string'},'version':{'type':'integer','format':'int64'},"
             "'events':{'type':'array','items':{'$ref':'#/components/schemas/Event'}},"
             "'position':{'type':'string'}}},"
             "'CommandPending':{'type':'object','required':['key','location'],"
             "'properties':{'key':{'type':'string'},'location':{'type':'string'},"
             "'position':{'type':'string'}}}");
}

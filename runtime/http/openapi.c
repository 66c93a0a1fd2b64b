// SPDX-License-Identifier: Apache-2.0
//
// Generates /openapi.json (OpenAPI 3.1) from the route table and from the named queries of the jobs
// being served, with the types of their parameters and columns. Responses of routes are described
// as open objects, since releases add fields to them.
#include "runtime/base/number.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/openapi_commands.h"
#include "runtime/http/openapi_text.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/record/json_put.h"

// Returns the parameter names of a URL pattern such as "/a/:b", by matching it against itself.
static struct route_match params_of(const char *pattern)
{
    struct route_match m;

    (void)route_matches(pattern, pattern, &m);
    return m;
}

static void open_parameter(struct buf *out, struct bytes name, bool in_path, bool required)
{
    put(out, "{");
    json_put_bytes(out, "name", name);
    json_put_text(out, "in", in_path ? "path" : "query");
    json_put_bool(out, "required", in_path || required);
}

static void put_as_text(struct buf *out, const char *type)
{
    json_put_open(out, type, '{');
    put(out, "'schema':{'type':'string'}}");
}

static void put_row_formats(struct buf *out)
{
    put_as_text(out, http_format_type(HTTP_NDJSON));
    put_as_text(out, "text/csv");
}

static void close_operation(struct buf *out)
{
    put(out, "'default':{'$ref':'#/components/responses/Problem'}}}");
}

// --- routes ---

static void put_field_schema(struct buf *out, const char *name, const struct http_field *f)
{
    static const char *const types[] = {[HTTP_TEXT] = "'type':'string'",
                                        [HTTP_INT] = "'type':'integer','format':'int64'",
                                        [HTTP_NUMBER] = "'type':'number'",
                                        [HTTP_BOOL] = "'type':'boolean'",
                                        [HTTP_OBJECT] = "'type':'object'",
                                        [HTTP_ARRAY] = "'type':'array','items':{}",
                                        [HTTP_ANY] = ""};

    json_put_open(out, name, '{');
    put(out, types[f->type]);
    json_put_text(out, "description", f->about);
    put(out, "}");
}

static void put_parameter(struct buf *out, const struct http_field *f)
{
    open_parameter(out, bytes_str(f->name), false, f->need == HTTP_REQUIRED);
    put_field_schema(out, "schema", f);
    put(out, "}");
}

static void put_confirmed_parameter(struct buf *out)
{
    static const struct http_field field = {
        "confirmed", HTTP_BOOL, "with a replicated job, wait until no takeover can undo the result",
        HTTP_OPTIONAL};

    put_parameter(out, &field);
}

// Returns whether ?confirmed=1 changes a route's behaviour. Actions always wait for confirmation.
static bool takes_confirmed(const struct http_route *r)
{
    bool is_action = r->scope == SCOPE_ADMIN && strcmp(r->verb, "GET") != 0;

    return route_takes_shard(r) && !r->confirmed && !is_action;
}

static void put_route_parameters(struct buf *out, const struct http_route *r)
{
    struct http_field fields[HTTP_PARAMS_MAX];
    struct route_match m = params_of(r->path);

    put(out, "'parameters':[");
    for (size_t i = 0; i < m.n; i++) {
        open_parameter(out, m.params[i].name, true, true);
        put(out, "'schema':{'type':'string'}}");
    }
    http_route_params(r, fields);
    for (const struct http_field *f = fields; f->name != NULL; f++)
        put_parameter(out, f);
    if (takes_confirmed(r))
        put_confirmed_parameter(out);
    put(out, "]");
}

// Marks even a body without fields as required, since clients would otherwise omit Content-Type.
static void put_body(struct buf *out, const struct http_route *r)
{
    put(out, "'requestBody':{'required':true,'content':{'application/json':{'schema':{"
             "'type':'object','properties':{");
    for (const struct http_field *f = r->members; f->name != NULL; f++)
        put_field_schema(out, f->name, f);
    put(out, "},'required':[");
    for (const struct http_field *f = r->members; f->name != NULL; f++)
        if (f->need == HTTP_REQUIRED)
            json_put_text(out, NULL, f->name);
    put(out, "]");
    json_put_bool(out, "additionalProperties", r->raw_body);
    put(out, "}}");
    if (r->uploads)
        put_row_formats(out);
    put(out, "}}");
}

static void put_success(struct buf *out, const struct http_server *s, const struct http_route *r,
                        int status)
{
    const char *events = http_format_type(HTTP_EVENTS);
    char name[NUMBER_TEXT_SIZE];

    number_format_int(status, name);
    json_put_open(out, name, '{');
    json_put_text(out, "description", s->mhd.get_reason_phrase_for((unsigned)status));
    put(out, "'content':{");
    if (r->type != NULL) {
        put_as_text(out, r->type);
    } else if (r->list) {
        put(out, "'application/json':{'schema':{'$ref':'#/components/schemas/Page'}}");
        put_row_formats(out);
    } else {
        put(out, "'application/json':{'schema':{'$ref':'#/components/schemas/Answer'}}");
    }
    if (r->events != NULL && !bytes_eq_str(bytes_str(r->type), events))
        put_as_text(out, events);
    put(out, "}}");
}

static void put_route(struct http_call *c, const struct http_route *r)
{
    const struct http_server *s = c->server;
    struct buf *out = &c->answer.body;
    char verb[8] = "";

    for (size_t i = 0; i + 1 < sizeof verb && r->verb[i] != 0; i++)
        verb[i] = (char)(r->verb[i] - 'A' + 'a');
    json_put_open(out, verb, '{');
    json_put_text(out, "operationId", r->name);
    json_put_text(out, "summary", r->summary);
    put(out, "'tags':['server']");
    json_put_text(out, "x-leat-scope", http_scope_name(r->scope));
    json_put_text(out, "x-leat-permission", http_rule(r->permission)->name);
    if (r->events != NULL)
        json_put_text(out, "x-leat-events", r->events);
    if (c->caller->open ? http_scope_is_guarded(r->scope) : r->scope != SCOPE_NONE)
        put(out, "'security':[{'token':[]}]");
    put_route_parameters(out, r);
    if (strcmp(verb, "get") != 0 && strcmp(verb, "delete") != 0)
        put_body(out, r);
    put(out, "'responses':{");
    put_success(out, s, r, 200);
    if (r->other_status != 0)
        put_success(out, s, r, r->other_status);
    close_operation(out);
}

static void put_routes(struct http_call *call)
{
    const struct http_config *c = &call->server->config;
    struct buf *out = &call->answer.body;

    for (const struct http_route *const *r = c->routes; *r != NULL; r++) {
        const struct http_route *const *same = c->routes;
        while (strcmp((*same)->path, (*r)->path) != 0)
            same++;
        if (same != r || (*r)->asset || (*r)->peers_only || ((*r)->console && c->no_console))
            continue;
        open_path(out, (*r)->path);
        for (; *same != NULL; same++)
            if (strcmp((*same)->path, (*r)->path) == 0)
                put_route(call, *same);
        put(out, "}");
    }
}

// --- named queries ---

// Writes the JSON Schema of a parameter's type, such as "time".
static void put_logical_type(struct buf *out, const char *logical)
{
    static const struct {
        const char *logical, *type, *format;
    } types[] = {{"text", "string", NULL},     {"int", "integer", "int64"},
                 {"real", "number", "double"}, {"time", "string", "date-time"},
                 {"bool", "boolean", NULL},    {"decimal", "string", "decimal"},
                 {"blob", "string", NULL}};

    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (!bytes_starts(bytes_str(logical), bytes_str(types[i].logical)))
            continue;
        json_put_text(out, "type", types[i].type);
        if (types[i].format != NULL)
            json_put_text(out, "format", types[i].format);
        return;
    }
    put(out, "'type':'string'");
}

static void put_shard_parameters(struct buf *out, const struct plan_query *q, int n_shards)
{
    open_parameter(out, BYTES_LIT("shard"), false, false);
    json_put_text(out, "description",
                  q->merge != NULL   ? "only the rows of this shard"
                  : q->shard != NULL ? "the shard, if no key is given"
                                     : "the shard; required unless all hold the same rows");
    put(out, "'schema':{'type':'integer','minimum':0");
    json_put_int(out, "maximum", n_shards - 1);
    put(out, "}}");
    if (q->merge != NULL)
        put(out, "{'name':'partial','in':'query','schema':{'type':'boolean'},'description':'leaves "
                 "out shards that do not respond; Leat-Missing lists them'}");
}

static bool declares(const struct plan_query *q, const char *param)
{
    for (int i = 0; i < q->n_params; i++)
        if (strcmp(q->params[i].name, param) == 0)
            return true;
    return false;
}

static void put_query_parameters(struct http_call *c, const struct http_job *j,
                                 const struct plan_query *q, const char *pattern, bool is_csv)
{
    struct buf *out = &c->answer.body;
    struct route_match m = params_of(pattern);

    put(out, "'parameters':[");
    for (const struct plan_param *p = q->params; p != q->params + q->n_params; p++) {
        const char *claim = plan_access_claim(&q->access, p->name, &c->arena);
        bool in_path = false;
        for (size_t i = 0; i < m.n; i++)
            in_path = in_path || bytes_eq_str(m.params[i].name, p->name);
        open_parameter(out, bytes_str(p->name), in_path,
                       value_is_nil(&p->fallback) && !p->nullable && claim == NULL);
        if (claim != NULL)
            json_put_textf(out, "description", "%s; " OPENAPI_CLAIM_FORMAT, p->type, claim);
        else
            json_put_text(out, "description", p->type);
        put(out, "'schema':{");
        put_logical_type(out, p->type);
        put(out, "}}");
    }
    if (q->page != NULL && !declares(q, "limit"))
        put(out, "{'name':'limit','in':'query','schema':{'type':'integer','minimum':1},"
                 "'description':'the most rows in the page'}");
    if (q->page != NULL && !declares(q, "after"))
        put(out, "{'name':'after','in':'query','schema':{'type':'string'},"
                 "'description':'the Leat-Next header of the previous page'}");
    if (is_csv && !declares(q, "spreadsheet"))
        put_parameter(out, &(struct http_field)SPREADSHEET_PARAM);
    if (!declares(q, "confirmed"))
        put_confirmed_parameter(out);
    if (http_job_shard(j).count > 1)
        put_shard_parameters(out, q, http_job_shard(j).count);
    put(out, "{'name':'Leat-Min-Position','in':'header','schema':{'type':'string'},"
             "'description':'waits until the job has read this far: topic:0@12'}]");
}

// Writes the JSON Schema of a result row. It has no columns if the SQL cannot be prepared.
static void put_row(struct buf *out, struct query_reader *r, const struct plan_query *q)
{
    struct query_schemas schemas = {0};
    struct query_request request = {.named = q, .only_columns = true, .schemas = &schemas};
    struct query_answer row;
    struct arena scratch = {0};

    if (r == NULL || r->ops->run(r, &request, &scratch, &row, NULL) != 0 || schemas.columns == NULL)
        row = (struct query_answer){0};
    put(out, "{'type':'object','properties':{");
    for (size_t i = 0; i < row.n_columns; i++) {
        const struct column_schema *s = &schemas.columns[i];

        json_put_name(out, NULL);
        query_answer_name(&row, i, out);
        buf_printf(out, ":%s", row.json != NULL && row.json[i] ? s->embedded : s->plain);
    }
    put(out, "},'required':[");
    for (size_t i = 0; i < row.n_columns; i++) {
        json_put_name(out, NULL);
        query_answer_name(&row, i, out);
    }
    put(out, row.n_columns > 0 ? "]}" : "],'additionalProperties':true}");
    arena_deinit(&scratch);
}

// One operation of a query. Each has a single media type, because client generators would make a
// union of several.
struct query_form {
    const char *pattern;
    const char *suffix; // the end of the operation's id
    const char *type;
    const char *schema; // NULL: a string
};

static void put_query_form(struct http_call *c, const struct http_job *j,
                           const struct plan_query *q, const struct query_form *form)
{
    struct buf *out = &c->answer.body;

    put(out, "'get':{'tags':['queries']");
    json_put_textf(out, "operationId", "%s.%s%s", j->name, q->name, form->suffix);
    json_put_textf(out, "summary", "Query %s of job %s.", q->name, j->name);
    if (q->access.allow != NULL)
        put(out, OPENAPI_END_USERS);
    else if (!c->caller->open)
        put(out, "'security':[{'token':[]}]");
    put_query_parameters(c, j, q, form->pattern, strcmp(form->type, "text/csv") == 0);
    put(out, "'responses':{'200':{'description':'OK','headers':{");
    if (http_job_shard(j).count > 1 && q->merge != NULL)
        put_as_text(out, "Leat-Missing");
    if (q->etag != NULL)
        put_as_text(out, "ETag");
    if (q->page != NULL) {
        put_as_text(out, "Leat-Next");
        put_as_text(out, "Link");
    }
    put_as_text(out, "Leat-Position");
    put_as_text(out, "Leat-Truncated");
    put_as_text(out, "Leat-Columns");
    put(out, "},'content':{");
    json_put_open(out, form->type, '{');
    put(out, "'schema':");
    if (form->schema != NULL)
        buf_append_str(out, form->schema);
    else
        put(out, "{'type':'string'}");
    put(out, "}}}");
    if (q->page != NULL)
        put(out, "'500':{'$ref':'#/components/responses/Problem','description':'with the code "
                 "page-order, no cursor can separate this page from the next'}");
    put(out, "'507':{'$ref':'#/components/responses/Problem','description':'the server lacks the "
             "disk space for this export'}");
    close_operation(out);
}

// Returns whether a built-in route has the path of a job's query. OpenAPI allows each path once.
static bool is_path_of_a_route(const struct http_config *c, const char *pattern)
{
    struct route_match m;

    for (const struct http_route *const *r = c->routes; *r != NULL; r++)
        if (!(*r)->asset && route_matches((*r)->path, pattern, &m))
            return true;
    return false;
}

// Returns whether one of the job's queries has the name `name` followed by `suffix`.
static bool has_query(const struct http_job *j, const char *name, const char *suffix)
{
    size_t n = strlen(name);

    for (int i = 0; i < j->n_queries; i++)
        if (strncmp(j->queries[i].name, name, n) == 0 &&
            strcmp(j->queries[i].name + n, suffix) == 0)
            return true;
    return false;
}

static void put_query(struct http_call *c, const struct http_job *j, const struct plan_query *q,
                      const char *schema, struct openapi_command *commands)
{
    const char *path = arena_printf(&c->arena, "/q/%s/%s", j->name, q->name);
    bool has_path = q->path != NULL && !is_path_of_a_route(&c->server->config, q->path);
    const struct query_form forms[] = {
        {path, "", "application/json", schema},
        {has_path ? q->path : NULL, ".at_path", "application/json", schema},
        {has_query(j, q->name, ".csv") ? NULL : arena_printf(&c->arena, "%s.csv", path), ".as_csv",
         "text/csv", NULL},
        {has_query(j, q->name, ".ndjson") ? NULL : arena_printf(&c->arena, "%s.ndjson", path),
         ".as_ndjson", http_format_type(HTTP_NDJSON), NULL}};

    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        if (forms[i].pattern == NULL)
            continue;
        open_path(&c->answer.body, forms[i].pattern);
        put_query_form(c, j, q, &forms[i]);
        openapi_commands_put_at(commands, forms[i].pattern, &c->answer.body);
        put(&c->answer.body, "}");
    }
}

static void put_job(struct http_call *c, struct http_job *j, struct openapi_command *commands)
{
    struct query_reader *r = j->n_queries > 0 ? j->borrow(j, NULL) : NULL;

    for (int i = 0; i < j->n_queries; i++) {
        const struct plan_query *q = &j->queries[i];
        struct buf schema = BUF_EMPTY;

        put(&schema, q->one ? "" : "{'type':'array','items':");
        put_row(&schema, r, q);
        buf_append_str(&schema, q->one ? "" : "}");
        put_query(c, j, q, buf_cstr(&schema), commands);
        buf_deinit(&schema);
    }
    if (r != NULL)
        j->give_back(j, r);
}

// Returns whether `j` is the shard that describes its job: the first that can be read here.
static bool represents_job(struct http_job *const *jobs, const struct http_job *j)
{
    const struct http_job *first = NULL;

    if (http_job_shard(j).count == 1)
        return true;
    for (; *jobs != NULL; jobs++) {
        if (strcmp((*jobs)->name, j->name) != 0)
            continue;
        struct query_reader *r = (*jobs)->borrow(*jobs, NULL);
        if (r != NULL) {
            (*jobs)->give_back(*jobs, r);
            return *jobs == j;
        }
        first = first != NULL ? first : *jobs;
    }
    return first == j;
}

static bool has_end_users(struct http_job *const *jobs)
{
    for (; *jobs != NULL; jobs++)
        if ((*jobs)->plan != NULL && plan_has_end_users((*jobs)->plan))
            return true;
    return false;
}

static void openapi(struct http_call *c)
{
    struct buf *out = &c->answer.body;

    put(out, "{'openapi':'3.1.0','info':{'title':'leat','version':'" LEAT_VERSION "'},'paths':{");
    put_routes(c);
    struct http_job **jobs = paths_hold_jobs(c);
    struct openapi_command *commands = openapi_commands_list(c, jobs);
    for (struct http_job **j = jobs; *j != NULL; j++)
        if (represents_job(jobs, *j) &&
            caller_may(c->caller, PERMIT_QUERY_JOB, bytes_str((*j)->name)))
            put_job(c, *j, commands);
    openapi_commands_put_rest(commands, out);
    put(out, "},\n'components':{'securitySchemes':{");
    if (has_end_users(jobs))
        put(out, "'user':{'type':'http','scheme':'bearer','bearerFormat':'JWT','description':'an "
                 "end user token from the identity provider of auth.jwt'}");
    for (struct http_job **j = jobs; *j != NULL; j++)
        http_job_release(*j);
    put(out,
        "'token':{'type':'http','scheme':'bearer','description':'"
        "a token from `leat token add`, or the one in "
        "admin.json'}},'responses':{'Problem':{'description':'A "
        "problem (RFC "
        "9457)','content':{'application/problem+json':{'schema':{'$ref':'#/components/schemas/"
        "Problem'}},'application/json':{'schema':{'$ref':'#/components/schemas/"
        "Problem'}}}}},'schemas':{'Answer':{'type':'object'},'Page':{'type':'object','required':['"
        "items'],'properties':{'items':{'type':'array','items':{'$ref':'#/components/schemas/"
        "Answer'}},'next':{'type':['string','null']}}},'Problem':{'type':'object','required':['"
        "error'],'properties':{'type':{'type':'string'},'title':{'type':'string'},'status':{'type':"
        "'integer'},'code':{'type':'string'},'detail':{'type':'string'},'error':{'type':'string'},'"
        "job':{'type':'string'},'file':{'type':'string'},'line':{'type':'integer'},'column':{'type'"
        ":'integer'},'position':{'type':'string'},'id':{'type':'string'},"
        "'columns':{'type':'array','items':{'type':'string'}},"
        "'class':{'type':'string'},'parked':{'type':'integer','format':'int64'},"
        "'version':{'type':'integer','format':'int64'}}}");
    openapi_commands_put_schemas(out);
    put(out, "}}}\n");
    c->answer.tagged = true;
}

const struct http_route route_openapi = {
    .verb = "GET",
    .path = "/openapi.json",
    .name = "get_openapi",
    .local = true,
    .scope = SCOPE_READ,
    .permission = PERMIT_ANY_CALLER,
    .summary = "All routes, and the queries and commands of all jobs with types, as OpenAPI 3.1.",
    .handle = openapi,
};

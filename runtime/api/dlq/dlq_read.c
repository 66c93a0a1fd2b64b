// SPDX-License-Identifier: Apache-2.0
//
// The routes that read parked (failed) records from the job databases. They never wait for a job,
// but they show only confirmed records, since a takeover can reuse the ids of others.
#include "runtime/api/dlq/dlq_over_shards.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/jobs/actions/bulk_job_submit.h"
#include "runtime/jobs/dlq/error_cause.h"
#include "runtime/record/json_put.h"
#include "runtime/base/minmax.h"

enum { CAUSES_MAX = 100, BLOCKED_MAX = 100 };

// clang-format off
#define FILTER_PARAMS \
    {"job", HTTP_TEXT, "only the records of this job", HTTP_OPTIONAL}, \
    {"class", HTTP_TEXT, "the class of the error, such as constraint", HTTP_OPTIONAL}, \
    {"key", HTTP_TEXT, "the key of the records", HTTP_OPTIONAL}, \
    {"cause", HTTP_TEXT, "a cause id from /v1/parked/causes", HTTP_OPTIONAL}, \
    {"state", HTTP_TEXT, \
     "retry, final (or failed), overtaken (default), sequence (or blocked), skipped or edited", \
     HTTP_OPTIONAL}
// clang-format on

static struct parked_filter filter_of(struct http_call *c)
{
    return (struct parked_filter){.class = http_text(c, "class"),
                                  .key = http_text(c, "key"),
                                  .cause = http_text(c, "cause"),
                                  .state = http_text(c, "state")};
}

static struct parked_set empty_set(struct http_call *c, struct hosted_job *j)
{
    return parked_set_of_job(j, api_deserializer(c, j));
}

static int load_chosen(struct http_call *c, struct hosted_job *j, struct parked_set *l,
                       struct err *e)
{
    struct parked_filter f = filter_of(c);

    *l = empty_set(c, j);
    int rc = parked_set_load(l, e);
    if (rc == 0)
        rc = parked_filter_check(&f, e);
    if (rc == 0)
        parked_set_choose(l, &f);
    return rc;
}

// --- a record as JSON ---

// Writes a record's value as a JSON string, or as NAME_base64 if it is not valid UTF-8.
static void put_value(struct buf *out, const char *name, struct bytes b, struct arena *a)
{
    bool is_text = bytes_is_null(b) || bytes_is_utf8(b);

    json_put_bytes(out, name, is_text ? b : BYTES_NULL);
    if (is_text)
        return;
    json_put_name(out, arena_printf(a, "%s_base64", name));
    if (value_write_json(&(struct value){.type = VALUE_BYTES, .s = b}, out, NULL) != 0)
        buf_append_str(out, "null");
}

static void put_contents(const struct parked_row *row, struct arena *a, struct buf *out)
{
    struct header *headers;

    put_value(out, "value", row->value, a);
    put_value(out, "amended", row->edited, a);
    json_put_open(out, "headers", '[');
    for (size_t i = 0, n = parked_row_headers(row, a, &headers); i < n; i++) {
        json_put_open(out, NULL, '{');
        put_value(out, "name", headers[i].name, a);
        put_value(out, "value", headers[i].value, a);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// Writes a failed record as a JSON object that the caller closes. `row` must include the value.
static void put_summary(const struct parked_set *l, const struct parked_record *r,
                        const struct parked_row *row, struct buf *out)
{
    struct cause_id cause = cause_of(row);
    struct arena a = {0};

    json_put_open(out, NULL, '{');
    json_put_text(out, "job", l->job);
    parked_id_put(out, "id", r->row.id);
    json_put_bytes(out, "key", bytes_is_null(row->key) ? row->key : parked_row_key(l, row, &a));
    json_put_bytes(out, "type", parked_row_type(row, &a));
    json_put_text(out, "state", parked_state_name(row->state));
    json_put_text(out, "class", row->class != 0 ? err_name(row->class) : NULL);
    json_put_bytes(out, "message", row->message);
    json_put_bytes(out, "where", row->where);
    json_put_int(out, "line", cause_line(row));
    json_put_text(out, "cause", cause.text);
    json_put_int(out, "tries", row->tries);
    json_put_time(out, "parked_at", row->parked_at);
    json_put_time(out, "next_at", row->state == PARKED_RETRY ? row->next_at : INT64_MIN);
    json_put_int(out, "behind", (int64_t)r->n_blocked);
    if (r->head != NULL)
        parked_id_put(out, "waits_for", r->head->row.id);
    else
        json_put_null(out, "waits_for");
    json_put_bool(out, "edited", !bytes_is_null(row->edited));
    json_put_bytes(out, "reason", row->state == PARKED_SKIPPED ? row->reason : BYTES_NULL);
    if (row->state != PARKED_SKIPPED && row->reason.n > 0) {
        json_put_bytes(out, "sender", row->reason);
    }
    json_put_bytes(out, "entry", row->entry);
    json_put_bytes(out, "topic", row->topic);
    json_put_int(out, "partition", row->partition);
    json_put_int(out, "offset", row->offset);
    if (parked_row_is_derived(l, row, &a))
        json_put_bool(out, "derived", true);
    json_put_time(out, "time", row->time);
    arena_deinit(&a);
}

// Writes one failed record as JSON, or nothing if it has been reprocessed in the meantime.
static int put_item(const struct parked_set *l, const struct parked_record *r,
                    struct parked_file *f, struct buf *out, struct err *e)
{
    struct parked_row row = r->row;
    struct arena a = {0};
    int rc = r->is_action ? 1 : parked_file_get(f, parked_id_number(r->row.id), &row, e);

    if (rc != 1)
        return rc;
    (void)parked_set_decode(l, &row, &a);
    put_summary(l, r, &row, out);
    arena_deinit(&a);
    json_put_close(out, '}');
    return 0;
}

// --- the list ---

struct listing {
    const char *job; // the paging cursor: job and id of the last record listed
    int64_t id;
    size_t n;
    bool more;
};

static int list_job(struct http_call *c, struct hosted_job *j, void *arg, struct err *e)
{
    struct listing *at = arg;
    const char *job = arena_strdup(&c->arena, hosted_job_name(j));
    int order = strcmp(job, at->job), shard = parked_shard_of_job(j);
    struct parked_file *f = NULL;
    struct parked_filter filter = filter_of(c);

    if (order == 0 && shard != PARKED_NO_SHARD)
        order = shard - parked_id_shard(at->id);
    if (order < 0)
        return 0;
    int64_t last = shard != PARKED_NO_SHARD ? parked_id_number(at->id) : at->id;
    struct parked_page page = {order == 0 ? add_saturated(last, 1) : 0, c->limit - at->n + 1,
                               &filter};
    struct parked_set l = empty_set(c, j);
    int rc = parked_filter_check(&filter, e);
    if (rc == 0)
        rc = parked_file_open(&f, l.path, e);
    if (rc == 0)
        rc = parked_file_sources(f, &l.arena, &l.sources, e);
    if (rc == 0)
        rc = parked_set_load_page(&l, f, page, e);
    if (rc == 0 && parked_filter_has_actions(&filter))
        rc = parked_set_load_actions(&l, e);
    parked_set_choose(&l, &filter);
    for (size_t i = 0; i < l.n && rc == 0; i++) {
        const struct parked_record *r = &l.rows[i];

        if (!r->chosen || (order == 0 && r->row.id <= at->id))
            continue;
        at->more = at->n == c->limit;
        if (at->more)
            break;
        *at = (struct listing){.job = job, .id = r->row.id, .n = at->n + 1};
        rc = put_item(&l, r, f, &c->answer.body, e);
    }
    parked_file_close(f);
    parked_set_deinit(&l);
    return rc < 0 ? rc : at->more;
}

static void list(struct http_call *c)
{
    const char *after = http_text(c, "after");
    struct listing at = {.job = ""};
    struct buf *out = &c->answer.body;

    if (after != NULL) {
        const char *sign = strrchr(after, '@');

        if (sign == NULL || !parked_id_parse(bytes_str(sign + 1), PARKED_NO_SHARD, &at.id)) {
            http_answer_problem(&c->answer, 400, "parameter",
                                "after must be the `next` of an earlier response");
            return;
        }
        at.job = arena_printf(&c->arena, "%.*s", (int)(sign - after), after);
    }
    if (dlq_list_over_shards(c, at.job, at.id))
        return;
    json_put_open(out, NULL, '{');
    json_put_open(out, "items", '[');
    if (!api_each_job(c, list_job, &at))
        return;
    json_put_close(out, ']');
    json_put_text(out, "next",
                  at.more ? arena_printf(&c->arena, "%s@%s", at.job, parked_id_format(at.id).text)
                          : NULL);
    buf_append_str(out, "}\n");
}

const struct http_route route_parked = {
    .verb = "GET",
    .path = "/v1/parked",
    .name = "list_parked",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Lists parked records by job and id, without their values.",
    .shards = HTTP_SHARDS_EACH,
    .params = {FILTER_PARAMS, PARTIAL_PARAM},
    .list = true,
    .confirmed = true,
    .handle = list,
};

static int causes_of_job(struct http_call *c, struct hosted_job *j, void *arg, struct err *e)
{
    struct cause_group **groups = NULL;
    int64_t *others = arg;
    struct parked_set l;
    int rc = load_chosen(c, j, &l, e);
    size_t n = rc == 0 ? cause_groups(&l, &groups) : 0;

    for (size_t i = 0; i < n; i++)
        if (i < CAUSES_MAX)
            cause_group_json(groups[i], l.job, &c->answer.body);
        else
            *others += groups[i]->records;
    parked_set_deinit(&l);
    return rc;
}

static void causes(struct http_call *c)
{
    int64_t others = 0;

    if (dlq_causes_over_shards(c))
        return;
    json_put_open(&c->answer.body, NULL, '{');
    json_put_open(&c->answer.body, "items", '[');
    if (api_each_job(c, causes_of_job, &others)) {
        json_put_close(&c->answer.body, ']');
        json_put_int(&c->answer.body, "others", others);
        buf_append_str(&c->answer.body, "}\n");
    }
}

const struct http_route route_parked_causes = {
    .verb = "GET",
    .path = "/v1/parked/causes",
    .name = "list_parked_causes",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Counts parked records by class, line and message. It lists the 100 most frequent "
               "causes of each job; `others` is the number of records with another cause.",
    .shards = HTTP_SHARDS_EACH,
    .params = {FILTER_PARAMS, PARTIAL_PARAM},
    .confirmed = true,
    .handle = causes,
};

// --- one record ---

static int put_record(struct http_call *c, struct parked_set *l, struct parked_file *f, int64_t id,
                      struct err *e)
{
    struct buf *out = &c->answer.body;
    struct parked_row row;
    int64_t number = parked_id_number(id);

    if (parked_set_load_page(l, f, (struct parked_page){.first = number, .n = 1}, e) != 0 ||
        parked_file_sources(f, &l->arena, &l->sources, e) != 0)
        return e->code;
    const struct parked_record *r = parked_set_find(l, id, e);
    int rc = r != NULL ? parked_file_get(f, number, &row, e) : LEAT_ENOTFOUND;
    if (rc != 1)
        return rc < 0 ? rc
                      : err_set(e, LEAT_ENOTFOUND, "record %s is not parked",
                                parked_id_format(id).text);
    struct decoded_part decoded = parked_set_decode(l, &row, &c->arena);
    put_summary(l, r, &row, out);
    decoded_part_put_schema(&decoded, "", out);
    put_contents(&row, &c->arena, out);
    struct bytes request = BYTES_NULL;
    if (row.class == LEAT_ESINK)
        rc = parked_file_request(f, number, &c->arena, &request, e);
    if (request.n > 0)
        json_put_raw(out, "request", request);
    json_put_open(out, "followers", '[');
    for (int n = 0; n < BLOCKED_MAX && r->next != NULL && rc >= 0; n++) {
        r = r->next;
        rc = put_item(l, r, f, out, e);
    }
    buf_append_str(out, "]}\n");
    return rc;
}

// Reads the id in the path, and chooses its shard. Returns false if the handler must return.
static bool read_id(struct http_call *c, int64_t *id)
{
    int named = c->n_shards > 1 && c->shard != HTTP_ALL_SHARDS ? c->shard : PARKED_NO_SHARD;
    bool parses = parked_id_parse(bytes_str(http_text(c, "id")), named, id);
    int shard = parses ? parked_id_shard(*id) : PARKED_NO_SHARD;

    if (c->n_shards == 1 && !parses)
        http_answer_problem(&c->answer, 400, NULL, "the id of a parked record must be an integer");
    else if (c->n_shards > 1 && (shard == PARKED_NO_SHARD || shard >= c->n_shards))
        http_answer_problem(&c->answer, 400, NULL,
                            "the job has %d shards, so the id of a record is SHARD/ID, such as 0/1",
                            c->n_shards);
    return !c->answer.problem && (c->shard != HTTP_ALL_SHARDS || fanout_choose_shard(c, shard));
}

static void show(struct http_call *c)
{
    int64_t id;
    struct hosted_job *j = read_id(c, &id) ? api_job_with_db(c) : NULL;
    struct parked_file *f = NULL;
    struct err e = {0};

    if (j == NULL)
        return;
    struct parked_set l = empty_set(c, j);
    if (parked_file_open(&f, l.path, &e) != 0 || put_record(c, &l, f, id, &e) < 0)
        http_answer_failed(&c->answer, &e);
    parked_file_close(f);
    parked_set_deinit(&l);
    hosted_job_release(j);
}

const struct http_route route_parked_record = {
    .verb = "GET",
    .path = "/v1/parked/:job/*id",
    .name = "get_parked",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .shards = HTTP_SHARDS_EACH,
    .summary = "Returns a parked record with its values as strings, and the first 100 records that "
               "it blocks. A value that has a schema is returned as JSON. If the job has made "
               "the value, `derived` is true, and `entry` says where a retry continues.",
    .confirmed = true,
    .handle = show,
};

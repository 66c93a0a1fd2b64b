// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/schema/registry_dump.h"

#include <time.h>

#include "runtime/base/early_return.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/number.h"
#include "runtime/client/kafka/client.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/schemas_topic_records.h"
#include "runtime/schema/json_object.h"

#define TOPIC "_schemas"

enum {
    IMAGE_BYTES_MAX = 1024 * 1024 * 1024,
    LEFT_OUT_BYTES_MAX = 1024 * 1024,
    CONSUME_TIMEOUT_MS = 30000,
    FROM_THE_BEGINNING = -2,
    FIRST_RETRY_MS = 125,
    LAST_RETRY_MS = 32000, // the delays add up to more than a minute, a common rate limit's period
};

void registry_dump_init(struct registry_dump *h)
{
    image_init(&h->image);
    h->left_out = BUF_EMPTY;
}

void registry_dump_deinit(struct registry_dump *h)
{
    image_deinit(&h->image);
    buf_deinit(&h->left_out);
}

static int check_size(const struct registry_dump *h, struct err *e)
{
    if (h->image.bytes <= IMAGE_BYTES_MAX && h->left_out.n <= LEFT_OUT_BYTES_MAX)
        return 0;
    return err_set(e, LEAT_ELIMIT,
                   "the registry has more than 1 GiB of schemas, or too many unsupported entries");
}

// Skips a subject outside the registry's default context, and returns true if it did. Each context
// numbers its schema ids from 1, so the ids of two contexts would collide.
static bool skip_other_context(struct registry_dump *h, struct bytes subject)
{
    if (!bytes_starts(subject, BYTES_LIT(":.")))
        return false;
    json_put_textf(&h->left_out, NULL, "%.*s is a subject of another context", BYTES_FMT(subject));
    return true;
}

// --- from the REST API ---

struct rest_reader {
    struct registry_dump *h;
    struct remote *remote;
    struct arena tmp; // memory for one subject
    struct err *e;
};

static int bad_response(struct rest_reader *x, const char *path)
{
    return err_set(x->e, LEAT_EPROTO,
                   "unexpected response from %s to GET %s: is it a schema registry?",
                   remote_url(x->remote), path);
}

// Sends a GET, and repeats it with exponential backoff while the registry is overloaded.
static int get_with_retries(struct rest_reader *x, const char *path, struct arena *a,
                            struct remote_response *out)
{
    for (long ms = FIRST_RETRY_MS;; ms *= 2) {
        int rc = remote_perform(x->remote, &(struct remote_request){.path = path}, a, out, x->e);
        bool transient =
            out->status == 408 || out->status == 429 || (out->status >= 502 && out->status <= 504);

        if (!transient || ms > LAST_RETRY_MS)
            return rc;
        if (ms >= 1000)
            terminal_printf(stderr, "the registry responded with status %d; retrying in %ld s\n",
                            out->status, ms / 1000);
        nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
    }
}

// Sends a GET and returns the fields or elements of the response. A missing resource yields none;
// some registries have no /mode route at all.
static int get(struct rest_reader *x, const char *path, struct arena *a, bool is_list,
               struct value_object *out)
{
    struct remote_response response;
    int rc = get_with_retries(x, path, a, &response);

    *out = (struct value_object){0};
    if (rc == LEAT_ENOTFOUND || (response.status == 404 && strncmp(path, "/mode", 5) == 0))
        return 0;
    if (rc == 0 && (is_list ? !value_is_array(&response.json) : !value_is_object(&response.json)))
        return bad_response(x, path);
    if (rc == 0)
        *out = json_object_of(&response.json, a);
    return rc;
}

static void parse_rule(struct rest_reader *x, const char *whose, struct bytes name,
                       const struct value *v, struct registry_rules *rules)
{
    enum registry_rule i = 0;

    while (i < RULES && !bytes_eq_str(name, records_rule_name(i)))
        i++;
    if (i < RULES)
        rules->of[i] = records_rule_of(i, v);
    if ((i == RULES || rules->of[i] == 0) && value_truthy(v))
        json_put_textf(&x->h->left_out, NULL, "the setting %.*s of %s", BYTES_FMT(name), whose);
}

// Reads the config and mode of a subject, or of the whole registry if it is NULL.
static int read_rules(struct rest_reader *x, const char *subject)
{
    static const char *const routes[] = {"/config", "/mode"};
    struct registry_rules rules = {0};
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(routes) && rc == 0; i++) {
        const char *path = routes[i];
        struct value_object o;

        if (subject != NULL)
            path = arena_printf(&x->tmp, "%s/%s", path, remote_escape(&x->tmp, subject));
        rc = get(x, path, &x->tmp, false, &o);
        for (size_t k = 0; k < o.n; k++)
            parse_rule(x, subject != NULL ? subject : "the registry", o.names[k], &o.values[k],
                       &rules);
    }
    image_set_rules(&x->h->image, bytes_str(subject), rules);
    return rc;
}

static int read_version(struct rest_reader *x, const char *versions, struct image_entry *entry)
{
    const char *path = arena_printf(&x->tmp, "%s/%d?deleted=true", versions, entry->version);
    struct value_object o;
    SCOPED(arena_deinit) struct arena arena = {0};
    int64_t id = 0;

    int rc = get(x, path, &arena, false, &o);
    if (rc == 0 && (!json_object_int(&o, "id", &id) || id < 1 || id > INT32_MAX))
        rc = bad_response(x, path);
    entry->id = (int32_t)id;
    if (rc == 0)
        rc = contents_read(&o, &arena, &entry->contents, x->e);
    if (rc == 0)
        rc = image_put(&x->h->image, entry, x->e);
    return err_wrap(x->e, rc, "%s@%d", entry->subject.p, entry->version);
}

static bool is_among(const struct value_object *list, const struct value *number)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->values[i].type == VALUE_LAZY && bytes_eq(list->values[i].s, number->s))
            return true;
    return false;
}

// Reads all versions of a subject, including deleted ones. The undeleted versions are requested
// last; otherwise a version registered between the two requests would appear deleted.
static int read_subject(struct rest_reader *x, const char *subject)
{
    const char *path =
        arena_printf(&x->tmp, "/subjects/%s/versions", remote_escape(&x->tmp, subject));
    struct value_object all, live = {0};

    TRY(get(x, arena_printf(&x->tmp, "%s?deleted=true", path), &x->tmp, true, &all));
    TRY(get(x, path, &x->tmp, true, &live));
    for (const struct value *v = all.values; all.n-- > 0; v++) {
        int64_t n;

        if (v->type != VALUE_LAZY || number_parse_int(v->s, &n) != 0 || n < 1 || n > INT32_MAX)
            return bad_response(x, path);
        TRY(read_version(x, path,
                         &(struct image_entry){.subject = bytes_str(subject),
                                               .version = (int32_t)n,
                                               .deleted = !is_among(&live, v)}));
        TRY(check_size(x->h, x->e));
    }
    return read_rules(x, subject);
}

int registry_dump_of_registry(struct registry_dump *h, struct remote *r, struct err *e)
{
    struct rest_reader x = {.h = h, .remote = r, .e = e};
    struct value_object subjects;
    struct progress progress;
    SCOPED(arena_deinit) struct arena names = {0};

    int rc = get(&x, "/subjects?deleted=true", &names, true, &subjects);
    if (rc == 0 && subjects.values == NULL)
        rc = bad_response(&x, "/subjects");
    if (rc == 0)
        rc = read_rules(&x, NULL);
    progress_start(&progress, progress_bar(), remote_url(r), (int64_t)subjects.n);
    for (size_t i = 0; i < subjects.n && rc == 0; i++) {
        const struct value *name = &subjects.values[i];

        arena_reset(&x.tmp);
        if (name->type != VALUE_TEXT || name->s.n == 0)
            rc = bad_response(&x, "/subjects");
        else if (!skip_other_context(h, name->s))
            rc = read_subject(&x, (const char *)arena_copy(&x.tmp, name->s).p);
        progress_step(&progress, (int64_t)i + 1, -1);
    }
    progress_end(&progress);
    arena_deinit(&x.tmp);
    return rc;
}

// --- from the topic ---

static void apply_record(struct registry_dump *h, const struct kafka_message *m, struct arena *a)
{
    struct err why = {0};
    struct value key;

    if (!bytes_is_null(m->key) && value_decode(FORMAT_JSON, m->key, a, &key, NULL) == 0 &&
        value_is_object(&key)) {
        struct value_object o = json_object_of(&key, a);
        if (skip_other_context(h, json_object_text(&o, "subject")))
            return;
    }
    if (registry_apply(&h->image, (struct registry_record){m->key, m->value}, &why) != 0)
        json_put_textf(&h->left_out, NULL, "the record at offset %lld: %s", (long long)m->offset,
                       why.text);
}

static int read_records(struct registry_dump *h, struct kafka_client *c, int64_t end, struct err *e)
{
    struct kafka_message m;
    struct progress progress;
    SCOPED(arena_deinit) struct arena tmp = {0};
    int rc;

    progress_start(&progress, progress_bar(), TOPIC, end);
    while ((rc = kafka_consume(c, CONSUME_TIMEOUT_MS, &tmp, &m, e)) == KAFKA_MESSAGE) {
        apply_record(h, &m, &tmp);
        progress_step(&progress, m.offset + 1, -1);
        arena_reset(&tmp);
        if ((rc = check_size(h, e)) != 0)
            break;
    }
    progress_end(&progress);
    if (rc == KAFKA_NOTHING)
        return err_set(e, LEAT_ECONNECT, "the cluster has stopped sending the records of " TOPIC);
    return rc == KAFKA_END ? 0 : rc;
}

int registry_dump_of_topic(struct registry_dump *h, const struct kafka_access *cluster,
                           struct err *e)
{
    struct kafka_options options = {.access = *cluster, .role = KAFKA_CONSUMER};
    struct kafka_topic *t = NULL;
    struct kafka_client *c;
    SCOPED(arena_deinit) struct arena arena = {0};
    size_t n;

    TRY(kafka_open(&c, &options, e));
    int rc = kafka_topics(c, TOPIC, &arena, &t, &n, e);
    if (rc == 0 && t->n_partitions != 1)
        rc = err_set(e, LEAT_EINVAL,
                     TOPIC " has %d partitions, but a registry's topic has exactly one",
                     t->n_partitions);
    if (rc == 0) {
        kafka_add(c, TOPIC, 0, FROM_THE_BEGINNING);
        rc = kafka_assign(c, e);
    }
    if (rc == 0)
        rc = read_records(h, c, t->end[0], e);
    kafka_close(c);
    return rc;
}

// SPDX-License-Identifier: Apache-2.0
//
// Routes a request to its handler, and has the helpers that all handlers share. A path is split
// before its segments are percent-decoded, because a subject may contain a slash.
#include "runtime/registry/decide_request.h"

#include <strings.h>

#include "runtime/base/http_escape.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/handler_context.h"
#include "runtime/schema/json_object.h"

enum { SEGMENTS_MAX = 8 };

// In a path pattern, S matches a subject, W a version, id or guid, and * anything.
static const struct route {
    const char *method, *path;
    enum registry_permission permission;
    void (*handle)(struct registry_call *c);
    const char *response; // fixed response of a route without a handler
} routes[] = {
    {"GET", "", REGISTRY_ANYONE, NULL, "{}"},
    {"GET", "schemas", REGISTRY_ANYONE, read_api_schemas, NULL},
    {"GET", "schemas/types", REGISTRY_ANYONE, NULL, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]"},
    {"GET", "schemas/ids/W", REGISTRY_ANYONE, read_api_id, NULL},
    {"GET", "schemas/ids/W/schema", REGISTRY_ANYONE, read_api_id_text, NULL},
    {"GET", "schemas/ids/W/subjects", REGISTRY_ANYONE, read_api_id_subjects, NULL},
    {"GET", "schemas/ids/W/versions", REGISTRY_ANYONE, read_api_id_versions, NULL},
    {"GET", "schemas/guids/W", REGISTRY_ANYONE, read_api_guid, NULL},
    {"GET", "schemas/guids/W/ids", REGISTRY_ANYONE, read_api_guid_ids, NULL},
    {"GET", "subjects", REGISTRY_ANYONE, read_api_subjects, NULL},
    {"POST", "subjects/S", REGISTRY_READ, register_api_find, NULL},
    {"DELETE", "subjects/S", REGISTRY_ALTER, delete_api_subject, NULL},
    {"GET", "subjects/S/metadata", REGISTRY_READ, read_api_by_metadata, NULL},
    {"GET", "subjects/S/versions", REGISTRY_READ, read_api_versions, NULL},
    {"POST", "subjects/S/versions", REGISTRY_WRITE, register_api_add, NULL},
    {"GET", "subjects/S/versions/W", REGISTRY_READ, read_api_version, NULL},
    {"DELETE", "subjects/S/versions/W", REGISTRY_ALTER, delete_api_version, NULL},
    {"GET", "subjects/S/versions/W/schema", REGISTRY_READ, read_api_version_text, NULL},
    {"GET", "subjects/S/versions/W/referencedby", REGISTRY_READ, read_api_referenced_by, NULL},
    {"POST", "compatibility/subjects/S/versions", REGISTRY_WRITE, register_api_test, NULL},
    {"POST", "compatibility/subjects/S/versions/W", REGISTRY_WRITE, register_api_test, NULL},
    {"GET", "config", REGISTRY_ANYONE, config_api_get, NULL},
    {"PUT", "config", REGISTRY_ADMINISTER, config_api_put, NULL},
    {"DELETE", "config", REGISTRY_ADMINISTER, config_api_delete, NULL},
    {"GET", "config/S", REGISTRY_READ, config_api_get, NULL},
    {"PUT", "config/S", REGISTRY_ALTER, config_api_put, NULL},
    {"DELETE", "config/S", REGISTRY_ALTER, config_api_delete, NULL},
    {"GET", "mode", REGISTRY_ANYONE, config_api_get_mode, NULL},
    {"PUT", "mode", REGISTRY_ADMINISTER, config_api_put_mode, NULL},
    {"DELETE", "mode", REGISTRY_ADMINISTER, config_api_delete_mode, NULL},
    {"GET", "mode/S", REGISTRY_READ, config_api_get_mode, NULL},
    {"PUT", "mode/S", REGISTRY_ALTER, config_api_put_mode, NULL},
    {"DELETE", "mode/S", REGISTRY_ALTER, config_api_delete_mode, NULL},
    // Confluent's serializers call this route. An empty list makes them use TopicNameStrategy.
    {"GET", "associations/resources/*/*", REGISTRY_ANYONE, NULL, "[]"},
    {"GET", "contexts", REGISTRY_ANYONE, NULL, "[\".\"]"},
    {"GET", "v1/metadata/id", REGISTRY_ANYONE, read_api_cluster, NULL},
    {"GET", "v1/metadata/version", REGISTRY_ANYONE, NULL,
     "{\"version\":\"" LEAT_VERSION "\",\"commitId\":\"leat\"}"},
};

void registry_reply_error(struct registry_reply *r, enum registry_error code, const char *message,
                          struct arena *a)
{
    struct bytes text = bytes_str(message);
    struct buf out = BUF_EMPTY;

    r->error_code = (int)code;
    r->status = r->error_code > 999 ? r->error_code / 100 : r->error_code;
    r->message = (const char *)arena_copy(a, text).p;
    json_put_open(&out, NULL, '{');
    json_put_int(&out, "error_code", code);
    json_put_bytes(&out, "message", text);
    json_put_close(&out, '}');
    r->body = arena_move(a, &out);
}

bool call_refuse(struct registry_call *c, enum registry_error code, const char *fmt, ...)
{
    struct buf text = BUF_EMPTY;
    va_list ap;

    ASSERT(c->decision->records.n == 0);
    va_start(ap, fmt);
    buf_vprintf(&text, fmt, ap);
    va_end(ap);
    registry_reply_error(&c->decision->reply, code, buf_cstr(&text), c->arena);
    buf_deinit(&text);
    return false;
}

// --- parameters ---

struct bytes call_next_parameter(const char **rest, const char *name, struct arena *a)
{
    size_t n_name = strlen(name);

    while (*rest != NULL && **rest != 0) {
        const char *one = *rest;
        size_t n = strcspn(one, "&");

        *rest += n + (one[n] != 0);
        if (strncmp(one, name, n_name) == 0 && one[n_name] == '=')
            return http_unescape(bytes_of(one + n_name + 1, n - n_name - 1), true, a);
    }
    return BYTES_NULL;
}

struct bytes call_parameter(struct registry_call *c, const char *name)
{
    const char *rest = c->request->query;

    return call_next_parameter(&rest, name, c->arena);
}

bool call_flag(struct registry_call *c, const char *name)
{
    struct bytes text = call_parameter(c, name);

    return text.n > 0 && strcasecmp((const char *)text.p, "true") == 0;
}

static bool read_count(struct registry_call *c, const char *name, int64_t *out)
{
    struct bytes text = call_parameter(c, name);

    return text.n == 0 || number_parse_int(text, out) == 0 ||
           call_refuse(c, REGISTRY_BAD_BODY, "the parameter %s must be an integer", name);
}

bool call_in_page(struct registry_call *c)
{
    if (c->skip > 0) {
        c->skip--;
        return false;
    }
    if (c->left == 0)
        return false;
    c->left -= c->left > 0;
    return true;
}

// --- subjects and versions ---

bool call_version_number(struct registry_call *c, int32_t *out)
{
    int64_t n = IMAGE_LATEST;

    if (strcasecmp((const char *)c->which.p, "latest") != 0 &&
        (number_parse_int(c->which, &n) != 0 || n > INT32_MAX || (n < 1 && n != IMAGE_LATEST)))
        return call_refuse(c, REGISTRY_BAD_VERSION,
                           "a version must be \"latest\" or a number from 1 to %d, not \"%s\"",
                           INT32_MAX, c->which.p);
    *out = (int32_t)n;
    return true;
}

bool call_has_versions(struct registry_call *c, bool deleted_too)
{
    return image_version(c->known, IMAGE_LATEST, deleted_too) != NULL ||
           call_refuse(c, REGISTRY_NO_SUBJECT, "subject %s not found", c->subject.p);
}

const struct image_version *call_version(struct registry_call *c, bool deleted_too)
{
    int32_t number = 0;

    if (!call_version_number(c, &number) || !call_has_versions(c, deleted_too))
        return NULL;

    const struct image_version *v = image_version(c->known, number, deleted_too);
    if (v == NULL)
        call_refuse(c, REGISTRY_NO_VERSION, "version %d of subject %s not found", number,
                    c->subject.p);
    return v;
}

bool call_may_change(struct registry_call *c)
{
    uint8_t mode = c->rules.of[RULE_MODE];

    return (mode != MODE_READONLY && mode != MODE_READONLY_OVERRIDE) ||
           call_refuse(c, REGISTRY_NOT_PERMITTED,
                       "the mode is %s, so nothing can be changed; change it with PUT /mode",
                       rule_value_name(RULE_MODE, mode));
}

static bool subject_is_valid(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f)
            return false;
    return name.n > 0 && name.n <= SUBJECT_BYTES_MAX && bytes_is_utf8(name) &&
           !bytes_eq_str(name, "__GLOBAL") && !bytes_eq_str(name, "__EMPTY");
}

bool call_may_add(struct registry_call *c, size_t bytes)
{
    if (bytes_starts(c->subject, BYTES_LIT(":.")))
        return call_refuse(c, REGISTRY_BAD_SUBJECT,
                           "a subject that begins with \":.\" is in a context, and leat does not "
                           "support contexts");
    if (!bytes_is_null(c->subject) && !subject_is_valid(c->subject))
        return call_refuse(c, REGISTRY_BAD_SUBJECT,
                           "a subject must be 1 to %d bytes of UTF-8 without control characters, "
                           "and not __GLOBAL or __EMPTY",
                           SUBJECT_BYTES_MAX);
    if (c->image->bytes + bytes > REGISTRY_BYTES_MAX &&
        (bytes > 0 || (c->known == NULL && !bytes_is_null(c->subject))))
        return call_refuse(c, REGISTRY_NOT_PERMITTED,
                           "the registry has reached its limit of %zu MiB; delete unused subjects "
                           "permanently",
                           REGISTRY_BYTES_MAX >> 20);
    return true;
}

// --- routing ---

struct segments {
    struct bytes items[SEGMENTS_MAX];
    size_t n;
};

// Splits a URL path into decoded segments. Ignores outer slashes and a leading /contexts/./ part.
static struct segments split(const char *path, struct arena *a)
{
    struct segments p = {0};

    for (path += strspn(path, "/"); *path != 0 && p.n < SEGMENTS_MAX; path += *path == '/') {
        size_t n = strcspn(path, "/");

        p.items[p.n++] = http_unescape(bytes_of(path, n), false, a);
        path += n;
        if (p.n == 2 && bytes_eq_str(p.items[0], "contexts") &&
            (bytes_eq_str(p.items[1], ".") || bytes_eq_str(p.items[1], ":.:")))
            p.n = 0;
    }
    return p;
}

static bool matches(struct registry_call *c, const char *pattern, const struct segments *p)
{
    size_t i = 0;

    c->subject = c->which = BYTES_NULL;
    for (; *pattern != 0 && i < p->n; i++, pattern += *pattern == '/') {
        struct bytes segment = bytes_of(pattern, strcspn(pattern, "/"));

        if (*pattern == 'S')
            c->subject = p->items[i];
        else if (*pattern == 'W')
            c->which = p->items[i];
        else if (*pattern != '*' && !bytes_eq(segment, p->items[i]))
            return false;
        pattern += segment.n;
    }
    return *pattern == 0 && i == p->n;
}

static const struct route *find_route(struct registry_call *c)
{
    struct segments p = split(c->request->path, c->arena);
    const char *method = c->request->method;
    bool other_method = false;

    for (size_t i = 0; i < ARRAY_LEN(routes); i++) {
        if (!matches(c, routes[i].path, &p))
            continue;
        if (strcmp(routes[i].method, method) == 0)
            return &routes[i];
        other_method = true;
    }
    if (other_method)
        call_refuse(c, REGISTRY_WRONG_METHOD, "method %s is not allowed at %s", method,
                    c->request->path);
    else
        call_refuse(c, REGISTRY_NO_PATH, "no such path: %s%s", c->request->path,
                    p.n > 2 && bytes_eq_str(p.items[0], "subjects")
                        ? "; a slash in the name of a subject is written %2F"
                        : "");
    return NULL;
}

// Removes the prefix of the default context from the request's subject.
static void strip_context(struct registry_call *c)
{
    if (bytes_starts(c->subject, BYTES_LIT(":.:")))
        c->subject = bytes_of(c->subject.p + 3, c->subject.n - 3);
}

// Returns the version number whose schema the request fetches, or 0. "latest" has no number.
static int32_t fetched_version(struct registry_call *c, const struct route *route)
{
    bool fetches = route->handle == read_api_version || route->handle == read_api_version_text;
    int32_t number = 0;

    return fetches && call_version_number(c, &number) && number > 0 ? number : 0;
}

struct registry_requirement registry_requirement(const struct registry_request *q, struct arena *a)
{
    struct registry_decision unused = {0};
    struct registry_call c = {.request = q, .decision = &unused, .arena = a};
    const struct route *route = find_route(&c);

    if (route == NULL)
        return (struct registry_requirement){.permission = REGISTRY_ANYONE, .pattern = "*"};
    strip_context(&c);
    return (struct registry_requirement){.permission = route->permission,
                                         .version = fetched_version(&c, route),
                                         .subject = c.subject,
                                         .forces = route->handle == register_api_add &&
                                                   call_flag(&c, "force"),
                                         .pattern = route->path};
}

bool call_sees(const struct registry_call *c, const char *subject)
{
    return registry_viewer_sees(&c->context->viewer, bytes_str(subject));
}

static void find_subject(struct registry_call *c)
{
    struct registry_rules shared =
        rules_with_defaults(rules_merge(c->image->rules, c->context->defaults));

    strip_context(c);
    c->decision->subject = (const char *)c->subject.p;
    c->known = bytes_is_null(c->subject) ? NULL : image_subject(c->image, c->subject);
    c->rules = c->known != NULL ? rules_merge(c->known->rules, shared) : shared;
    if (shared.of[RULE_MODE] == MODE_READONLY_OVERRIDE)
        c->rules.of[RULE_MODE] = MODE_READONLY_OVERRIDE;
}

static bool read_body(struct registry_call *c)
{
    struct value body = VALUE_OF_MISSING;
    struct err e;

    if (strcmp(c->request->method, "POST") != 0 && strcmp(c->request->method, "PUT") != 0)
        return true;
    if (c->request->body.n > 0 &&
        value_decode(FORMAT_JSON, c->request->body, c->arena, &body, &e) != 0)
        return call_refuse(c, REGISTRY_NO_JSON, "the body is not JSON: %s", e.text);
    if (!value_is_object(&body))
        return call_refuse(c, REGISTRY_BAD_BODY, "the body must be a JSON object");
    c->body = json_object_of(&body, c->arena);
    return true;
}

void registry_decide(const struct registry_context *s, const struct registry_request *q,
                     struct arena *a, struct registry_decision *out)
{
    struct registry_call c = {
        .context = s, .image = s->image, .request = q, .decision = out, .arena = a, .left = -1};

    *out = (struct registry_decision){.reply = {.status = 200, .findings.arena = a},
                                      .records = {.image = s->image, .arena = a}};

    const struct route *route = find_route(&c);
    if (route == NULL || !read_body(&c) || !read_count(&c, "offset", &c.skip) ||
        !read_count(&c, "limit", &c.left))
        return;
    find_subject(&c);
    if (route->handle != NULL)
        route->handle(&c);
    else
        buf_append_str(&c.out, route->response);
    if (out->reply.status == 200)
        out->reply.body = arena_copy(a, buf_bytes(&c.out));
    buf_deinit(&c.out);
}

// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as a file of tokens, as stored entries, and as the text of an ACL. Nothing crashes,
// what is accepted can be stored and read back, and removing it leaves the authorizer empty. The
// bytes are also scanned as a leat.lua for the line of a job's permissions.
#include <stdlib.h>
#include <string.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/heap.h"
#include "scripts/config/settings_lines.h"

enum { SEPARATOR = 0xff, PARTS_MAX = 16 }; // the separator does not occur in UTF-8

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool condition)
{
    if (!condition)
        abort();
}

static void split(struct bytes input, struct bytes parts[PARTS_MAX])
{
    for (size_t i = 0, at = 0; i < PARTS_MAX && at < input.n; i++) {
        const uint8_t *end = memchr(input.p + at, SEPARATOR, input.n - at);

        parts[i] =
            bytes_of(input.p + at, end != NULL ? (size_t)(end - input.p) - at : input.n - at);
        at += parts[i].n + 1;
    }
}

static void add_acl_text(struct authorizer *a, const struct bytes *parts)
{
    struct acl_text text = {parts[0], parts[1], parts[2], parts[3], parts[4], parts[5], parts[6]};
    struct access_changes changes;
    struct acl acl;

    if (acl_parse(&text, &acl, NULL) != 0)
        return;
    access_changes_init(&changes);
    access_changes_put_acl(&changes, &acl);
    require(authorizer_check(a, changes.items, changes.n, NULL) == 0);
    authorizer_apply(a, changes.items, changes.n);
    access_changes_deinit(&changes);
}

// Checks that an ACL finds itself, and that one which denies has its effect.
static void use_acl(struct authorizer *a, struct acl acl, struct arena *arena)
{
    struct acl_search search = {.arena = arena};
    enum acl_operation operation = acl.operation == ACL_ALL ? ACL_READ : acl.operation;
    struct principal p = {0};

    require(authorizer_find_acls(a, &acl, &search, NULL) == 0 && search.n == 1);
    memcpy(p.name, acl.principal.p, acl.principal.n);
    memcpy(p.host, acl.host.p, acl.host.n);
    bool allowed = authorizer_allows(a, &p, operation, acl.resource, acl.name);

    require(!allowed || acl.permission == ACL_ALLOW);
    require(!allowed || authorizer_allows_any(a, &p, operation, acl.resource) ||
            bytes_eq_str(acl.name, ACL_WILDCARD));
}

static void use_and_remove(struct authorizer *a, enum access_kind kind, struct arena *arena)
{
    struct access_entry *all;
    size_t n = authorizer_list(a, kind, arena, &all);
    struct scram_credential credential;

    for (size_t i = 0; i < n; i++) {
        require(access_entry_check(all[i], NULL) == 0);
        if (kind == ACCESS_ACL)
            use_acl(a, access_entry_acl(all[i].key), arena);
        if (kind == ACCESS_CREDENTIAL)
            require(authorizer_find_credential(a, access_entry_name(all[i].key),
                                               access_entry_mechanism(all[i].key), &credential));
        authorizer_apply(a, &(struct access_entry){all[i].key, BYTES_NULL}, 1);
    }
    require(authorizer_count(a, kind) == 0);
}

// Checks that the scanner stays within the text, and returns 0 or a line that the text has.
static void find_settings_line(struct bytes input)
{
    char *source = heap_zalloc(input.n + 1);
    int n_lines = 1;

    for (size_t i = 0; i < input.n; i++) {
        source[i] = (char)input.p[i];
        n_lines += source[i] == '\n';
    }
    int line = settings_line_of(source, "rights", "orders");
    require(line >= 0 && line <= n_lines);
    require(line == 0 || strstr(source, "rights") != NULL);
    heap_free(source);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct authorizer *a = authorizer_new();
    struct bytes parts[PARTS_MAX] = {0};
    struct arena arena = {0};
    struct token token;
    struct err e;

    authorizer_configure(a, &(struct authorizer_config){.enforce_acls = true});
    split(bytes_of(data, size), parts);
    if (authorizer_load_tokens(a, parts[0], &e) != 0)
        require(authorizer_count(a, ACCESS_TOKEN) == 0);
    require(!authorizer_find_token(a, parts[1], 1, &token));
    add_acl_text(a, parts);
    for (size_t i = 0; i < PARTS_MAX; i += 2) {
        struct access_entry entry = {parts[i], parts[i + 1]};

        if (authorizer_check(a, &entry, 1, &e) == 0)
            authorizer_apply(a, &entry, 1);
    }
    for (enum access_kind kind = 0; kind < ACCESS_SECRET; kind++)
        use_and_remove(a, kind, &arena);
    find_settings_line(bytes_of(data, size));
    authorizer_free(a);
    arena_deinit(&arena);
    return 0;
}

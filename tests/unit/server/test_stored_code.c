// SPDX-License-Identifier: Apache-2.0
//
// Reads the files that a server keeps beside a replicated job's databases, as an earlier release
// wrote them. In tests/golden/replication/code-1, version 1 runs and version 2 is held.
// `deployed.db`, `submitted` and `versions` are the owner's, and `base` and `owner` a standby's.
#include "runtime/base/formats.h"
#include "runtime/base/tmpdir.h"
#include "runtime/datadir/job_path.h"
#include "runtime/io/file.h"
#include "runtime/jobs/deploy/deployed_code.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/server/failover/failover_internal.h"
#include "scripts/job_file_digest.h"
#include "scripts/sandbox/source.h"
#include "scripts/script.h"
#include "tests/support/unit.h"

#include <sys/stat.h>

#define GOLDEN "tests/golden/replication/code-1"
#define GOLDEN_2 "tests/golden/replication/code-2" // the same `submitted`, with a checksum
#define GOLDEN_RECORD "tests/golden/replication/record-1"

// Copies the job's directory, since opening a database creates files beside it.
static const char *copy_golden(struct arena *a)
{
    const char *root = NULL;

    assert_int_equal(tmpdir_create(a, &root, NULL), 0);
    assert_int_equal(mkdir(arena_printf(a, "%s/jobs", root), 0755), 0);
    assert_int_equal(mkdir(arena_printf(a, "%s/jobs/sums", root), 0755), 0);
    for (const char **name = io_file_names(GOLDEN "/jobs/sums", a); *name != NULL; name++) {
        struct buf contents = BUF_EMPTY;

        assert_int_equal(
            io_file_load(arena_printf(a, GOLDEN "/jobs/sums/%s", *name), 1 << 20, &contents, NULL),
            0);
        assert_true(io_file_write(arena_printf(a, "%s/jobs/sums/%s", root, *name),
                                  buf_bytes(&contents), 0));
        buf_deinit(&contents);
    }
    return root;
}

static void the_deployed_and_the_submitted_code_are_read(void **state)
{
    struct arena arena = {0};
    struct buf deployed = BUF_EMPTY, submitted = BUF_EMPTY;
    const char *root = copy_golden(&arena);

    (void)state;
    assert_int_equal(deployed_code_load(root, "sums", &deployed, NULL), 2);
    assert_int_equal(submitted_code_load(root, "sums", &submitted, NULL), 0);
    assert_true(bytes_eq(buf_bytes(&deployed), buf_bytes(&submitted)));
    assert_true(bytes_eq_str(script_code_file(buf_bytes(&deployed)), "sums.lua"));
    buf_deinit(&deployed);
    buf_deinit(&submitted);
    tmpdir_remove(root);
    arena_deinit(&arena);
}

static void expect_stored_like(const char *root, struct bytes code, const char *golden)
{
    struct arena arena = {0};
    struct buf stored = BUF_EMPTY, expected = BUF_EMPTY;

    assert_int_equal(submitted_code_store(root, "sums", code, NULL), 0);
    assert_int_equal(
        io_file_load(arena_printf(&arena, "%s/jobs/sums/submitted", root), 4096, &stored, NULL), 0);
    assert_int_equal(
        io_file_load(arena_printf(&arena, "%s/jobs/sums/submitted", golden), 4096, &expected, NULL),
        0);
    assert_true(bytes_eq(buf_bytes(&stored), buf_bytes(&expected)));
    buf_deinit(&stored);
    buf_deinit(&expected);
    arena_deinit(&arena);
}

static void the_submitted_code_has_a_checksum_from_level_2(void **state)
{
    struct arena arena = {0};
    struct buf code = BUF_EMPTY, text = BUF_EMPTY;
    const char *root = copy_golden(&arena);
    const char *path = arena_printf(&arena, "%s/jobs/sums/submitted", root);

    (void)state;
    assert_int_equal(submitted_code_load(GOLDEN_2, "sums", &code, NULL), 0);
    feature_level_set(1);
    expect_stored_like(root, buf_bytes(&code), GOLDEN);
    feature_level_set(FEATURE_LEVEL);
    expect_stored_like(root, buf_bytes(&code), GOLDEN_2);
    assert_int_equal(io_file_load(path, 4096, &text, NULL), 0);
    for (size_t i = 0; i < text.n; i++) {
        assert_true(io_file_write(path, bytes_of(text.p, i), 0));
        assert_int_not_equal(submitted_code_load(root, "sums", &code, NULL), 0);
        text.p[i] ^= 1;
        assert_true(io_file_write(path, buf_bytes(&text), 0));
        assert_int_not_equal(submitted_code_load(root, "sums", &code, NULL), 0);
        text.p[i] ^= 1;
    }
    buf_deinit(&code);
    buf_deinit(&text);
    tmpdir_remove(root);
    arena_deinit(&arena);
}

static void expect_lowest(const char *root, const struct job_roles *roles, int changed, int first)
{
    assert_int_equal(job_roles_write(root, "sums", roles, NULL), 0);
    assert_int_equal(deployed_code_lowest_version(root, "sums", DEPLOY_ALWAYS, NULL), 0);
    assert_int_equal(deployed_code_lowest_version(root, "sums", DEPLOY_UNLESS_LOWER, NULL),
                     changed);
    assert_int_equal(deployed_code_lowest_version(root, "sums", DEPLOY_IF_NEWEST, NULL), first);
}

static void automatic_submissions_neither_downgrade_nor_undo_a_rollback(void **state)
{
    struct arena arena = {0};
    const char *root = copy_golden(&arena);

    (void)state;
    expect_lowest(root, &(struct job_roles){.of = {1, 1}}, 2, 3); // version 2 is being built
    expect_lowest(root, &(struct job_roles){.of = {2, 2}}, 2, 3);
    expect_lowest(root, &(struct job_roles){.of = {1, 1}, .declined = 2}, 1, 3);
    expect_lowest(root, &(struct job_roles){.of = {3, 3}, .kept = {{5, 1}}, .n_kept = 1}, 3, 6);
    assert_int_equal(deployed_code_lowest_version(root, "new", DEPLOY_UNLESS_LOWER, NULL), 0);
    tmpdir_remove(root);
    arena_deinit(&arena);
}

static void the_deployment_record_is_read(void **state)
{
    struct job_roles roles;

    (void)state;
    job_roles_read(GOLDEN_RECORD, "sums", &roles);
    assert_int_equal(roles.revision, 7);
    assert_int_equal(roles.code, 0x5be0cd19137e2179);
    assert_int_equal(roles.accepted, 0x1f83d9abfb41bd6b);
    assert_int_equal(roles.overrides, 0x6a09e667f3bcc909);
    assert_int_equal(roles.retired, 1);
    assert_int_equal(seen_revision_load(GOLDEN_RECORD, "sums"), 6);
    assert_int_equal(seen_revision_load(GOLDEN, "sums"), 0);
}

static void the_record_of_the_file_is_read(void **state)
{
    struct job_roles roles;
    struct buf code = BUF_EMPTY;

    (void)state;
    job_roles_read("tests/golden/replication/file-record-1", "sums", &roles);
    assert_int_equal(roles.file, 0x3c6ef372fe94f82b);
    assert_int_equal(roles.restored, JOB_RESTORED_BESIDE);
    assert_int_equal(submitted_code_load(GOLDEN_2, "sums", &code, NULL), 0);
    assert_int_equal(script_job_file_digest(buf_bytes(&code)), 0xc7ae0619cba427f1);
    buf_deinit(&code);
}

static void only_tokens_count_as_an_edit(void **state)
{
    static const struct {
        const char *before, *after;
        bool is_edit;
    } cases[] = {
        {"x = 1 + f(2)", "x=1+f( 2 )\n\n", false},
        {"x = 1", "-- it's new\nx --[==[ ]] \n ]==] = 1 -- \"", false},
        {"x = 1", "\xef\xbb\xbf#!/usr/bin/env leat\nx = 1", false},
        {"x = [[a\nb]]\n", "x = [[a\r\nb]]\r\n", false},
        {"x = 1", "x = 2", true},
        {"x = a - -b", "x = a --b", true},
        {"x = a b()", "x = ab()", true},
        {"x = 'a b'", "x = 'a  b'", true},
        {"x = '\\' -- a'", "x = '\\' -- b'", true},
        {"x = 'a\\z\n -- a'", "x = 'a\\z\n -- b'", true},
        {"x = [=[ ]] -- a ]=]", "x = [=[ ]] -- b ]=]", true},
        {"x = [[a\nb]]", "x = [[ab]]", true},
        {"--[[ a ]] x = 1", "--[[ a ]] x = 2", true},
        {"f(a, b)", "f(b, a)", true},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        bool differs = source_hash_tokens(bytes_str(cases[i].before)) !=
                       source_hash_tokens(bytes_str(cases[i].after));

        if (differs != cases[i].is_edit) {
            fail_msg("%s", cases[i].after);
        }
    }
}

static void a_request_has_the_seen_revision(void **state)
{
    struct buf request = BUF_EMPTY, expected = BUF_EMPTY;
    struct submission how = {.code = BYTES_LIT("code"),
                             .version = 3,
                             .condition = DEPLOY_UNLESS_LOWER,
                             .seen = 6,
                             .from_now = true};

    (void)state;
    submission_encode(&how, true, &request);
    assert_int_equal(io_file_load("tests/golden/replication/deploy-request-2", 64, &expected, NULL),
                     0);
    assert_true(bytes_eq(buf_bytes(&request), buf_bytes(&expected)));
    buf_deinit(&request);
    buf_deinit(&expected);
}

// The address in `base` is an older one, with the port 9094.
static void a_standby_names_the_noted_owner(void **state)
{
    struct err e = {0};

    (void)state;
    assert_int_not_equal(replicated_directory_check_read(GOLDEN, "sums", &e), 0);
    assert_non_null(strstr(e.text, "last known: 127.0.0.1:27988;"));
}

int suite_server_stored_code(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_deployed_and_the_submitted_code_are_read),
        cmocka_unit_test(the_submitted_code_has_a_checksum_from_level_2),
        cmocka_unit_test(automatic_submissions_neither_downgrade_nor_undo_a_rollback),
        cmocka_unit_test(the_deployment_record_is_read),
        cmocka_unit_test(the_record_of_the_file_is_read),
        cmocka_unit_test(only_tokens_count_as_an_edit),
        cmocka_unit_test(a_request_has_the_seen_revision),
        cmocka_unit_test(a_standby_names_the_noted_owner),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

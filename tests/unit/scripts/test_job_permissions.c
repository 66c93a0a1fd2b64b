// SPDX-License-Identifier: Apache-2.0
//
// The setting `rights`: from the text of leat.lua and of a job to the verdict and its message.
#include "tests/support/unit.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "operators/operator_registry.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/tmpdir.h"
#include "scripts/config/settings_lines.h"
#include "scripts/script.h"
#include "scripts/settings.h"

static struct arena arena;
static const char *directory;
static struct settings settings;
static struct err error;

static int setup(void **state)
{
    (void)state;
    assert_int_equal(tmpdir_create(&arena, &directory, NULL), 0);
    settings_init(&settings);
    return chdir(directory);
}

static int teardown(void **state)
{
    (void)state;
    tmpdir_remove(directory);
    settings_deinit(&settings);
    arena_deinit(&arena);
    return 0;
}

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");

    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

// Loads a leat.lua that has the entries on its line 3.
static int load_rights(const char *entries)
{
    write_file("leat.lua", arena_printf(&arena, "return {\n rights = {\n %s } }", entries));
    settings_deinit(&settings);
    settings_init(&settings);
    return settings_load(&settings, "leat.lua", &error);
}

static int load_job(const char *text)
{
    struct script_options o = {.file = "j.lua",
                               .text = bytes_str(text),
                               .language = &job_language,
                               .permissions = &settings.job_permissions};
    struct plan *p = NULL;

    err_clear(&error);
    int rc = script_load(&p, &o, &error);
    plan_free(p);
    return rc;
}

static void expect_error(int rc, const char *part)
{
    if (rc != LEAT_ELOAD || strstr(error.text, part) == NULL)
        fail_msg("expected \"%s\", got %d: %s", part, rc, rc != 0 ? error.text : "");
}

static void allowed(const char *job)
{
    if (load_job(job) != 0)
        fail_msg("%s: %s", job, error.text);
}

static void topics_and_dead_letters(void **state)
{
    (void)state;
    assert_int_equal(load_rights("j = { read = { 'shop.*', 'x' }, write = 'bills' }"), 0);
    allowed("job 'j' from 'shop.orders' :to 'bills' from 'x' :to 'bills'");
    allowed("job 'other' from 'a' :to 'b'");
    expect_error(load_job("job 'j'\nlocal s = from 'x'\ns:to 'bills'\ns:to 'bills2'"),
                 "j.lua:4: job j may not write the topic \"bills2\": its entry in `rights` "
                 "(leat.lua:3) has no such pattern in `write`");
    expect_error(load_job("job 'j'\nfrom 'shop' :to 'bills'"), "j.lua:2: job j may not read");
    expect_error(load_job("job 'j' from 'bills' :to 'shop.a'"), "may not read");
    expect_error(load_job("job 'j' from 'x' :merge(from 'y') :to 'bills'"), "the topic \"y\"");
    expect_error(load_job("\njob 'j' { errors = { dead = 'dead' } }\nfrom 'x' :to 'bills'"),
                 "j.lua:2: job j may not write dead letters to \"dead\"");
    failpoint_arm("jobs_may_do_anything");
    allowed("job 'j' from 'shop' :to 'bills'");
    failpoint_arm(NULL);
    assert_int_equal(load_rights("j = { read = 'x', write = { 'shop.eu*', 'shop.us' } }"), 0);
    allowed("job 'j' from 'x' :to('shop.eu.*.v1', { route = 'k' })");
    expect_error(load_job("job 'j' from 'x' :to('shop.*', { route = 'k' })"), "may not write");
    expect_error(load_job("job 'j' from 'x' :to('shop.us*', { route = 'k' })"), "may not write");
}

static void a_missing_list_allows_nothing_and_the_default_entry_covers_new_names(void **state)
{
    (void)state;
    assert_int_equal(load_rights("j = { read = '*', write = '*' }, ['*'] = { read = 'a' }"), 0);
    allowed("job 'j' from 'b' :to 'c'");
    expect_error(load_job("job 'renamed' from 'a' :to 'c'"), "may not write");
    expect_error(
        load_job("job 'j' from.outbox { name = 'o', sqlite = 'a.db', table = 't' } :to 'c'"),
        "may not open the outbox file \"a.db\"");
    expect_error(load_job("job 'j' from.table { postgres = 'env:A', table = 't' } :to 'c'"),
                 "may not connect to \"env:A\"");
}

static int load_outbox(const char *setting, const char *value)
{
    return load_job(
        arena_printf(&arena, "job 'j' from.outbox { name = 'o', %s = '%s', table = 't' } :to 'c'",
                     setting, value));
}

static void no_path_leads_out_of_a_directory(void **state)
{
    static const char *const outside[] = {"shop/../a.db", "shop/missing/../../a.db", "shop2/a.db",
                                          "shop/up/a.db", "shop/missing/../up/a.db", "b.db2"};

    (void)state;
    assert_int_equal(mkdir("shop", 0700), 0);
    assert_int_equal(symlink("..", "shop/up"), 0);
    assert_int_equal(load_rights("j = { outbox = { 'shop/*', './b.db' }, write = 'c' }"), 0);
    assert_int_equal(load_outbox("sqlite", "shop/a.db"), 0);
    assert_int_equal(load_outbox("sqlite", "shop/up/b.db"), 0);
    assert_int_equal(load_outbox("sqlite", arena_printf(&arena, "%s//shop/x/a.db", directory)), 0);
    for (size_t i = 0; i < ARRAY_LEN(outside); i++)
        expect_error(load_outbox("sqlite", outside[i]), "may not open the outbox file");
}

static void no_address_leads_to_another_server(void **state)
{
    (void)state;
    assert_int_equal(
        load_rights("j = { postgres = { 'env:SHOP_*', 'postgres://db/*' }, write = 'c' }"), 0);
    assert_int_equal(load_outbox("postgres", "env:SHOP_EU"), 0);
    assert_int_equal(load_outbox("postgres", "postgres://db/shop"), 0);
    expect_error(load_outbox("postgres", "postgres://db/shop?host=other"), "may not connect");
    expect_error(load_outbox("postgres", "env:BANK"), "may not connect");
}

static void subjects_that_a_job_registers(void **state)
{
    static const char schema[] =
        "{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"n\",\"type\":\"long\"}]}";
    static const char own[] = "job 'j' from 'a' :to('c', { schema = 'c-value' })";
    static const char other[] = "job 'j' from 'a' :to('c', { schema = 'd-value' })";

    (void)state;
    assert_int_equal(mkdir("schemas", 0700), 0);
    write_file("schemas/c-value.avsc", schema);
    write_file("schemas/d-value.avsc", schema);
    assert_int_equal(load_rights("j = { read = 'a', write = 'c' }"), 0);
    allowed(own);
    allowed("job 'j' from 'a' { schema = 'd-value' } :to 'c'");
    expect_error(load_job(other), "may not register the subject \"d-value\"");
    expect_error(load_job("job 'j' from 'a' :to('c', { key = 'n', key_schema = 'd-value' })"),
                 "may not register");
    assert_int_equal(load_rights("j = { read = 'a', write = 'c', schemas = 'd-*' }"), 0);
    allowed(other);
    expect_error(load_job(own), "may not register the subject \"c-value\"");
    expect_error(load_job("job 'j' local s = schema 's' { n = 'integer' }\n"
                          "from 'a' :to('c', { schema = s, format = 'avro' })"),
                 "may not register the subject \"c-value\"");
}

static void mistakes_in_the_setting(void **state)
{
    static const char *const jobs[] = {"orders", "bills"};

    (void)state;
    expect_error(load_rights("j = { reed = { 'a' } }"),
                 "rights: j: unknown setting 'reed' (did you mean 'read'?)");
    expect_error(load_rights("j = { read = { '*.a' } }"), "may have * only at its end");
    expect_error(load_rights("j = { read = { 1 } }"), "must be a list of strings");
    expect_error(load_rights("j = true"), "must be a table");
    assert_int_equal(load_rights("ordres = {}"), 0);
    expect_error(job_permissions_check_name(&settings.job_permissions, 0, jobs, 2, &error),
                 "leat.lua:3: rights: there is no job 'ordres' (did you mean 'orders'?)");
    assert_int_equal(load_rights("later = {}"), 0);
    assert_int_equal(job_permissions_check_name(&settings.job_permissions, 0, jobs, 2, NULL),
                     LEAT_ENOTFOUND);
    assert_int_equal(load_rights("orders = {}, orders2 = {}"), 0);
    for (size_t i = 0; i < 2; i++)
        assert_int_not_equal(
            job_permissions_check_name(&settings.job_permissions, i, jobs, 2, NULL), LEAT_ELOAD);
}

static void the_line_of_an_entry(void **state)
{
    static const char text[] = "-- rights = { a = {} }\n"
                               "return { topics = { a = {} }, s = 'rights = \\' {', --[=[ ]]\n"
                               "rights = { ]=] rights = {\n"
                               "  b = { read = { 'a' }, a = {} },\n"
                               "  a = {}, ['c.d'] =\n"
                               "  {}, read = {} },\n"
                               "  e = {} }";

    (void)state;
    assert_int_equal(settings_line_of(text, "rights", "b"), 4);
    assert_int_equal(settings_line_of(text, "rights", "a"), 5);
    assert_int_equal(settings_line_of(text, "rights", "c.d"), 5);
    assert_int_equal(settings_line_of(text, "rights", "read"), 6);
    assert_int_equal(settings_line_of(text, "rights", "e"), 3);
    assert_int_equal(settings_line_of(text, "other", "a"), 0);
    for (size_t n = 0; n < sizeof text; n++) // the file may be replaced while it is read again
        assert_in_range(settings_line_of(arena_printf(&arena, "%.*s", (int)n, text), "rights", "a"),
                        0, 5);
}

int suite_scripts_job_permissions(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topics_and_dead_letters),
        cmocka_unit_test(a_missing_list_allows_nothing_and_the_default_entry_covers_new_names),
        cmocka_unit_test(no_path_leads_out_of_a_directory),
        cmocka_unit_test(no_address_leads_to_another_server),
        cmocka_unit_test(subjects_that_a_job_registers),
        cmocka_unit_test(mistakes_in_the_setting),
        cmocka_unit_test(the_line_of_an_entry),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}

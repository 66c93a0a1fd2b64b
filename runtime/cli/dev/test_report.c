// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dev/test_report.h"

#include <stdio.h>

#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"
#include "runtime/base/plural.h"

// --- text ---

static int64_t variations(const struct script_test_results *r, int kind, bool left_out)
{
    int64_t n = 0;

    for (size_t i = 0; i < r->n; i++) {
        const struct chaos_result *c = &r->items[i].chaos;
        if (__builtin_add_overflow(n, left_out ? c->skipped[kind] : c->n[kind], &n))
            return INT64_MAX;
    }
    return n;
}

static void print_variations(const struct script_test_results *r)
{
    static const char *const names[] = {"batch splits", "crashes", "partition orders", "paces",
                                        "retries", "responses"};
    const char *between = "";
    int64_t all = 0;

    for (int k = 0; k < CHAOS_KINDS; k++)
        all += variations(r, k, false);
    if (all == 0)
        return;
    printf("   + %lld variation%s (", COUNTED(all));
    for (int k = 0; k < CHAOS_KINDS; k++) {
        int64_t left_out = variations(r, k, true);
        if (k == CHAOS_RESPONSE && variations(r, k, false) == 0) // the job has no HTTP sink
            continue;
        printf("%s%s %lld", between, names[k], (long long)variations(r, k, false));
        if (left_out > 0)
            printf(k < CHAOS_PACE ? ", a sample" : ", some left out");
        between = ", ";
    }
    printf(")");
}

static bool failed_in_a_variation(const struct script_test_results *r)
{
    for (size_t i = 0; i < r->n; i++)
        if (!r->items[i].passed && r->items[i].chaos.n_failures == 0)
            return false;
    return r->n_failed > 0;
}

static void add_difference(struct buf *out, const struct test_file *f, const char *test,
                           const struct chaos_failure *x, bool is_warning)
{
    buf_append_str(out, "  ");
    if (is_warning)
        warning_append(out, CODE("test-variation-differs"), "%s", x->what);
    else
        buf_printf(out, "%s\n", x->what);
    buf_printf(out, "%s\n    rerun with  leat test %s -k \"%s\" --variation %s:%lld\n", x->detail,
               test_file_shown(f), test, chaos_kind_name(x->kind), (long long)x->number);
}

static void add_warning(struct buf *out, const struct diagnostic_kind *kind, const char *text)
{
    if (text == NULL)
        return;
    buf_append_str(out, "  ");
    warning_append(out, kind, "%s", text);
}

// Names and messages quote what a test or a record holds.
static void print_failure(const struct test_file *f, const struct script_test_result *t)
{
    const struct chaos_result *c = &t->chaos;
    struct buf out = BUF_EMPTY;

    buf_printf(&out, "\n  %s\n", t->name);
    if (!t->passed && c->n_failures == 0)
        buf_printf(&out, "  %s\n", t->message);
    for (int i = 0; i < c->n_failures; i++)
        add_difference(&out, f, t->name, &c->failures[i], false);
    add_warning(&out, CODE("test-parked-unchecked"), t->unchecked);
    add_warning(&out, CODE("test-query-differs"), t->warning);
    for (int i = 0; i < t->n_warnings; i++)
        add_difference(&out, f, t->name, &t->warnings[i], true);
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

void test_print_text(const struct test_file *f, const struct script_test_results *r, bool color)
{
    printf("%s   %zu test%s   %zu passed", test_file_shown(f), r->n, r->n == 1 ? "" : "s",
           r->n - r->n_failed);
    if (r->n_failed > 0)
        printf("   %s%zu FAILED%s%s", color ? "\x1b[31m" : "", r->n_failed,
               failed_in_a_variation(r) ? " in a variation" : "", color ? "\x1b[0m" : "");
    print_variations(r);
    printf("\n");
    for (size_t i = 0; i < r->n; i++)
        if (!r->items[i].passed || r->items[i].unchecked != NULL || r->items[i].n_warnings > 0 ||
            r->items[i].warning != NULL)
            print_failure(f, &r->items[i]);
}

// --- JSON ---

static void add_text(struct buf *out, const char *name, const char *text)
{
    json_put_string(out, name, bytes_str(text));
}

static void add_differences(struct buf *out, const char *name, const struct chaos_failure *x, int n)
{
    json_put_open(out, name, '[');
    for (int i = 0; i < n; i++) {
        json_put_open(out, NULL, '{');
        json_put_textf(out, "variation", "%s:%lld", chaos_kind_name(x[i].kind),
                       (long long)x[i].number);
        add_text(out, "what", x[i].what);
        add_text(out, "detail", x[i].detail);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void add_variations(struct buf *out, const struct chaos_result *c)
{
    json_put_open(out, "variations", '{');
    for (int k = 0; k < CHAOS_KINDS; k++) {
        if (k == CHAOS_RESPONSE && c->n[k] == 0)
            continue;
        json_put_open(out, chaos_kind_name((enum chaos_kind)k), '{');
        json_put_int(out, "run", c->n[k]);
        json_put_int(out, "left_out", c->skipped[k]);
        json_put_close(out, '}');
    }
    json_put_close(out, '}');
    add_differences(out, "failures", c->failures, c->n_failures);
}

void test_print_json(const struct test_file *f, const struct script_test_results *r)
{
    struct buf out = BUF_EMPTY;

    for (size_t i = 0; i < r->n; i++) {
        const struct script_test_result *t = &r->items[i];
        json_put_open(&out, NULL, '{');
        json_put_text(&out, "file", test_file_shown(f));
        add_text(&out, "job", f->job);
        json_put_int(&out, "line", t->line);
        add_text(&out, "test", t->name);
        json_put_bool(&out, "passed", t->passed);
        json_put_int(&out, "ms", t->ns / 1000000);
        if (!t->passed)
            add_text(&out, "message", t->message);
        if (t->varied)
            add_variations(&out, &t->chaos);
        if (t->n_warnings > 0)
            add_differences(&out, "warnings", t->warnings, t->n_warnings);
        if (t->unchecked != NULL)
            add_text(&out, "unchecked_parked", t->unchecked);
        if (t->warning != NULL)
            add_text(&out, "warning", t->warning);
        json_put_close(&out, '}');
        puts(buf_cstr(&out));
        buf_clear(&out);
    }
    buf_deinit(&out);
}

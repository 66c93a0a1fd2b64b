// SPDX-License-Identifier: Apache-2.0
//
// Tests the semantic rules of schema evolution, and the schema diff that is shown to users.
#include "runtime/schema/schema_diff.h"
#include "runtime/schema/evolution_semantic_rules.h"
#include "tests/unit/schema/avro_fixture.h"

enum { VERSIONS_MAX = 4 };

struct history {
    const char *broken;                 // each violated rule and its field, as in "symbol a"
    const char *versions[VERSIONS_MAX]; // oldest first; the last is the new one
};

static struct findings checked(struct rig *r, const struct history *h, enum meaning_mode mode)
{
    const struct schema *newest_first[VERSIONS_MAX];
    struct findings f = {.arena = &r->arena};
    size_t n = 0;

    for (size_t i = VERSIONS_MAX; i-- > 0;)
        if (h->versions[i] != NULL)
            newest_first[n++] = rig_schema(r, h->versions[i]);
    meaning_check(newest_first + 1, n - 1, newest_first[0], mode, &f);
    return f;
}

static void expect_histories(struct rig *r, const struct history *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct findings f = checked(r, &rows[i], MEANING_REFUSE);
        const char *broken = "";

        for (const struct finding *x = f.first; x != NULL; x = x->next)
            broken = arena_printf(&r->arena, "%s%s%s %s", broken, x != f.first ? ", " : "", x->rule,
                                  x->place);
        if (strcmp(broken, rows[i].broken) != 0)
            fail_msg("row %zu, from %s: \"%s\"", i + 1, rows[i].versions[0], rig_findings(r, &f));
    }
}

static void a_logical_type_may_be_declared_but_not_changed(void **state)
{
    static const struct history rows[] = {
        {"logical a", {"R{a:long/timestamp-millis}", "R{a:long/timestamp-micros}"}},
        {"logical a", {"R{a:long/timestamp-millis}", "R{a:long}"}},
        {"logical a", {"R{a:bytes/10.2}", "R{a:bytes/12.4}"}},
        {"logical a", {"R{a:bytes/10.2}", "R{a:bytes/8.2}"}},
        {"logical a.b", {"R{a:array<S{b:int/date}>}", "R{a:[null,array<S{b:int/time-millis}>]}"}},
        {"logical ", {"long/timestamp-millis", "long/timestamp-nanos"}},
        {"logical a",
         {"R{a:[int/date,long/timestamp-millis]}", "R{a:[int/date,long/timestamp-micros]}"}},
        {"logical a", {"R{a:F#16/uuid}", "R{a:F#16}"}},
        {"logical a", {"R{a:string}", "R{a:bytes/9.2}"}},
        {"logical a", {"R{a:array<[null,string]>}", "R{a:array<[null,bytes/9.2]>}"}},
        {"logical a", {"R{a:string}", "R{a:bytes}", "R{a:bytes/9.2}"}},
        {"", {"R{a:bytes}", "R{a:bytes/9.2}"}},
        {"", {"R{a:string}", "R{a:[string,bytes/9.2]}"}},
        {"", {"R{a:string/uuid}", "R{a:string}"}},
        {"", {"R{a:bytes/10.2}", "R{a:[null,bytes/12.2]}"}},
        {"", {"R{a:long}", "R{a:long/timestamp-millis}"}},
        {"", {"R{a:int/date}", "R{a:[long/timestamp-millis,int/date]}"}},
        {"", {"R{a:long/timestamp-millis}"}},
    };

    expect_histories(*state, rows, ARRAY_LEN(rows));
}

static void a_unit_is_compared_with_the_newest_version_that_has_the_field(void **state)
{
    static const struct history rows[] = {
        {"unit a", {"R{a:int@'unit':'°C'}", "R{a:int@'unit':'°F'}"}},
        {"unit a", {"R{a:int@'currency':'EUR'}", "R{a:int}"}},
        {"unit a, unit a", {"R{a:int@'timezone':'UTC'@'scale':2}", "R{a:int@'scale':3}"}},
        {"unit b", {"R{a:int@'unit':'m'}", "R{b~a:int@'unit':'ft'}"}},
        {"unit a", {"R{a:int=0@'unit':'m'}", "R{}", "R{a:int=0@'unit':'ft'}"}},
        {"", {"R{a:int@'unit':'m'}", "R{a:int@'unit':'ft'}", "R{a:long@'unit':'ft'}"}},
        {"", {"R{a:int}", "R{a:int@'unit':'m'@'doc':'new'}"}},
        {"", {"R{a:int@'unit':'m'@'scale':2}", "R{a:{'type':'int','x-unit':'m'}@'scale':2.0}"}},
        {"", {"R{a:int@'unit':'m'}", "R{a:int@'unit':'m',b~a:int=0@'unit':'ft'}"}},
        {"", {"R{u:[A{v:int@'unit':'m'}]}", "R{u:[B{v:int@'unit':'s'},A{v:int@'unit':'m'}]}"}},
        {"unit u.v",
         {"R{u:[A{v:int},B{v:int@'unit':'s'}]}", "R{u:[A{v:int},B{v:int@'unit':'h'}]}"}},
    };

    expect_histories(*state, rows, ARRAY_LEN(rows));
}

static void a_default_may_change_only_if_no_record_depends_on_it(void **state)
{
    static const struct history rows[] = {
        {"default a", {"R{}", "R{a:int=0}", "R{a:int=1}"}},
        {"default a", {"R{}", "R{a:int=0}", "R{a:int}", "R{a:int=1}"}},
        {"default a", {"R{a:int=0}", "R{}", "R{a:int=1}"}},
        {"default a", {"R{}", "R{a:[null,int]=null}", "R{a:[int,null]=0}"}},
        {"default s.a", {"R{}", "R{s:S{a:int=0}={}}", "R{s:S{a:int=1}={}}"}},
        {"", {"R{}", "R{s:[null,S{a:int=0}]=null}", "R{s:[null,S{a:int=1}]=null}"}},
        {"", {"R{a:int=0}", "R{a:int=1}"}},
        {"", {"R{a:int=0}", "R{b~a:int=1}"}},
        {"", {"R{}", "R{a:int=0}", "R{a:double=0.0}"}},
        {"", {"R{}", "R{a:map<int>={'x':1,'y':2}}", "R{a:map<double>={'y':2.0,'x':1}}"}},
        {"", {"R{}", "R{a:int=0}", "R{a:int=1}", "R{a:long=1}"}},
    };

    expect_histories(*state, rows, ARRAY_LEN(rows));
}

static void symbols_and_required_fields_do_not_vanish(void **state)
{
    static const struct history rows[] = {
        {"symbol a", {"R{a:E(A,B)}", "R{a:E(*A)}"}},
        {"", {"R{a:E(A,B)}", "R{a:E(A)}"}}, // no finding: the compatibility check rejects this
        {"symbol a, symbol b", {"R{a:E(A,B),b:E,c:F(A)}", "R{a:E(*A),b:E,c:F(*A)}"}},
        {"", {"R{a:E(A,B)}", "R{a:E(C,B,*A)}"}},
        {"symbol a", {"R{a:[E(A),F(B,C)]}", "R{a:[E(A),F(*B)]}"}},
        {"symbol a", {"R{a:F(B,C)}", "R{a:[E(A),array<G(A)>,F(*B)]}"}},
        {"", {"R{a:[E(*A),F(*B)]}", "R{a:[F(*B),E(*A)]}"}},
        {"required a", {"R{a:int,b:int=0}", "R{}"}},
        {"required s", {"R{s:S{a:int}}", "R{}"}},
        {"required s.a", {"R{s:map<S{a:int}>}", "R{s:map<S{}>}"}},
        {"required a", {"R{a:int}", "R{b:int=0}"}},
        {"", {"R{a:int}", "R{b~a:int}"}},
        {"", {"R{s:[null,S{a:int}]=null}", "R{}"}},
        {"", {"R{a:int}", "R{a:int=0}", "R{}"}},
        {"", {"R{a:int}", "R{}", "R{b:int=0}"}},
        {"", {"L{a:int,next:[null,L]}", "L{a:long,next:[null,L]}"}},
        {"", {"R{next:[null,S{a:int}]}", "S{a:int=0,next:[null,S]}"}},
    };

    expect_histories(*state, rows, ARRAY_LEN(rows));
}

static void the_mode_says_whether_a_finding_refuses(void **state)
{
    static const struct history h = {"", {"R{t:int@'unit':'°C'}", "R{t:int@'unit':'°F'}"}};
    struct findings f = checked(*state, &h, MEANING_REFUSE);

    expect_text(rig_findings(*state, &f), "unit t: unit '°C' → '°F': *");
    assert_true(findings_refuse(&f));
    f = checked(*state, &h, MEANING_REPORT);
    assert_true(!findings_refuse(&f) && f.n[FINDING_REPORTED] == 1);
    assert_null(checked(*state, &h, MEANING_OFF).first);
}

static void every_difference_is_listed_and_only_a_doc_is_reported(void **state)
{
    static const char *const rows[][3] = {
        {"R{a:int=0}", "R{a:int=0}", ""},
        {"R{}", "R{a:string='unknown',s:S{b:int}}",
         "new a: new, default 'unknown'; new s: new, required"},
        {"R{s:S{b:int,c:T{d:int}}}", "R{s:S{b:int}}", "removed s.c: removed"},
        {"R{a:int}", "R{b~a:[null,long]}",
         "renamed b: renamed from a; type b: type int → null|long"},
        {"R{a:int=0}", "R{a:double=0.0}", "type a: type int → double"},
        {"R{a:int}", "R{a:int=1}", "default a: default none → 1"},
        {"R{a:bytes/9.2}", "R{a:bytes/10.2@'currency':'EUR'}",
         "logical a: logical type decimal(9,2) → decimal(10,2); unit a: currency none → 'EUR'"},
        {"E(A,B)", "E(*A,C,D)",
         "symbol : gains C, D; symbol : loses B; symbol : default symbol none → A"},
        {"R{a:int@'doc':'net'}", "R{a:int@'doc':'gross'}", "doc a: doc net → gross"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct findings f = {.arena = &r->arena};

        schema_diff(rig_schema(r, rows[i][0]), rig_schema(r, rows[i][1]), &f);
        expect_text(rig_findings(r, &f), rows[i][2]);
        assert_false(findings_refuse(&f));
        assert_int_equal(f.n[FINDING_REPORTED], strncmp(rows[i][2], "doc", 3) == 0);
    }
}

int suite_schema_meaning(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_logical_type_may_be_declared_but_not_changed),
        RIG_TEST(a_unit_is_compared_with_the_newest_version_that_has_the_field),
        RIG_TEST(a_default_may_change_only_if_no_record_depends_on_it),
        RIG_TEST(symbols_and_required_fields_do_not_vanish),
        RIG_TEST(the_mode_says_whether_a_finding_refuses),
        RIG_TEST(every_difference_is_listed_and_only_a_doc_is_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

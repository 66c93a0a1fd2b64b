// SPDX-License-Identifier: Apache-2.0
//
// Models of the library's functions. Those that pass values on, or read fields, have a model of
// their own. Any other computes a result from all that it is given.
#include "scripts/host/facts/analysis.h"

static struct values argument(const struct call *c, int i)
{
    return list_at(&c->arguments, i);
}

static struct values all_arguments(struct analysis *x, const struct call *c)
{
    struct values v = {0};

    for (int i = 0; i <= c->arguments.n; i++)
        v = values_join(x, v, argument(c, i));
    return v;
}

static struct results one(struct analysis *x, struct values v)
{
    return (struct results){v, values_of_kinds(x, ATOM_NIL)};
}

static struct values elements_of(struct analysis *x, struct values list)
{
    return index_get(x, list, values_of_kinds(x, ATOM_NUMBER));
}

// --- records and tables ---

static struct results model_copy(struct analysis *x, const struct call *c)
{
    unsigned tables = ATOM_RECORD | ATOMS_TABLE;
    struct values v = argument(c, 0), copy = index_new_table(x, c->site);

    values_add(x, &copy.atoms[0]->built->originals, values_only(x, v, tables));
    v = values_without(x, v, tables);
    return one(x, argument(c, 0).kinds & tables ? values_join(x, v, copy) : v);
}

static struct results model_with(struct analysis *x, const struct call *c)
{
    struct values copy = index_new_table(x, c->site);

    x->indexes_nil = x->indexes_nil || argument(c, 0).kinds == ATOM_NIL;
    if (argument(c, 0).kinds == ATOM_NIL)
        return (struct results){0};
    values_add(x, &copy.atoms[0]->built->originals,
               values_without(x, all_arguments(x, c), ATOMS_FALSY));
    values_add(x, &copy.atoms[0]->built->changes, values_without(x, argument(c, 1), ATOMS_FALSY));
    return one(x, copy);
}

static struct results model_has(struct analysis *x, const struct call *c)
{
    if (argument(c, 0).kinds == ATOM_NIL)
        return one(x, values_of_kinds(x, ATOM_FALSE));
    values_note_optional(x, index_get(x, argument(c, 0), argument(c, 1)));
    return one(x, values_of_kinds(x, ATOM_TRUE | ATOM_FALSE));
}

static struct results model_rawget(struct analysis *x, const struct call *c)
{
    return one(x, values_with(x, index_get(x, argument(c, 0), argument(c, 1)), ATOM_NIL));
}

static struct results model_rawset(struct analysis *x, const struct call *c)
{
    index_set(x, argument(c, 0), argument(c, 1), argument(c, 2));
    return one(x, argument(c, 0));
}

// For the functions that are not followed, such as table.move.
static struct results model_escape(struct analysis *x, const struct call *c)
{
    call_escape(x, all_arguments(x, c));
    if (x->follows_flows)
        flows_hide(x, all_arguments(x, c));
    return one(x, values_with(x, argument(c, 0), ATOM_OTHER));
}

static struct results model_setmetatable(struct analysis *x, const struct call *c)
{
    struct results r = model_escape(x, c);

    x->uses_metatable = true;
    return x->follows_nulls ? one(x, argument(c, 0)) : r;
}

static struct results model_getmetatable(struct analysis *x, const struct call *c)
{
    call_escape(x, values_only(x, argument(c, 0), ATOMS_TABLE));
    return one(x, values_of_kinds(x, ATOMS_UNKNOWN));
}

// --- lists and loops ---

static struct results model_pairs(struct analysis *x, const struct call *c)
{
    return (struct results){values_named(x, ATOM_LIBRARY, BYTES_LIT("next")), argument(c, 0)};
}

static struct results model_next(struct analysis *x, const struct call *c)
{
    struct values v = index_get(x, argument(c, 0), values_of_kinds(x, ATOM_SCALAR));
    unsigned keys = ATOM_SCALAR | ATOM_NIL | (call_may_be_hidden(x) ? ATOM_OTHER : 0U);

    return (struct results){values_of_kinds(x, v.n > 0 ? keys : 0), nulls_skipped(x, v)};
}

static struct results model_ipairs(struct analysis *x, const struct call *c)
{
    return (struct results){values_named(x, ATOM_LIBRARY, BYTES_LIT("ipairs step")),
                            argument(c, 0)};
}

static struct results model_ipairs_step(struct analysis *x, const struct call *c)
{
    struct values v = elements_of(x, argument(c, 0));

    return (struct results){values_of_kinds(x, v.n > 0 ? ATOM_NUMBER | ATOM_NIL : 0), v};
}

static struct results model_insert(struct analysis *x, const struct call *c)
{
    index_set(x, argument(c, 0), values_of_kinds(x, ATOM_NUMBER),
              values_join(x, argument(c, 1), argument(c, 2)));
    return one(x, values_of_kinds(x, ATOM_NIL));
}

static struct results model_remove(struct analysis *x, const struct call *c)
{
    return one(x, elements_of(x, argument(c, 0)));
}

static struct results model_unpack(struct analysis *x, const struct call *c)
{
    struct values v = elements_of(x, argument(c, 0));

    return (struct results){v, v};
}

static struct results model_pack(struct analysis *x, const struct call *c)
{
    struct values list = index_new_table(x, c->site);

    index_set(x, list, values_of_kinds(x, ATOM_SCALAR),
              values_with(x, all_arguments(x, c), ATOM_NUMBER));
    return one(x, list);
}

static struct results model_sort(struct analysis *x, const struct call *c)
{
    struct call compare = {c->frame, c->site, {.rest = elements_of(x, argument(c, 0))}};

    if (argument(c, 1).kinds == ATOM_NIL)
        values_note_order(x, compare.arguments.rest, compare.arguments.rest, false);
    (void)call_value(x, &compare, argument(c, 1));
    return one(x, values_of_kinds(x, ATOM_NIL));
}

static struct results model_array(struct analysis *x, const struct call *c)
{
    return one(x, values_with(x, values_without(x, argument(c, 0), ATOM_NIL), ATOM_SCALAR));
}

// --- control ---

static struct results model_error(struct analysis *x, const struct call *c)
{
    call_escape(x, argument(c, 0)); // pcall may return it
    return (struct results){0};
}

static struct results model_assert(struct analysis *x, const struct call *c)
{
    struct values rest = c->arguments.rest;

    for (int i = 1; i < c->arguments.n; i++)
        rest = values_join(x, rest, argument(c, i));
    return (struct results){values_without(x, argument(c, 0), ATOMS_FALSY), rest};
}

static struct results model_select(struct analysis *x, const struct call *c)
{
    struct values v = values_with(x, all_arguments(x, c), ATOM_NUMBER);

    return (struct results){v, v};
}

static struct results call_protected(struct analysis *x, const struct call *c, int n_skipped)
{
    struct call inner = *c;

    n_skipped = n_skipped < c->arguments.n ? n_skipped : c->arguments.n;
    inner.arguments.items += n_skipped;
    inner.arguments.n -= n_skipped;

    struct results r = call_value(x, &inner, argument(c, 0));
    return (struct results){values_of_kinds(x, ATOM_TRUE | ATOM_FALSE),
                            values_with(x, values_join(x, r.first, r.rest), ATOMS_UNKNOWN)};
}

static struct results model_pcall(struct analysis *x, const struct call *c)
{
    return call_protected(x, c, 1);
}

static struct results model_xpcall(struct analysis *x, const struct call *c)
{
    call_escape(x, argument(c, 1));
    return call_protected(x, c, 2);
}

static struct results model_type(struct analysis *x, const struct call *c)
{
    values_note_optional(x, argument(c, 0));
    return one(x, argument(c, 0).kinds == ATOM_NIL ? values_named(x, ATOM_TEXT, BYTES_LIT("nil"))
                                                   : values_of_kinds(x, ATOM_SCALAR));
}

// --- all others ---

// A function among the arguments is called, as by string.gsub. A table may have metamethods.
static struct results compute(struct analysis *x, const struct call *c, unsigned kinds)
{
    struct values given = values_deep(x, all_arguments(x, c));
    struct values v = values_with(x, values_sources(x, given, false), kinds);
    struct call callback = {c->frame, c->site, {.rest = v}};
    struct results r = call_value(x, &callback, values_only(x, given, ATOMS_FUNCTION));

    call_escape(x, values_without(x, given, ATOMS_FUNCTION | ATOM_BUILT));
    v = values_join(x, v, values_sources(x, r.first, false));
    return (struct results){v, values_with(x, v, ATOM_NIL)};
}

static struct results model_text(struct analysis *x, const struct call *c)
{
    return one(x, compute(x, c, ATOM_SCALAR).first);
}

static struct results model_number(struct analysis *x, const struct call *c)
{
    return one(x, compute(x, c, ATOM_NUMBER).first);
}

// The result is one of the arguments, which only flows.c needs to know.
static struct results model_either(struct analysis *x, const struct call *c)
{
    return x->follows_flows ? one(x, all_arguments(x, c))
                            : compute(x, c, ATOM_SCALAR | ATOMS_FALSY);
}

static struct results model_coalesce(struct analysis *x, const struct call *c)
{
    values_note_optional(x, all_arguments(x, c));
    return model_either(x, c);
}

static struct results model_extreme(struct analysis *x, const struct call *c)
{
    struct values all = all_arguments(x, c);

    values_note_order(x, all, all, false);
    return model_either(x, c);
}

// math.min and math.max order strings too.
static struct results model_math_extreme(struct analysis *x, const struct call *c)
{
    return x->follows_flows ? model_extreme(x, c) : model_number(x, c);
}

static struct results model_decode(struct analysis *x, const struct call *c)
{
    x->decodes_bytes = true;
    return compute(x, c, ATOM_SCALAR | ATOMS_FALSY);
}

static struct results model_substring(struct analysis *x, const struct call *c)
{
    x->string_operands |= argument(c, 0).kinds;
    return compute(x, c, ATOM_SCALAR | ATOMS_FALSY);
}

struct results library_call(struct analysis *x, const struct call *c, struct bytes name)
{
    static const struct {
        const char *name;
        struct results (*call)(struct analysis *x, const struct call *c);
    } models[] = {
        {"copy", model_copy},
        {"with", model_with},
        {"has", model_has},
        {"rawget", model_rawget},
        {"rawset", model_rawset},
        {"setmetatable", model_setmetatable},
        {"getmetatable", model_getmetatable},
        {"pairs", model_pairs},
        {"next", model_next},
        {"ipairs", model_ipairs},
        {"ipairs step", model_ipairs_step},
        {"tableinsert", model_insert},
        {"tableremove", model_remove},
        {"tableunpack", model_unpack},
        {"tablepack", model_pack},
        {"tablemove", model_escape},
        {"tablesort", model_sort},
        {"array", model_array},
        {"error", model_error},
        {"assert", model_assert},
        {"select", model_select},
        {"pcall", model_pcall},
        {"xpcall", model_xpcall},
        {"type", model_type},
        {"tostring", model_text},
        {"stringformat", model_text},
        {"tableconcat", model_text},
        {"coalesce", model_coalesce},
        {"least", model_extreme},
        {"greatest", model_extreme},
        {"unbase64", model_decode},
        {"unhex", model_decode},
        {"stringsub", model_substring},
        {"stringgsub", model_substring},
        {"stringmatch", model_substring},
        {"stringgmatch", model_substring},
        {"mathfloor", model_number},
        {"mathceil", model_number},
        {"mathabs", model_number},
        {"mathmin", model_math_extreme},
        {"mathmax", model_math_extreme},
    };

    for (size_t i = 0; i < ARRAY_LEN(models); i++)
        if (bytes_eq_str(name, models[i].name))
            return models[i].call(x, c);
    return compute(x, c, ATOM_SCALAR | ATOMS_FALSY);
}

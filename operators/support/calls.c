// SPDX-License-Identifier: Apache-2.0
#include "operators/support/calls.h"
#include "runtime/plan/fn_facts.h"

static bool value_is_same(const struct value *a, const struct value *b)
{
    if (a->type != b->type)
        return false;
    switch (a->type) {
    case VALUE_DOC_OBJECT:
    case VALUE_DOC_ARRAY:
        return a->s.p == b->s.p && a->s.n == b->s.n;
    case VALUE_OBJECT:
        return a->object == b->object;
    case VALUE_ARRAY:
        return a->array == b->array;
    default:
        return false;
    }
}

static int emit_value(struct operator *o, struct event *ev, const struct value *v,
                      const struct value *key, struct err *e)
{
    struct event out;

    if (value_is_same(v, &ev->view.root))
        out = *ev;
    else
        out = event_with_value(ev, *v, run_arena(o->run));
    if (key != NULL && key->type != VALUE_MISSING) {
        out.key = *key;
        out.key_raw = BYTES_NULL;
    }
    return operator_emit(o, OUT_MAIN, &out, e);
}

int operator_emit_emitted(struct operator *o, struct event *ev, const struct fn_call *call,
                          struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < call->n_emits && rc == 0; i++)
        rc = emit_value(o, ev, &call->emits[i].value, &call->emits[i].key, e);
    return rc;
}

int operator_emit_call(struct operator *o, struct event *ev, const struct fn_call *call,
                       struct err *e)
{
    int rc = operator_emit_emitted(o, ev, call, e);

    if (rc < 0 || call->result.type == VALUE_MISSING)
        return rc;
    return emit_value(o, ev, &call->result, NULL, e);
}

int operator_call_row(struct operator *o, struct fn *f, struct event *ev, struct fn_call *call,
                      struct err *e)
{
    int rc = operator_call(o, f, ev, call, e);

    if (rc != LEAT_ELUA || !o->node->on_changelog || !value_is_nil(&ev->view.root))
        return rc;
    if (fn_may_write(fn_facts(f))) // only failing the record undoes its writes
        return rc;
    // A Lua error caused by a tombstone's nil value is ignored; a deliberate error() is not.
    if (e != NULL && strstr(e->text, "nil value") == NULL)
        return rc;
    err_clear(e);
    *call = (struct fn_call){.result = VALUE_OF_MISSING};
    return 0;
}

int operator_call_and_emit(struct operator *o, struct fn *f, struct event *ev, struct err *e)
{
    struct fn_call call = {0};
    int rc = operator_call(o, f, ev, &call, e);

    return rc < 0 ? rc : operator_emit_call(o, ev, &call, e);
}

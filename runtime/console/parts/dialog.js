// SPDX-License-Identifier: Apache-2.0
//
// A question in front of the page. It resolves to what `run` makes of the values of its fields, or
// to null when it is closed. With `name`, that has to be typed first; without `verb` it only tells.
// It closes by itself when `until` returns true.
import { h, patch, views } from "./html.js";
import { button, closer, field, problem, valuesOf } from "./ui.js";

export function ask({ title, body, verb, danger, name, until, run = (values) => values }) {
    const dialog = document.body.appendChild(document.createElement("dialog"));
    const close = () => dialog.close();
    let values = {}, result = null, failure, work;
    async function onsubmit({ target }) {
        try {
            result = (await (work = run(valuesOf(target)))) ?? true;
            close();
        } catch (error) {
            failure = error;
        }
    }
    const oninput = (event) => (values = valuesOf(event.currentTarget));
    const view = () => h("form.stack", { onsubmit: (e) => verb && onsubmit(e), oninput },
        h("h2", title),
        body instanceof Function ? body(values) : body,
        name && field(`Type ${name} to go on`, "confirmed", { mono: true }),
        problem(failure),
        verb ? h("footer.row", button("Cancel", close), button(verb, null,
            { primary: true, danger, disabled: Boolean(name) && values.confirmed !== name }))
            : closer(close));
    views.set(dialog, () => (until?.() ? close() : view()));
    patch(dialog, [view()]);
    dialog.ariaLabel = title;
    dialog.showModal();
    dialog.querySelector("input, select, textarea, footer button")?.focus();
    return new Promise((resolve) => (dialog.onclose = async () => {
        views.delete(dialog);
        dialog.remove();
        await Promise.allSettled([work]);
        resolve(result);
    }));
}

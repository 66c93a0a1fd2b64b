// SPDX-License-Identifier: Apache-2.0
//
// Help, as a page and in front of other pages. embed.py makes its entries from the documentation.
import { ask } from "../parts/dialog.js";
import { h } from "../parts/html.js";
import { empty, field, head, loaded } from "../parts/ui.js";

function view(page, state) {
    let search = "";
    const jump = (id, text, current) => h("a", {
        href: "/console/help#" + id, "aria-current": current,
        onclick(event) {
            event.preventDefault();
            search = "";
            state.setHash(id);
        },
    }, text);
    const text = (node) => (!Array.isArray(node) ? node
        : node[0] === "a" ? jump(node[1], node.slice(2).map(text))
            : h(node[0], node.slice(1).map(text)));
    const setting = (label, name) => field(label, name, {
        type: "checkbox", checked: localStorage[name] !== "off",
        onchange: ({ target }) => (localStorage[name] = target.checked ? "on" : "off"),
    });
    return () => loaded(page.get("/console/help.json"), (entries) => {
        const asked = entries.find((entry) => entry.ids.includes(state.hash)) ?? entries[0];
        const has = (node) => String(node).toLowerCase().includes(search.toLowerCase());
        const shown = search
            ? entries.filter((e) => has(e.body)).sort((a, b) => has(b.ids) - has(a.ids))
            : entries.filter((e) => ("title" in asked ? e.page === asked.page : e === asked));
        return h("div.help.sidebar",
            h("div.stack",
                field("Search the help", "search", { value: search, search: true,
                    oninput: (event) => (search = event.target.value),
                    oncreate: (input) => state !== page && input.focus() }),
                h("nav.list", { "aria-label": "Help" }, entries.map((e) => e.title &&
                    jump(e.ids[0], e.title, !search && e.page === asked.page && "page"))),
                setting("Letters as keys", "letters"), setting("Editor with colours", "editor")),
            h("article.stack", { key: search + asked.ids, tabindex: 0 },
                shown.length ? shown.map((e) => (e.shown ??= e.body.map(text)))
                    : empty("The help does not have this word.")));
    });
}

export function openHelp(page) {
    return ask({ title: "Help", body: view(page, { setHash(id) { this.hash = id; } }) });
}

export default function (page) {
    const help = view(page, page);
    return () => [head("Help"), help()];
}

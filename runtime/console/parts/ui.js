// SPDX-License-Identifier: Apache-2.0
//
// UI components. A tone is "good", "warn", "bad" or unset.
import { at, loginWith, server } from "../api.js";
import { ago, visible } from "./format.js";
import { h, notice, patch, views } from "./html.js";

// Resolves `address` on this server.
export const href = (address) => (/^(\/\w|[?#])/.test(address) ? address : "/console/" + address);

export function link(address, ...children) {
    const a = h("a", ...children);
    a.attributes.href = href(address);
    return a;
}

export const badge = (word, tone) => h("span.badge", { class: tone }, word);
export const jobState = ({ state }) => badge(state, { running: "good", stopped: "bad" }[state]);
export const shardOf = (job) => job.shards && ` shard ${job.shard}`;
export const note = (tone, ...children) => h("div.note", { class: tone }, children);
export const empty = (sentence, ...more) => h("div.empty.stack", h("p", sentence), more);
export const announce = (text) => h("div", { role: "status", class: !text && "sr-only" }, text);
export const section = (title, ...children) => h("section.stack", h("h2", title), children);
export const closeButton = (onclick) =>
    h("button.close", { type: "button", "aria-label": "Close", onclick }, "×");

export const head = (title, { up, badge, about, actions } = {}) => h("div.head",
    h("div.row", up && [link(up[0], up[1]), h("span.dim", "/")], h("h1", title), badge,
        h("div.row.actions", actions)),
    about && h("p.dim", about));

export const tabs = (list) => h("nav.tabs", { "aria-label": "Tabs" }, list
    .map(([address, text, current]) => link(address, { "aria-current": current && "page" }, text)));

export function jobHead(page, { about } = {}) {
    const name = page.job, base = at`jobs/${name}`;
    const job = page.status.jobs.find((j) => j.job === name && j.shard == server.shard);
    return [head(name, { up: ["jobs", "Jobs"], badge: job && [shardOf(job), jobState(job)] }),
        tabs([["", "Job"], ["/data", "Data"], ["/changes", "Changes"],
            ...job?.entities ? [["/entities", "Entities"]] : []]
            .map(([end, text]) => [base + end, text, page.path === base + end])),
        about && h("p", about)];
}

// Renders a side panel, which takes the focus and returns it to its row or opener.
export function panel(title, page, ...children) {
    function oncreate(element) {
        element.opener = document.activeElement;
        element.focus();
    }
    function close({ target }) {
        const element = target.closest(".panel");
        (element.parentNode.querySelector("tr[aria-current=true]") ?? element.opener).focus();
        page.set({ open: null });
    }
    return h("aside.panel.card.pad.stack", { tabindex: -1, "aria-label": "Details", oncreate },
        h("h2", title), closeButton(close), children);
}

const terms = (selector) => (list) => h(selector, list.map((term) => term &&
    h("div", h("dt", term[0]), h("dd", term[1]), term[2] && h("dd.dim.small", term[2]))));

export const facts = terms("dl.facts");
export const stats = terms("dl.stats.card");

// Renders text, with `backticks` as code.
export const prose = (text) =>
    visible(text).split(/`(.+?)`/).map((part, i) => (i % 2 ? h("code", part) : part));

export const problem = (error) =>
    error && h("div.note.bad", { role: "alert" }, prose(error.detail ?? error.message ?? error));

export const problems = (list) => list[0] && h("ul.problems.card", list.map((p) => h("li",
    p.severity === "error" ? badge("urgent", "bad") : badge("warning", "warn"),
    h("div.stack", h("p", prose(p.sentence)),
        /^(\/|leat docs )/.test(p.next) ? link(p.next.replace("leat docs ", "help#"), "What to do")
            : p.next && copyable(p.next)),
    h("div.row", h("span.dim.small", ago(p.since), p.node && ` on node ${p.node}`),
        p.page && p.page !== location.pathname && link(p.page, { class: "button" }, "Open")))));

// Returns the status's problems, followed by its diagnostics in the same form.
export const findings = (status) => [...status.problems, ...status.diagnostics.map((d) => ({
    job: d.job, since: d.since, place: d.job && "jobs", next: `leat docs ${d.code}`,
    page: d.job && href(`jobs/${encodeURIComponent(d.job)}`),
    sentence: `${d.job ?? "server"}${d.line ? `, line ${d.line}` : ""}: ${d.message}` +
        `${d.count > 1 ? ` (${d.count} times)` : ""} [${d.code}]`,
}))];

export const loaded = ({ data, error }, view) => [
    (error?.status || data === undefined) && problem(error),
    data !== undefined ? view(data) : !error && h("p.loading.dim", "Loading…")];

const loginFields = () => [field("User", "user", { autocomplete: "username" }),
    field("Password or token", "secret", { type: "password", autocomplete: "current-password" })];

export const loginPage = () => [head("Log in"),
    h("p", "Enter your user name and password, or a token without a user name."),
    form(loginWith, loginFields(), button("Log in")),
    h("p", "The administrator can get a link in the server's directory:"), command("console")];

export const explainLogin = () => modal({
    title: "This page is read-only", until: () => server.canWrite,
    body: [h("p", prose("To make changes, run `leat console` in the server's directory, " +
        "then continue in this tab.")), command("console"),
    server.principal && [h("p", "Or log in as a user who may make them."), loginFields()]],
    verb: server.principal && "Log in", run: loginWith,
});

// Renders a button, which submits its form if it has no `onclick`. `changes` requires a session.
export function button(text, onclick,
    { primary = !onclick, danger, small, changes, ...more } = {}) {
    function refuse(event) {
        event.preventDefault();
        explainLogin();
    }
    return h("button", {
        type: onclick ? "button" : "submit",
        class: [primary && "primary", danger && "danger", small && "small"],
        onclick: changes && !server.canWrite ? refuse : onclick,
        ...more,
    }, text);
}

export const valuesOf = (element) => Object.fromEntries(new FormData(element));

export const form = (submit, ...children) => h("form.fields", {
    onsubmit: (event) => submit(valuesOf(event.target)),
    onkeydown(event) {
        if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && !event.defaultPrevented) {
            event.preventDefault();
            event.currentTarget.querySelector("[type=submit]")?.click();
        }
    },
}, children);

export function field(label, name, { options, hint, error, grow, mono, search, ...more } = {}) {
    const pairs = options?.map((option) => (Array.isArray(option) ? option : [option, option]));
    if (pairs) more.value ??= pairs[0]?.[0];
    return h("label.field", { key: name, class: grow && "grow" }, h("span", label),
        h(pairs ? "select" : more.rows ? "textarea" : "input", {
            name, class: mono && "mono", autocomplete: "off", spellcheck: "false",
            "data-search": search, "aria-invalid": !!error, ...more,
        }, pairs?.map(([value, text]) => h("option", { value, key: value }, text))),
        error ? h("small.bad", { role: "alert" }, error.detail ?? error)
            : hint && h("small.dim", hint));
}

export function copyable(text) {
    async function copy({ target }) {
        getSelection().selectAllChildren(target.previousSibling);
        notice(await navigator.clipboard?.writeText(text).then(() => "Copied.", () => null) ??
            "Press Ctrl+C to copy.");
    }
    return h("div.command", h("code", text), button("Copy", copy, { small: true }));
}

// Quotes a shell argument. Control characters are escaped, as a terminal would interpret them.
export function quote(word) {
    if (/^[\w@%+=:,./-]+$/.test(word)) return word;
    if (visible(word) !== word) return `$'${visible(word.replace(/['\\]/g, "\\$&"))}'`;
    if (word.includes("'") && !/["$`\\!]/.test(word)) return `"${word}"`;
    return `'${word.replaceAll("'", "'\\''")}'`;
}

export const command = (...words) => copyable(["leat", ...words.flat(9),
    server.shard && /job|try/.test(words[0]) && "--shard=" + server.shard]
    .filter((word) => word || word === 0).map(String).map(quote).join(" "));

export function download(name, content) {
    const address = URL.createObjectURL(new Blob([content]));
    Object.assign(document.createElement("a"), { href: address, download: name }).click();
    URL.revokeObjectURL(address);
}

// Opens a dialog. It resolves to the result of `run(values)`, or to null if dismissed. If `name` is
// set, the user must type it to confirm. Without `verb` there is no submit button. The dialog
// closes when `until` returns true.
export function modal({ title, body, verb, danger, name, until, run = (values) => values }) {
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
        name && field(`Type ${name} to confirm`, "confirmed", { mono: true }),
        problem(failure),
        verb ? h("footer.row", button("Cancel", close), button(verb, null,
            { danger, disabled: !!name && values.confirmed !== name }))
            : closeButton(close));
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

// SPDX-License-Identifier: Apache-2.0
//
// The schema registry pages: subjects, a version diff and a compatibility check.
import { at, badge, button, col, command, empty, facts, field, form, h, head, link, loaded, minor,
    note, numeric, paged, plural, problem, request, section, table, visible, wrap,
    wrapped } from "../parts/common.js";

const TYPES = { AVRO: "Avro", JSON: "JSON Schema", PROTOBUF: "Protobuf" };
const PAIRS_MAX = 4e6;

const to = (route) => (name) => link(at`${route}/${name}`, visible(name));
const all = (route, names) => names.map((name) => h("div", to(route)(name)));
const safe = (...words) => (words[0][0] === "-" ? ["--", words] : words);

const list = (page) => [head("Schemas"),
    paged(page, "Schemas", empty("No schema is registered.",
        command("schema", "register", "order.avsc", "--subject", "orders-value")), [
        { name: "Subject", wrap: true, sort: (s) => s.subject,
            cell: (s) => to("schemas")(s.subject) },
        minor("Type", (s) => TYPES[s.type]),
        numeric("Versions", (s) => s.versions.length),
        minor("Compatibility", (s) => s.level),
        wrap("Topics", (s) => all("topics", s.topics)),
        wrap("Jobs", (s) => all("jobs", s.jobs))]),
    command("schema", "list")];

const changes = (label, { changes: rows = [], incomplete }, ...more) => rows[0] && [
    table({ label, rows, columns: [
        wrap("Field", (c) => visible(c.field || "(the schema)")),
        wrapped("Change", "change"), ...more] }),
    incomplete && h("p.dim", "The list is truncated.")];

// Returns each text's line indexes that are not in the longest common subsequence.
function differing(...texts) {
    const [a, b] = texts.map((lines) => lines.map((line) => line.replace(/,$/, "")));
    const unique = [new Set(), new Set()];
    if (a.length * b.length > PAIRS_MAX) return unique;
    const rest = [...a, ""].map(() => new Uint16Array(b.length + 1));
    for (let i = a.length; i--;)
        for (let k = b.length; k--;) rest[i][k] = a[i] === b[k] ? rest[i + 1][k + 1] + 1
            : Math.max(rest[i + 1][k], rest[i][k + 1]);
    for (let i = 0, k = 0; i < a.length || k < b.length;) {
        if (a[i] === b[k]) i++, k++;
        else if (i < a.length && rest[i + 1][k] === rest[i][k]) unique[0].add(i++);
        else unique[1].add(k++);
    }
    return unique;
}

function texts(s) {
    const sides = s.against ? [s.against, s] : [s];
    const lines = sides.map((v) => visible(v.schema).trimEnd().split("\n"));
    const unique = s.against && differing(...lines);
    return h("div.grid", sides.map((v, side) => h("div.stack",
        h("h3", `Version ${v.version}, id ${v.id}`),
        h("pre.source.wrapped", { tabindex: 0 }, lines[side].map((line, i) => (unique?.[side].has(i)
            ? h(side ? "ins" : "del", { "data-line": side ? "+" : "−" }, line)
            : h("div", { "data-line": i + 1 }, line)))),
        v.references.map((r) => h("p", `${visible(r.name)} is version ${r.version} of `,
            to("schemas")(r.subject))))));
}

const review = (r) => h("div.stack", { role: "status" },
    note(r.refused ? "bad" : "good", r.summary[0].toUpperCase(), r.summary.slice(1), "."),
    changes("Verdicts", r, col("Verdict", (c) =>
        badge(c.verdict, { refused: "bad", reported: "warn" }[c.verdict])),
    wrapped("Reason", "why")),
    r.messages.map((text) => h("p", "The registry reports: ", visible(text))),
    facts([["Jobs", r.jobs.length ? r.jobs.map((j) =>
        h("div", to("jobs")(j.job), ": ", visible(j.outcome))) : "No job uses this subject."],
    r.groups?.[0] && ["Other consumers", r.groups.map((g) =>
        h("div", "group ", to("groups")(g.group), " of ", to("topics")(g.topic)))]]));

function checker() {
    let result, first;
    return (s) => {
        first ??= s; // keeps the typed text across versions
        const { subject, references } = first;
        async function submit({ schema, type }) {
            result = null;
            result = await request("POST", at`/v1/schemas/${subject}/check`,
                { schema, type, references }).catch((error) => ({ error }));
        }
        return section("Check compatibility", form(submit,
            field("Schema", "schema", { rows: 12, mono: true, required: true, value: first.schema,
                oninput: () => (result = null) }),
            field("Type", "type", { options: Object.entries(TYPES), value: first.type }),
            button("Check")),
        problem(result?.error), result?.data && review(result.data),
        command("schema", "check", `new.${{ AVRO: "avsc", JSON: "json" }[first.type] ?? "proto"}`,
            "--subject", subject,
            references.map((r) => ["--reference", `${r.name}=${r.subject}@${r.version}`])));
    };
}

function detail(page) {
    const check = checker(), drawn = new WeakMap();
    const choice = (label, name, value, options) => field(label, name, { options,
        value: String(value ?? ""), onchange: (e) => page.set({ [name]: e.target.value }) });
    return (s) => {
        const versions = s.versions.map(String).reverse();
        const name = (v) => `${s.subject}@${v.version}`;
        if (!drawn.has(s)) drawn.set(s, texts(s));
        return [facts([["Topics", s.topics.length ? all("topics", s.topics) : "none"],
            ["Jobs", s.jobs.length ? all("jobs", s.jobs) : "none"]]),
        h("div.fields", versions.length > 1 &&
            choice("Compare with", "against", s.against?.version, [["", "nothing"], ...versions]),
        choice("Version", "version", s.version, versions)),
        s.changes && (changes("Changes", s) || h("p.dim", "No field differs.")), drawn.get(s),
        s.against ? command("schema", "diff", safe(name(s.against), name(s)))
            : command("schema", "show", safe(name(s))),
        check(s)];
    };
}

export default function (page) {
    const { subject } = page.params, view = detail(page);
    let s; // kept while a version loads, to keep the focus
    return () => {
        if (!subject) return list(page);
        const { version, against } = page.query;
        const { data, error } = page.get(at`/v1/schemas/${subject}`, { version, against }, 10);
        s = data ?? s;
        return [head(visible(subject), { up: ["schemas", "Schemas"], about: s &&
            [TYPES[s.type], plural(s.versions.length, "version"), s.level,
                s.meaning && `semantic changes: ${s.meaning}`].filter(Boolean).join(" · ") }),
        loaded({ data: s, error }, view)];
    };
}

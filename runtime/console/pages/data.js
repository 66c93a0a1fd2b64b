// SPDX-License-Identifier: Apache-2.0
//
// What a job's read model says, and as of when. The address holds the whole question: ?table=T
// with f.COLUMN, sort and after; ?query=Q with p.NAME; or a statement after # with p.NAME.
import { at, server, url } from "../api.js";
import { asOf, asker, fetchRows, rowsPlot, rowsTable } from "../parts/answer.js";
import { ask } from "../parts/dialog.js";
import { editor } from "../parts/editor.js";
import { clock, plural, readTime, zone } from "../parts/format.js";
import { h } from "../parts/html.js";
import { parse, stringify } from "../parts/json.js";
import { PAGE_ROWS, browse, declaration, forEditing, guessType, parameters } from "../parts/sql.js";
import { button, command, copyable, download, empty, field, form, jobHead, link, loaded, note,
    notice, problem, prose } from "../parts/ui.js";
import { line, value } from "../parts/value.js";

const KEPT_STATEMENTS = 50;
const small = true, primary = true;
const mapped = (list, pair) => Object.fromEntries(list.map(pair));
const statementAddress = (sql, params = {}) =>
    url("", { sql: 1, ...mapped(Object.entries(params), ([n, v]) => ["p." + n, v]) }) + at`#${sql}`;

function listOf(text) {
    try {
        return [...parse(text)];
    } catch {
        return null;
    }
}

function contents({ query }, job) {
    const group = (title, kind, items) => items[0] && h("div", h("h2.dim", title),
        items.map(({ name, columns, params }) => [
            link(at`?${kind}=${name}`, { "aria-current": query[kind] === name && "page" }, name),
            h("dl.minor", (columns ?? params).map((c) =>
                h("div", h("dt", params && ":", c.name), h("dd", c.type))))]));
    return h("nav.list.stack.schema", { "aria-label": "Tables and queries" },
        link("?sql=1", { "aria-current": !query.table && !query.query && "page" }, "Write SQL"),
        group("Named queries", "query", job.queries),
        group("Tables", "table", job.schema.filter((t) => t.kind !== "view")),
        group("Views", "table", job.schema.filter((t) => t.kind === "view")));
}

// Each of the three kinds of question gives its `fields`, and its `params` once it can be asked.
function named({ page, run }, q) {
    const typed = (p) => page.query["p." + p.name] ?? "";
    const params = mapped(q.params.filter(typed),
        (p) => [p.name, /^time/.test(p.type) && readTime(typed(p)) || typed(p)]);
    const ready = q.params.every((p) => !p.required || typed(p));
    const address = url(at`/q/${page.params.job}/${q.name}`, params);
    const all = { ...mapped(q.params, (p) => [p.name, p.required ? "" : p.fallback]), ...params };
    return { name: q.name, address, params: ready && params,
        edit: statementAddress(forEditing(q.sql, all), all),
        fields: form(run, q.params.map((p) => field(p.name, "p." + p.name, {
            value: typed(p), required: p.required, placeholder: p.fallback?.toString(),
            hint: [p.type.replace(/ *[=?].*/, ""), /^time/.test(p.type) && " in " + zone(),
                !p.required && ", optional"],
        })), button("Run", null, { primary })),
        below: ready && copyable(location.origin + address) };
}

function whyEmpty({ name, ttl }, job, position) {
    const went = job.last_expired[name];
    if (!position) return "the job has read nothing yet";
    if (!ttl) return "what the job has read has left none";
    return `its rows go ${ttl}${went ? `; the last went at ${clock(went)} ${zone()}` : ""}`;
}

function tableRows({ page, run }, t, job) {
    const { query } = page, cursor = listOf(query.after), made = browse(t, query, cursor);
    return { ...made, name: t.name, edit: statementAddress(made.sql, made.params),
        leads(row, column) {
            const key = t.foreign_keys.find(({ from }) => from.includes(column));
            return key && url("", { table: key.table,
                ...mapped(key.to, (to, i) => ["f." + to, "=" + row[key.from[i]]]) });
        },
        nothing: (position) => (made.filtered || cursor ? `No row of ${t.name} fits.`
            : `${t.name} has no rows: ${whyEmpty(t, job, position)}.`),
        fields: [form(run, t.columns.map(({ name, type }) => field(name, "f." + name,
            { value: query["f." + name] ?? "", placeholder: type })), button("Filter")),
        h("p.dim.small", "A filter is a value, or like ",
            ["> 5", "!= x", "ab*", "null"].map((text) => [h("code", text), " "]))] };
}

function saveAs({ status, params }, { queries }, sql, values) {
    const { file } = status.jobs.find((j) => j.job === params.job);
    const guessed = parameters(sql).map((p) => [p, guessType(values["p." + p]?.value)]);
    return ask({ title: "Save as a named query", body: (typed) => [
        h("div.fields", field("Name", "name", { placeholder: "answer",
            error: queries.some((q) => q.name === (typed.name || "answer")) &&
                "The job has a query of this name." }),
            guessed.map(([p, type]) => field(`Type of ${p}`, "p." + p, { value: type }))),
        h("div.declaration", copyable(declaration(typed.name || "answer", sql,
            guessed.map(([p, type]) => [p, typed["p." + p] ?? type])))),
        h("p", "Add this to ", h("code", file), prose(". `leat run` takes it up when the " +
            "file is saved, and otherwise `leat reload` does."))] });
}

function statement(visit, job) {
    const { page, sql, run } = visit, shelf = "sql " + page.params.job;
    const kept = listOf(localStorage[shelf]) ?? [], given = (p) => page.query["p." + p] ?? "";
    function submit(values) {
        if (sql.text.trim()) localStorage[shelf] =
            stringify([...new Set([sql.text, ...kept])].slice(0, KEPT_STATEMENTS));
        page.setHash((visit.hash = sql.text));
        run(values);
    }
    if (page.hash && page.hash !== visit.hash) sql.text = page.hash;
    visit.hash = page.hash;
    return { sql: page.hash,
        params: page.hash.trim() && mapped(parameters(page.hash), (p) => [p, given(p)]),
        fields: form(submit, sql.view(),
            parameters(sql.text).map((p) => field(p, "p." + p, { value: given(p) })),
            h("div.row.whole", button("Run", null, { primary }),
                button("Save as a named query",
                    (e) => saveAs(page, job, sql.text, e.target.form.elements),
                    { disabled: !sql.text.trim() }),
                h("span.dim.small.minor", "Ctrl+Enter runs, Ctrl+Space completes"))),
        below: kept[0] && h("details.list", h("summary", "Earlier statements"),
            kept.map((text) => link(at`?sql=1#${text}`, { class: "mono" }, line(text)))) };
}

// A download of a table has all its rows from this page on.
async function save(kind, { address, body }, format, Accept) {
    const sql = kind.next ? kind.sql.replace(/limit \d+(?=( offset \d+)?$)/, "limit -1") : kind.sql;
    const { data, headers } = await fetchRows(
        { address, body: body && { ...body, sql, limit: 1e5 } },
        { headers: { Accept, "Content-Type": "application/json" } });
    download(`${kind.name ?? "rows"}.${format.toLowerCase()}`, data);
    if (headers.has("Leat-Truncated")) notice("The file is cut. leat query --all has all rows.");
}

function result(page, kind, question, answer) {
    const { query } = page, more = kind.next && answer.rows[PAGE_ROWS];
    const rows = more ? answer.rows.slice(0, PAGE_ROWS) : answer.rows;
    const toggle = (label, name) => field(label, name, { type: "checkbox",
        checked: Boolean(query[name]),
        onchange: () => page.set({ [name]: query[name] ? "" : 1 }) });
    const turn = (after) => () => answer.loading || page.go(url("", { ...query, after }));
    return h("div.stack.answer", { class: answer.error && "stale" },
        h("div.row", h("p.grow.dim.as-of", { role: !query.live && "status" },
            h("b", (more || answer.truncated) && "More than ", plural(rows.length, "row")),
            asOf(answer)),
        (more || query.after) && h("div.row",
            query.after && button("First page", turn(null), { small }),
            button("Next page", turn(more && stringify(kind.next(rows.at(-1)))),
                { small, disabled: !more, "aria-busy": answer.loading || null })),
        h("div.row", toggle("Live", "live"), toggle("Plot", "plot"),
            [["CSV", "text/csv"], ["NDJSON", "application/x-ndjson"]].map((format) =>
                button(format[0], () => save(kind, question, ...format), { small })))),
        !rows[0] ? empty(kind.nothing?.(answer.position) ??
            `No row fits${answer.position === "" ? ": the job has read nothing yet" : ""}.`)
            : (query.plot ? rowsPlot : rowsTable)(rows, answer.columns, {
                leads: kind.leads, open: (row) => ask({ title: "Row", body: value(row) }),
                page: kind.next && { query, set: (sort) => page.set({ ...sort, after: null }) } }));
}

function content(visit, job) {
    const { page } = visit, { query } = page, wanted = query.table ?? query.query;
    const found = (query.table ? job.schema : job.queries).find(({ name }) => name === wanted);
    const kind = !wanted ? statement(visit, job)
        : found ? (query.table ? tableRows : named)(visit, found, job)
        : { fields: empty(`${page.params.job} has no table or query ${line(wanted)}.`) };
    const { name, sql, params, address = at`/v1/jobs/${page.params.job}/sql` } = kind;
    const question = params && { address, body: sql && { sql, params }, live: query.live,
        turn: query.live ? visit.runs : [visit.runs, server.epoch] };
    const answer = visit.ask(address + name, question), { error } = answer;
    // A thousand rows are not described anew for each key that is typed.
    const look = location.search + zone();
    if (visit.answer !== answer || visit.look !== look || query.plot || !answer.rows?.[0])
        Object.assign(visit, { answer, look,
            result: answer.rows && result(page, kind, question, answer) });
    return h("div.stack", { key: address + name },
        name && h("div.row", h("h2.grow", name), link(kind.edit, "Edit the SQL")), kind.fields,
        error?.code === "sql-off" ? note("", error.detail) : problem(error),
        error && query.live && !answer.rows && button("Ask once", () => page.set({ live: "" })),
        visit.result, answer.loading && h("p.loading.dim", "Asking…"),
        params && command("query", page.params.job, sql?.replace(/^-/, " -") ?? name,
            Object.entries(params).map((pair) => ["-p", pair.join("=")]), query.live && "--live"),
        kind.below);
}

export default function (page) {
    const described = () => page.get(at`/v1/jobs/${page.params.job}`, null, 2);
    const words = () =>
        described().data.schema.flatMap((t) => [t, ...t.columns]).map(({ name }) => name);
    const visit = { page, runs: 0, ask: asker(page),
        sql: editor({ label: "SQL", words }),
        run(values) {
            visit.runs++;
            page.set({ ...values, after: null });
        } };
    return () => [jobHead(page), loaded(described(), (job) => (job.schema[0] || job.queries[0]
        ? h("div.sidebar", contents(page, job), content(visit, job))
        : empty(job.nodes?.[0] ? "This job keeps no tables. A table and :into give it one."
            : "This job did not load, so it has no tables to show.")))];
}

// SPDX-License-Identifier: Apache-2.0
//
// A job's Data tab: queries its read model. The URL holds the whole query: ?table=T with f.COLUMN,
// sort and after; ?query=Q with p.NAME and after; or a statement after # with p.NAME.
import { at, button, clock, command, copyable, empty, field, form, h, jobHead, line, link, loaded,
    modal, note, parse, plot, problem, prose, readTime, server, stringify, table, time, url, value,
    visible, zone } from "../parts/common.js";
import { editor } from "../parts/editor.js";
import { countedJob, shortCount } from "../parts/relations.js";
import { queryRunner, rowCounter, save, SHOWN } from "../parts/results.js";
import { browse, declaration, forEditing, guessType, PAGE_ROWS, parameters } from "../parts/sql.js";

const isNumber = ({ type }) => /^(integer|real|decimal)/.test(type);
const timeColumn = (columns, keys) => columns.filter((c) => /^time/.test(c.type))
    .sort((a, b) => keys.includes(b.name) - keys.includes(a.name))[0];
const cellText = (v, type) =>
    (type === "time" && v ? time(v, true).replace(/\.000$/, "") : line(v));

// Renders rows as a table. `linkTo(row, name)` returns a cell's link, if any.
const rowsTable = (rows, columns, { linkTo, ...more }) => table({
    label: "Rows", rows, ...more,
    columns: columns.map(({ name, type }) => ({
        name, sort: type !== "json", number: isNumber({ type }),
        cell(row) {
            const text = cellText(row[name], type);
            const address = row[name] != null && linkTo?.(row, name);
            return address ? link(address, text) : text;
        },
    })),
});

// Plots rows. The x axis is the first time column, else a numeric first column, else the row
// number. Rows that start with a string become bars with that label. The rest of a key with a time
// names a series.
function rowsPlot(all, columns, { keys = [] }) {
    const when = timeColumn(columns, keys);
    const by = keys.includes(when?.name) ? keys.filter((k) => k !== when.name) : [];
    const numbers = columns.filter((c) => !by.includes(c.name) && (isNumber(c) ||
        c.type === "any" && all.every((row) => isFinite(row[c.name]))));
    const xColumn = when ?? (numbers[1] && numbers[0] === columns[0] && numbers.shift());
    const labels = !xColumn && !numbers.includes(columns[0]) && columns[0];
    const points = all.map((row, i) => [when ? Date.parse(row[when.name])
        : xColumn ? +(row[xColumn.name] ?? NaN) : i + 1, row])
        .filter(([x]) => !isNaN(x)).sort(([a], [b]) => a - b);
    if (!numbers[0]) return empty("A plot needs a numeric column.");
    const groups = [...Map.groupBy(points, ([, row]) => by.map((k) => line(row[k])).join())];
    const x = points.map(([x]) => x), times = [...new Set(x)];
    if (by[0]) return numbers.map(({ name }) => plot({ x: times, height: 160,
        label: `${name} by ${by}${groups[5] ? ` (5 of ${groups.length})` : ""}`,
        lines: groups.slice(0, 5).map(([key, rows]) => (rows = new Map(rows),
            { name: key, y: times.map((t) => rows.get(t)?.[name]) })) }));
    return plot({
        label: `By ${(xColumn || labels).name ?? "row"}`, time: !!when, height: 240,
        x, bars: labels && all.map((row) => visible(`${row[labels.name]}`)),
        lines: numbers.slice(0, 5).map(({ name }) => ({ name, y: points.map((p) => p[1][name]) })),
    });
}

const asOf = ({ position, columns }) => [
    position && [" as of ", h("span.mono", line(position))],
    columns?.some((c) => c.type === "time") && ` · times in ${zone()}`];

const HISTORY_MAX = 50;
// The URL parameters that can make a query fail, each with the button that removes it.
const REMEDIES = [["live", "Run once"], ["sort", "Sort by key"], ["after", "First page"]];
const small = true;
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

// Returns the URL parameters of a query or table.
function newest({ name, columns, key }) {
    if (!key) return { query: name };
    const by = timeColumn(columns, key)?.name ?? key[0];
    return { table: name, sort: by && "-" + by };
}

// Renders the sidebar. The columns of a table are listed on request.
function contents({ page, expanded }, job) {
    const { query } = page, counted = countedJob(page, page.job);
    function entry(kind, item) {
        const { name, columns } = item, isOpen = !!columns && expanded.has(name);
        return h("div.entry", { key: name },
            columns && h("button.link", {
                "aria-label": `Columns of ${name}`, "aria-expanded": isOpen,
                onclick: () => expanded.delete(name) || expanded.add(name),
            }, isOpen ? "▾" : "▸"),
            link(url("", newest(item)), { "aria-current": query[kind] === name && "page" },
                name, columns && h("span.dim.small", shortCount(counted, name))),
            isOpen && h("dl", columns.map((c) => h("div", h("dt", c.name), h("dd", c.type)))));
    }
    const group = (title, kind, items) =>
        items[0] && h("div", h("h2.dim", title), items.map((item) => entry(kind, item)));
    return h("nav.list.stack.schema", { "aria-label": "Tables and queries" },
        link("?sql=1", { "aria-current": !query.table && !query.query && "page" }, "Write SQL"),
        group("Tables", "table", job.schema.filter((t) => !/view/.test(t.kind))),
        group("Views", "table", job.schema.filter((t) => /view/.test(t.kind))),
        group("Named queries", "query", job.queries));
}

// named, tableRows and statement return `fields`, and `params` when ready to run.
function named({ page, run }, q) {
    const typed = (p) => page.query["p." + p.name] ?? "";
    const params = mapped(q.params.filter(typed),
        (p) => [p.name, /^time/.test(p.type) && readTime(typed(p)) || typed(p)]);
    const ready = q.params.every((p) => !p.required || typed(p));
    const spansShards = !!(q.shard || q.merge);
    const addressOf = (extension, more) => url(at`/q/${page.job}/${q.name}` + extension,
        { ...params, ...server.shard && !spansShards && { shard: server.shard }, ...more });
    const address = addressOf("", q.page && { after: page.query.after });
    const all = { ...mapped(q.params, (p) => [p.name, p.required ? "" : p.fallback]), ...params };
    return { name: q.name, address, params: ready && params, spansShards, addressOf,
        hasOwnSpreadsheet: q.params.some((p) => p.name === "spreadsheet"),
        edit: statementAddress(forEditing(q.sql, all), all),
        fields: form(run, q.params.map((p) => field(p.name, "p." + p.name, {
            value: typed(p), required: p.required, placeholder: p.fallback?.toString(),
            hint: [p.type.replace(/ *[=?].*/, ""), /^time/.test(p.type) && " in " + zone(),
                !p.required && ", optional"],
        })), button("Run")),
        below: ready && copyable(location.origin + address) };
}

function whyEmpty({ name, ttl }, job, position) {
    const expired = job.last_expired[name];
    if (!position) return "the job has read nothing yet";
    if (!ttl) return "the input so far has left none";
    return `rows expire ${ttl}${expired ? `; last expiry at ${clock(expired)} ${zone()}` : ""}`;
}

function tableRows({ page, run }, t, job) {
    const { query } = page, cursor = listOf(query.after), built = browse(t, query, cursor);
    return { ...built, name: t.name, keys: t.key, edit: statementAddress(built.sql, built.params),
        isTable: t.kind === "table",
        linkTo(row, column) {
            const key = t.foreign_keys.find(({ from }) => from.includes(column));
            return key && url("", { table: key.table,
                ...mapped(key.to, (to, i) => ["f." + to, "=" + row[key.from[i]]]) });
        },
        emptyText: (position) => (built.filtered || cursor ? `No rows of ${t.name} match.`
            : `${t.name} has no rows: ${whyEmpty(t, job, position)}.`),
        fields: [form(run, t.columns.map(({ name, type }) => field(name, "f." + name,
            { value: query["f." + name] ?? "", placeholder: type })), button("Filter")),
        h("p.dim.small", "A filter is a value, or like ",
            ["> 5", "!= x", "ab*", "null"].map((text) => [h("code", text), " "]))] };
}

function saveAs({ status, job }, { queries }, sql, values) {
    const { file } = status.jobs.find((j) => j.job === job);
    const guessed = parameters(sql).map((p) => [p, guessType(values["p." + p]?.value)]);
    return modal({ title: "Save as a named query", body: (typed) => [
        h("div.fields", field("Name", "name", { placeholder: "report",
            error: queries.some((q) => q.name === (typed.name || "report")) &&
                "This query name is already in use." }),
            guessed.map(([p, type]) => field(`Type of ${p}`, "p." + p, { value: type }))),
        h("div.declaration", copyable(declaration(typed.name || "report", sql,
            guessed.map(([p, type]) => [p, typed["p." + p] ?? type])))),
        h("p", "Add this to ", h("code", file), prose(". `leat run` reloads it on save; " +
            "otherwise use `leat reload JOB`."))] });
}

function statement(state, job) {
    const { page, sql, run } = state, storageKey = "sql " + page.job;
    const recent = listOf(localStorage[storageKey]) ?? [];
    const given = (p) => page.query["p." + p] ?? "";
    function submit(values) {
        if (sql.text.trim()) localStorage[storageKey] =
            stringify([...new Set([sql.text, ...recent])].slice(0, HISTORY_MAX));
        page.setHash((state.hash = sql.text));
        run(values);
    }
    if (page.hash && page.hash !== state.hash) sql.text = page.hash;
    state.hash = page.hash;
    const params = page.hash.trim() && mapped(parameters(page.hash), (p) => [p, given(p)]);
    const subquery = page.hash.trimEnd().replace(/;$/, "");
    return { sql: page.hash, params,
        counting: { sql: `select count(*) as n from (${subquery}\n)`, params },
        fields: form(submit, sql.view(),
            parameters(sql.text).map((p) => field(p, "p." + p, { value: given(p) })),
            h("div.row.whole", button("Run"),
                button("Save as a named query",
                    (e) => saveAs(page, job, sql.text, e.target.form.elements),
                    { disabled: !sql.text.trim() }),
                h("span.dim.small.minor", "Ctrl+Enter runs, Ctrl+Space completes"))),
        below: recent[0] && h("details.list", h("summary", "Query history"),
            recent.map((text) => link(at`?sql=1#${text}`, { class: "mono" }, line(text)))) };
}

function rowsView(page, kind, result, rows) {
    const { query } = page;
    if (!rows[0]) {
        return empty(kind.emptyText?.(result.position) ??
            `No rows${result.position === "" ? ": the job has read nothing yet" : ""}.`);
    }
    return (query.plot ? rowsPlot : rowsTable)(rows, result.columns, { keys: kind.keys,
        linkTo: kind.linkTo, open: (row) => modal({ title: "Row", body: value(row) }),
        page: kind.next && { query, set: (sort) => page.set({ ...sort, after: null }) } });
}

function resultView(state, kind, req, result) {
    const { page } = state, { query } = page;
    const rows = result.rows.slice(0, kind.next ? PAGE_ROWS : SHOWN.rowsMax);
    const more = rows.length < result.rows.length || result.truncated || !!result.next;
    const next = more && (kind.next ? stringify(kind.next(rows.at(-1))) : result.next);
    const toggle = (label, name) => field(label, name, { type: "checkbox",
        checked: !!query[name],
        onchange: () => page.set({ [name]: query[name] ? "" : 1 }) });
    const goTo = (after) => () => result.loading || page.go(url("", { ...query, after }));
    // Avoids rendering a large result on every keystroke.
    const viewKey = location.search + zone();
    if (state.result !== result || state.viewKey !== viewKey || query.plot || !rows[0])
        Object.assign(state, { result, viewKey, view: rowsView(page, kind, result, rows) });
    // The rows of an earlier query keep their count for as long as they are shown.
    if (!result.loading && !result.error) {
        state.counted = state.count({ ...kind, runs: state.runs }, result,
            { shown: rows.length, more, isFirst: !query.after });
    }
    return h("div.stack.result", { class: result.error && "stale" },
        h("div.row",
            h("p.grow.dim.as-of", { role: !query.live && "status" }, state.counted, asOf(result)),
            (next || query.after) && h("div.row",
                query.after && button("First page", goTo(null), { small }),
                button("Next page", goTo(next),
                    { small, disabled: !next, "aria-busy": result.loading || null })),
            h("div.row", toggle("Live", "live"), toggle("Plot", "plot"),
                ["CSV", "NDJSON"].map((format) =>
                    button(format, () => save(kind, req, format.toLowerCase()), { small })))),
        state.view);
}

function content(state, job) {
    const { page } = state, { query } = page, wanted = query.table ?? query.query;
    const [first] = job.sql ? job.schema : job.queries;
    if (!wanted && !query.sql && !page.hash && first) return page.set(newest(first));
    const found = (query.table ? job.schema : job.queries).find(({ name }) => name === wanted);
    const kind = !wanted ? statement(state, job)
        : found ? (query.table ? tableRows : named)(state, found, job)
        : { fields: empty(`${page.job} has no table or query ${line(wanted)}.`) };
    const { name, sql, params, address = page.api + "/sql" } = kind;
    const { live } = query;
    const req = params && { address, body: sql && { sql, params }, live,
        epoch: live ? state.runs : [state.runs, server.epoch] };
    const subject = (kind.addressOf?.("") ?? address) + name;
    const result = state.query(subject, req), { error } = result;
    return h("div.stack", { key: subject },
        name && h("div.row", h("h2.grow", name), link(kind.edit, "Edit the SQL")), kind.fields,
        error?.code === "sql-off" ? note("", error.detail) : problem(error),
        error && !result.rows && REMEDIES.map(([k, text]) =>
            query[k] && button(text, () => page.set({ [k]: "" }))),
        result.rows && resultView(state, kind, req, result),
        result.loading && h("p.loading.dim", "Running…"),
        params && command("query", page.job, sql?.replace(/^-/, " -") ?? name,
            Object.entries(params).map((pair) => ["-p", pair.join("=")]), live && "--live",
            server.shard && /sql$|shard=/.test(address) && "--shard=" + server.shard),
        kind.below);
}

export default function (page) {
    const jobInfo = () => page.get(page.api, null, 2);
    const words = () =>
        jobInfo().data.schema.flatMap((t) => [t, ...t.columns]).map(({ name }) => name);
    const state = { page, runs: 0, query: queryRunner(page), count: rowCounter(page),
        expanded: new Set(),
        sql: editor({ label: "SQL", words }),
        run(values) {
            state.runs++;
            page.set({ ...values, after: null });
        } };
    return () => [jobHead(page), loaded(jobInfo(), (job) => (job.schema[0] || job.queries[0]
        ? h("div.sidebar", contents(state, job), content(state, job))
        : empty(job.nodes?.[0] ? "This job has no tables. Declare one and write to it with :into."
            : "This job did not load, so it has no tables to show.")))];
}

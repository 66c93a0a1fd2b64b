// SPDX-License-Identifier: Apache-2.0
//
// The Parked page: causes, matching records, and a record panel.
import { ago, announce, at, badge, button, clock, col, command, count, empty, facts, field, form, h,
    head, hex, link, loaded, minor, mono, note, numeric, pager, panel, parse, plural, section,
    server, source, table, time, value, visible, wide, wrap } from "../parts/common.js";
import { bulkAction, errorOf, flags, outcome, progress, recordAction, recordLink,
    VERBS } from "../parts/dlq.js";
import { schema } from "../parts/records.js";

const STATES = { "": "all failed", final: "failed", retry: "retrying", sequence: "blocked",
    overtaken: "overtaken", skipped: "skipped" };
const state = (r) => badge(STATES[r.state], /final|overtaken/.test(r.state) && "warn");
const blocked = numeric("Blocked", (r) => r.behind, count, true);

function valueView(title, text, base64) {
    let view = base64 ? hex(base64) : h("pre", visible(text));
    try {
        view = value(parse(text));
    } catch { /* Not JSON: show it as is. */ }
    return [h("h3", title), view];
}

function record(page, r, act) {
    const text = r.line > 0 && page.get(at`/v1/jobs/${r.job}/source`,
        { shard: `${r.id}`.split("/").at(-2) }).data?.text;
    const allowed = { retry: r.state !== "sequence", overwrite: r.state === "overtaken", edit: true,
        undo: r.edited, skip: true };
    return [
        r.class && note("bad", h("b", r.class), ": ", errorOf({ message: r.message })),
        r.waits_for && note(null, "Blocked by ", recordLink(r.job, r.waits_for), "."),
        r.reason ? note(null, "Skipped: ", errorOf(r)) : h("div.row",
            Object.keys(VERBS).map((action) => allowed[action] && button(VERBS[action],
                () => act(r, action),
                { key: action, changes: true, primary: action === "retry" }))),
        text && source(text, { line: r.line, around: 1 }),
        r.edited && valueView("Edited value", r.amended, r.amended_base64),
        valueView(r.edited ? "Original value" : "Value", r.value, r.value_base64),
        r.request && valueView("Request", JSON.stringify(r.request)),
        facts([["Key", visible(r.key ?? "none")],
            ["From", r.topic && r.offset >= 0 ? `${r.topic}:${r.partition}@${r.offset}` : r.entry],
            r.class === "sink" && ["To", r.entry],
            schema("Schema", r.schema_id, r.schema), ["Parked", time(r.parked_at)],
            ["Attempts", [count(r.tries), r.next_at && ", next " + ago(r.next_at)]],
            ...r.headers.map((x) => [visible(x.name), visible(x.value_base64 ?? x.value)])]),
        r.behind > 0 && [h("h3", `${count(r.behind)} blocked`), h("p", r.followers.map((f, i) =>
            [i > 0 && ", ", recordLink(r.job, f.id), f.type && ` (${visible(f.type)})`]))],
        command("dlq", "show", r.job, r.id),
    ];
}

const causes = (page, rows) => table({
    label: "Causes", rows: rows.toSorted((a, b) => b.records - a.records),
    key: (c) => c.job + c.cause, current: page.query.job + page.query.cause,
    open: ({ job, cause }) => page.set({ job, cause, after: null, open: null }),
    columns: [
        wrap("Cause", (c) => [errorOf(c) || "blocked by another record",
            h("div.dim.small", c.job, c.class && `, line ${c.line}, ${c.class}`)]),
        numeric("Records", (c) => c.records), numeric("Keys", (c) => c.keys, count, true), blocked,
        minor("First", (c) => clock(c.first)),
        minor("Last", (c) => clock(c.last))],
});

const records = (page, { items, next }) => [table({
    label: "Records", rows: items, key: (r) => r.job + "@" + r.id,
    current: page.query.job + "@" + page.query.open,
    open: (r) => page.set({ job: r.job, open: r.id }),
    columns: [{ name: "Id", number: true, cell: (r) => String(r.id) },
        minor("Job", (r) => r.job),
        mono("Key", (r) => visible(r.key ?? "").slice(0, 40)),
        items.some((r) => r.type) &&
            minor("Type", (r) => visible(r.type ?? "").slice(0, 40)),
        col("State", state), wide("Error", errorOf), blocked],
}), pager(page, next, " page")];

function filters(page, isSet) {
    const onchange = ({ target }) => target.form.requestSubmit();
    const input = (label, name, more) =>
        field(label, name, { value: page.query[name] ?? "", ...more });
    return form((values) => page.set({ ...values, cause: null, after: null, open: null }),
        input("Job", "job", { onchange,
            options: [["", "all"], ...new Set(page.status.jobs.map((j) => j.job))] }),
        input("State", "state", { onchange, options: Object.entries(STATES) }),
        input("Class", "class", { size: 10 }), input("Key", "key", { search: true, size: 14 }),
        button("Filter"), isSet && button("Show all", () => page.go("parked")));
}

function lists(page, where, { items, others }) {
    const { job, cause, after } = page.query;
    const matching = items.filter((c) => !cause || c.cause === cause);
    const n = matching.reduce((sum, c) => sum + c.records, cause ? 0 : others);
    const only = matching.every((c) => c.job === matching[0].job) && matching[0]?.job;
    const bulk = (action, text) => button(text,
        () => bulkAction(page, { do: action, job: only, where }), { changes: true });
    const list = n > 0 && page.get("/v1/parked", { job, ...where, after, limit: 25 }, 3);
    return [items[0] && causes(page, items), list ? section(plural(n, "record"),
        only && page.get(at`/v1/jobs/${only}/changes`, { shard: 0 }, 5).data?.changed &&
        note("warn",
            `The saved file of ${only} has not been reloaded, so a retry would run the old code. `,
            link(at`jobs/${only}/changes`, "See the changes")),
        !only ? h("p.dim", "Select a cause or a job for bulk actions.")
            : !["sequence", "skipped"].includes(where.state) && h("div.row",
                bulk("retry", "Retry all"), bulk("edit", "Edit all"), bulk("skip", "Skip all"),
                list.data?.items.some((r) => r.edited) && bulk("undo", "Undo all edits")),
        loaded(list, (data) => records(page, data)),
        only && command("dlq", "list", only, flags(where)))
        : cause && items.length ? empty("No records with this cause remain.")
        : empty(flags(where).length ? "No parked records match." : "No parked records. " +
            "A record that fails appears here, and blocks later records with its key.")];
}

export default function (page) {
    let message, pending, ended = "";
    async function act(r, action) {
        pending = { data: r }; // the action may remove the record
        const response = await recordAction(r, action).finally(() => (pending = null));
        if (!response) return;
        const [result] = response.results;
        message = note(/fail|wait|late|over/.test(result.outcome) || result.held_by
            ? "warn" : "good", outcome(r.job, result),
            response.why && "\n" + visible(response.why));
        if (/cured|late|gone|skipped/.test(result.outcome)) page.set({ open: null });
    }
    return () => {
        const { job, open, task } = page.query;
        const where = Object.fromEntries(["class", "key", "cause", "state"]
            .map((name) => [name, page.query[name]]).filter((pair) => pair[1]));
        const tasks = server.canWrite && page.get("/v1/tasks", {}, 0.5).data?.items || [];
        const before = ended;
        ended = tasks.map((t) => t.ended).join("");
        if (ended !== before) server.epoch++;
        return [head("Parked", { about: "Failed records and their errors." }),
            page.status.jobs.map((j) => j.reason === "parked-limit" && note("bad",
                `${j.job} has stopped at its limit of parked records (${count(j.parked)}). ` +
                "Retry or skip records; the job resumes once it is below the limit.")),
            tasks.map((t) => (!t.ended || t.task === task) && progress(page, t)),
            announce(message),
            filters(page, job || flags(where).length > 0),
            h("div.split", h("div.stack",
                loaded(page.get("/v1/parked/causes", { job, ...where, cause: null }, 3),
                    (data) => lists(page, where, data))),
            job && open && panel(`Record ${open} of ${job}`, page,
                loaded(pending?.data.job === job && `${pending.data.id}` === open ? pending
                    : page.get(at`/v1/parked/${job}/${open}`), (r) => record(page, r, act))))];
    };
}

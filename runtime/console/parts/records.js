// SPDX-License-Identifier: Apache-2.0
//
// Topic search and the record panel. The URL drives the search; the form only updates the URL.
import { at, button, bytes, change, clock, col, command, count, empty, entries, facts, field, form,
    h, hex, line, link, loaded, minor, modal, mono, note, panel, plural, position, problem,
    readTime, stream, table, time, url, value, zone } from "./common.js";

const FILTERS = ["where", "key", "key_base64", "from", "until", "partition", "as", "follow"];
const FOLLOWED_MAX = 200;
const filterOf = (query) => Object.fromEntries(FILTERS.map((name) => [name, query[name]]));
const zoned = (text) => (/^\d+[-:]/.test(text) && readTime(text)) || text;
const unzoned = (text = "") => (text.endsWith("Z") ? time(text) : text);
const jobsOf = (t) => t.readers.filter((r) => r.kind === "job").map((r) => r.name);

function tryLink({ topic }, job, where) {
    const [partition, offset] = where.split("@");
    return link(url(at`jobs/${job}`, { topic, partition, offset }), `Try in ${job}`);
}

export const partitionField = (t, any, value = "") => field("Partition", "partition",
    { value, options: [["", any], ...t.offsets.map((p) => String(p.partition))] });

export function sentNote(t, { records, positions, notes }) {
    const last = positions.split(/[:,]/).pop();
    return note("good", h("div.row", { role: "status" }, `Sent ${plural(records, "record")}:`,
        link(url("", { open: last }), positions),
        jobsOf(t).map((job) =>
            [tryLink(t, job, last), link(at`jobs/${job}/data`, `Data of ${job}`)])),
    notes?.map((text) => h("p", text)));
}

// Starts or resumes the search `s`.
function run(s, path, signal) {
    const { follow } = s.filter, before = s.searched;
    s.error = null;
    s.stop = stream(url(path, { ...s.filter, after: s.next }), {
        records({ items, searched, of, next, notes }) {
            s.rows = follow ? [...items.reverse(), ...s.rows].slice(0, FOLLOWED_MAX)
                : [...s.rows, ...items];
            Object.assign(s, { searched: before + searched, of: before + of, next, error: null,
                notes: [...new Set([...s.notes, ...notes])] });
        },
        end: ({ code, reason }) => code === "done" || (s.error = reason),
        error: (error) => (s.error = error),
        close: () => (s.stop = null),
    }, { signal, once: !follow });
}

function fields(t, q, error, submit) {
    const mark = error?.column - 1;
    return form(submit,
        field("Expression", "where", { value: q.where ?? "", grow: true, mono: true, search: true,
            placeholder: "total > 90 and $header.source == 'edge'",
            error: mark >= 0 && [h("div.mono", q.where.slice(0, mark),
                h("mark", q.where.slice(mark) || " …")), error.detail] }),
        field("Key", "key", { value: q.key ?? "", mono: true }),
        field(`From (${zone()})`, "from",
            { value: unzoned(q.from), placeholder: "newest", hint: "oldest, 830, -1h" }),
        field("Until", "until", { value: unzoned(q.until), hint: "830, 12:00" }),
        partitionField(t, "all", q.partition),
        field("Format", "as",
            { value: q.as ?? "", options: [["", "guess"], "json", "msgpack", "text", "bytes"] }),
        button("Search"));
}

// Suggests other searches for a bare id, which is a valid expression but rarely the intended one.
function idHint({ where = "", ...filter }) {
    const id = /^\s*(["']?)([\p{L}\d_@.:-]+)\1\s*$/u.exec(where)?.[2];
    return id && note(null, `To find ${id}, search for it `,
        link(url("", { ...filter, key: id }), "as a key"), " or ",
        link(url("", { ...filter, where: `contains(text($value), '${id}')` }), "in the values"),
        ".");
}

export const schema = (name, id, { subject, version, message = "" } = {}) => id && [name,
    [subject && link(at`schemas/${subject}`, `${subject}@${version}`), ` id ${id} `, message]];

function details(page, t, r, path, done) {
    const again = async () => done(await modal({
        title: "Send again", verb: "Send",
        body: [h("p", `This appends a copy of ${position(r)} with the same key, headers and ` +
            "value. Every consumer receives it again."),
        command("produce", t.topic, "--again", position(r))],
        run: () => change("POST", path, { again: position(r) }),
    }));
    const same = (text, range) => r.key && link(url("",
        { key: r.key, key_base64: r.key_base64, open: position(r), ...range }), text);
    function pick(steps) {
        const show = new Set(page.query.show?.split("\n"));
        if (!show.delete(steps.join("\t"))) show.add(steps.join("\t"));
        page.set({ show: [...show].join("\n") });
    }
    return [h("div.row", button("Send again", again, { changes: true }),
        jobsOf(t).map((job) => tryLink(t, job, position(r)))),
    facts([["Time", `${time(r.timestamp, true)} ${zone()}`],
        ["Key", r.key_base64 && !r.key_schema ? hex(r.key_base64) : line(r.key)],
        ["Size", r.as ? `${bytes(r.size)} as ${r.as}` : "tombstone"],
        schema("Schema", r.schema_id, r.schema),
        schema("Key schema", r.key_schema_id, r.key_schema),
        r.key && ["Same key", h("div.row", same("All"),
            same("Earlier", { partition: r.partition, until: r.offset }),
            same("Later", { partition: r.partition, from: r.offset + 1 }))]]),
    r.problem && note("warn", line(r.problem)), r.cut && note("warn", "Truncated to 64 KiB."),
    r.as !== "bytes" && value(r.value, { pick }),
    entries(r.headers).length > 0 && [h("h3", "Headers"), value(r.headers)],
    r.size > 0 && [h("details", { open: r.as === "bytes" }, h("summary", "Bytes"),
        r.hex ??= hex(r.value_base64)),
    link(`${path}/${r.partition}/${r.offset}/value`, "Download the value")]];
}

function noRecords(t, s) {
    if (s.error) return [];
    if (s.stop) return empty(s.filter.follow ? "New records appear here." : "Searching…");
    if (s.next) return empty(`No match in ${plural(s.searched, "record")} so far.`);
    if (t.records) return empty("No matching records in the whole range.");
    return empty(t.removed ? `Retention or a deletion has removed all ${count(t.removed)} records.`
        : "This topic has no records yet.", link("?tab=send", "Send one"));
}

const keyText = (r) => line(r.key?.replace(/(?<=^.{40}).+/su, "…"));

// Returns the columns for a record's key and value, with `picked` before the value. The envelope of
// an entity's event is split into columns. Any other record in an event topic is shown whole.
export function contentColumns(page, topic, picked = [], whole = (r) => line(r.value)) {
    const last = (name, cell) => ({ name, cell, mono: true, wide: true });
    const hasEvents = page.status.jobs.some((job) => job.entities) &&
        page.get("/v1/topology").data?.event_topics?.includes(topic);
    if (!hasEvents) return [mono("Key", keyText), ...picked, last("Value", whole)];
    const isEvent = (r) => r.value?.type && r.value.id === r.key && !r.undecided;
    const part = (name) => (r) => (isEvent(r) ? line(r.value[name]) : "");
    return [col("Type", part("type")), minor("Entity", part("entity")), mono("Id", keyText),
        { ...minor("Version", part("version")), number: true }, ...picked,
        last("Data", (r) => (isEvent(r) ? line(r.value.data) : whole(r)))];
}

const pickedColumns = (page) => page.query.show?.split("\n").map((steps) => ({
    name: steps.replaceAll("\t", "."), mono: true, wrap: true,
    cell: (r) => line(steps.split("\t").reduce((v, step) => v?.[step], r.value)),
}));

const matches = (page, t, s) => table({
    label: "Records", rows: s.rows, key: position, current: page.query.open, empty: noRecords(t, s),
    open: (r) => page.set({ open: position(r) }),
    columns: [minor(`Time (${zone()})`, (r) => clock(r.timestamp)),
        mono("Position", position),
        ...contentColumns(page, t.topic, pickedColumns(page), (r) => (r.line ??= [
            r.as === "bytes" ? h("span.dim", bytes(r.size)) : line(r.value),
            (r.undecided || r.problem && (r.as === "bytes" || s.filter.as)) &&
                h("div.warn.small", line(r.problem))]))],
});

export function records(page, path) {
    let s = {}, result;
    const stop = () => (s.stop = void s.stop?.());
    function submit(values) {
        page.set({ ...values, from: zoned(values.from), until: zoned(values.until),
            key_base64: null, open: null });
        s.address = result = null;
    }
    function done(response) {
        if (response) [result, s.address] = [response];
    }
    return (t) => {
        const filter = filterOf(page.query), address = url(path, filter), { open } = page.query;
        if (address !== s.address) {
            stop();
            run(s = { address, filter, rows: [], notes: [], searched: 0 }, path, page.signal);
        }
        const { follow, key_base64, ...options } = filter;
        if (options.where) options.as ??= "guess";
        return [h("div.search", fields(t, filter, s.error, submit)),
            !s.error?.column && problem(s.error), result && sentNote(t, result),
            s.notes.map((text) => note("warn", text)), idHint(filter),
            h("div.row", h("span.dim", s.of >= 0 && `Read ${count(s.searched)} of ${count(s.of)}` +
                `, ${follow ? "showing" : "found"} ${count(s.rows.length)}`),
            (s.stop || s.next) && button(s.stop ? "Stop" : "Load more",
                () => (s.stop ? stop() : run(s, path, page.signal)), { small: true }),
            h("div.row.actions", field("Follow", "follow", { type: "checkbox", checked: !!follow,
                onchange: () => page.set({ follow: follow ? null : true, until: null }) }),
            ["NDJSON", "CSV"].map((type) => link(url(path,
                { ...filter, follow: null, download: type.toLowerCase(),
                    spreadsheet: type === "CSV" || null }), { class: "button" },
            `All as ${type}`)))),
            h("div.split", matches(page, t, s),
                /^\d+@\d+$/.test(open) && panel(`Record ${open}`, page,
                    loaded(page.get(`${path}/${open.replace("@", "/")}`, { as: filter.as }),
                        (r) => details(page, t, r, path, done)))),
            !key_base64 && command("consume", t.topic, follow && "--follow", Object.entries(options)
                .map(([n, text]) => text && n + text !== "fromnewest" && ["--" + n, text]))];
    };
}

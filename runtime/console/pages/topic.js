// SPDX-License-Identifier: Apache-2.0
//
// The topic list, and a topic's tabs. The Records tab is in parts/records.js.
import { ago, at, brokerList, button, bytes, change, col, command, consumer, copyable, count, empty,
    field, form, h, head, lagColumns, link, loaded, minor, modal, mono, numeric, parse, plural,
    problem, quote, rate, readTime, redraw, request, retention, samples, section, server, table,
    tabs, upTo, url, valuesOf, wrap, zone } from "../parts/common.js";
import { partitionField, records, sentNote } from "../parts/records.js";

const TABS = { records: "Records", send: "Send", readers: "Consumers", settings: "Settings" };
const when = (text) => (text ? readTime(text) ?? text : null);
const sizeOf = (t) => upTo(t) + plural(t.records, "record");
const lines = (text) => text.split(/\r?\n/).filter(Boolean);

function send(path) {
    let typed = {}, result, failure, invalid, timer;
    const attempt = (post) => async (values) => {
        result = failure = null;
        result = await post(values).catch((error) => void (failure = error));
    };
    async function post(how, { value, as, key, headers, partition, time, ...schemas }) {
        if (as === "json") parse(value); // only validates: the value is sent as typed
        return how("POST", url(path, schemas), { value: as === "none" ? null : value, as: "text",
            key: key || null, partition: partition ? +partition : null, timestamp: when(time),
            headers: Object.fromEntries(lines(headers).map((l) => [...l.split(/=(.*)/), ""])) });
    }
    // Validates the value against its schema on the server when typing pauses.
    function oninput(e) {
        const now = typed = valuesOf(e.target.form);
        clearTimeout(timer);
        invalid = null;
        if (now.value && now.schema && server.canWrite) timer = setTimeout(() =>
            post(request, { ...now, dry_run: true }).catch((error) => {
                if (now === typed) redraw(invalid = error.message);
            }), 400);
    }
    const one = attempt((values) => post(change, values));
    const many = attempt(async ({ file, ...query }) =>
        (await request("POST", url(path, query), null, { body: file, headers: {
            "Content-Type": /\.[ct]sv$/i.test(file.name) ? "text/csv" : "application/x-ndjson",
            "Leat-Token": sessionStorage.token } })).data);
    const schemaFields = ({ topic }) => [
        field("Schema", "schema", { placeholder: "none", hint: topic + "-value" }),
        field("Key schema", "key_schema", { placeholder: "none" })];
    const schemaFlags = () => [typed.schema && ["--schema", typed.schema],
        typed.key_schema && ["--key-schema", typed.key_schema]];
    function typedCommand(topic, { value, as, key, headers = "", partition, time, schema }) {
        const more = [partition && ["--partition", partition], time && ["--time", when(time)],
            lines(headers).map((l) => ["--with-header", l]), schemaFlags()];
        if (as === "none") return key && command("produce", topic, "--delete", key, more);
        const isLine = /^.+$/.test(value ?? "");
        if (!isLine && (as !== "json" || value[0] !== "{")) return null;
        return copyable(`printf %s ${quote(value)} | leat ` + ["produce", topic,
            isLine && !schema && "--lines", key && ["--with-key", key], more]
            .flat(3).filter(Boolean).map(quote).join(" "));
    }
    return (t) => h("div.stack", { oninput },
        problem(failure), result && sentNote(t, result),
        form(one, field("Value", "value", { rows: 6, mono: true, placeholder: '{"id": "o1"}',
            error: invalid }),
            field("Headers", "headers", { rows: 2, mono: true, placeholder: "name=text" }),
            field("Key", "key", { mono: true, grow: true }),
            field("Format", "as", { options: ["json", "text", ["none", "tombstone"]] }),
            schemaFields(t),
            partitionField(t, "by key"), field(`Time (${zone()})`, "time", { placeholder: "now" }),
            button("Send record", null, { changes: true })),
        typedCommand(t.topic, typed),
        section("From a file", form(many,
            field("NDJSON or CSV", "file", { type: "file", required: true, grow: true }),
            field("Key field", "key_field"), schemaFields(t),
            button("Send file", null, { primary: false, changes: true }))),
        typed.file?.name && command("produce", t.topic, typed.file.name,
            typed.key_field && ["--key", typed.key_field], schemaFlags()));
}

const consumers = (page) => (t) => [
    table({ label: "Consumers", rows: t.readers, page,
        empty: empty("No job or group reads this topic."),
        columns: [col("Consumer", consumer), col("Kind", (r) => r.kind),
            ...lagColumns] }),
    command("topics", "readers", t.topic)];

const settings = (page, path) => (t) => {
    const edit = ({ setting, value }) => modal({
        title: setting, verb: "Save",
        body: (v) => [field("Value", "value", { value, hint: "Empty restores the default." }),
            /^(retention|cleanup)/.test(setting) && h("p", "Lower retention deletes records."),
            command("topics", "set", t.topic, `${setting}=${v.value ?? value}`)],
        run: (v) => change("PATCH", path, { settings: { [setting]: v.value || null } }),
    });
    const grow = () => modal({
        title: "Add partitions", verb: "Add", name: t.topic,
        body: ({ n = t.partitions + 1 }) => [
            h("p", "Partitions cannot be removed, and keys may map to different partitions."),
            t.readers.filter((r) => r.stops_at_new_partition).map((r) =>
                h("p", `Job ${r.name} will stop until you resume or recompute it.`)),
            field("Total partitions", "n", { type: "number", value: t.partitions + 1 }),
            command("topics", "set", t.topic, "--partitions", n)],
        run: ({ n }) => change("PATCH", path, { partitions: +n }),
    });
    const many = (kind) => plural(t.readers.filter((r) => r.kind === kind).length, kind);
    const drop = () => modal({
        title: "Delete topic", verb: "Delete", danger: true, name: t.topic,
        body: [h("p", `This deletes ${t.topic}: ${sizeOf(t)}, read by ` +
            `${many("job")} and ${many("group")}.`), command("topics", "delete", t.topic)],
        run: () => request("DELETE", path).then(() => page.go("topics")),
    });
    return [h("div.row", button("Add partitions", grow, { changes: true }),
        button("Delete topic", drop, { danger: true, changes: true })),
    table({ label: "Partitions", rows: t.offsets, columns: [
        col("Partition", (p) => [p.partition, p.stopped && " (rejects writes)"]),
        numeric("Start", (p) => p.start), numeric("End", (p) => p.end),
        numeric("Size", (p) => p.bytes, bytes)] }),
    table({ label: "Settings", rows: t.settings, columns: [
        col("Setting", (s) =>
            button(s.setting, () => edit(s), { class: "link", changes: true })),
        mono("Value", (s) => s.value),
        col("Source", (s) => h(s.source === "default" ? "span.dim" : "b", s.source))] }),
    command("topics", "settings", t.topic)];
};

export default function (page) {
    if (!page.params.topic) return list(page);
    const path = at`/v1/topics/${page.params.topic}`;
    const parts = { records: records(page, path + "/records"), send: send(path + "/records"),
        readers: consumers(page), settings: settings(page, path) };
    return () => {
        const response = page.get(path, {}, 5), t = response.data, ids = Object.keys(TABS);
        const tab = ids.find((id) => id === page.query.tab) ?? ids[0];
        return [head(page.params.topic, { up: ["topics", "Topics"],
            about: t && `${sizeOf(t)} in ${plural(t.partitions, "partition")} · ` +
                `${bytes(t.bytes)} · retention: ${retention(t)}` }),
        loaded(response, () => [tabs(ids.map((id) =>
            [url("", { ...page.query, tab: id }), TABS[id], id === tab])),
        h("div.stack", { key: tab }, parts[tab](t))])];
    };
}

function list(page) {
    const create = () => modal({
        title: "New topic", verb: "Create",
        body: ({ topic, partitions = 1 }) => [field("Name", "topic", { required: true }),
            field("Partitions", "partitions", { type: "number", value: 1 }),
            topic && command("topics", "create", topic, "--partitions", partitions)],
        async run({ topic, partitions }) {
            await change("POST", "/v1/topics", { topic, partitions: +partitions });
            page.go(at`topics/${topic}`);
        },
    });
    const inflow = (t) => samples(page.get("/v1/history", { of: "topic_in" }, 5).data,
        "topic_in", t.topic).y.at(-1);
    return () => [
        head("Topics",
            { actions: page.status.broker && button("New topic", create, { changes: true }) }),
        brokerList(page, "Topics", empty("No topics yet."), [
            { name: "Topic", wrap: true, sort: (t) => t.topic,
                cell: (t) => link(at`topics/${t.topic}`, t.topic) },
            numeric("Partitions", (t) => t.partitions, count, true),
            { ...numeric("Records", (t) => t.records), cell: (t) => upTo(t) + count(t.records) },
            numeric("Size", (t) => t.bytes, bytes, true),
            numeric("In/s", inflow, rate, true),
            numeric("Oldest", (t) => t.oldest, ago, true),
            minor("Retention", retention),
            wrap("Consumers", (t) => t.readers.map((r) =>
                h("div", consumer(r), r.lag > 0 && h("span.dim", ` lag ${count(r.lag)}`))))]),
        command("topics")];
}

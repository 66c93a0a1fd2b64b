// SPDX-License-Identifier: Apache-2.0
//
// The table of sinks with their queues, and the dialog of the `leat outbox` actions.
import { ago, at, badge, button, bytes, change, col, command, count, field, h, link, minor, modal,
    notice, numeric, plural, prose, request, section, shardOf, table, url,
    wrap } from "./common.js";

const ROUTE = "/v1/outbox/decisions";
const TONES = { running: "good", "needs-operator": "bad" };

export const toneOf = ({ state }) => TONES[state] ?? "warn";
export const stateOf = ({ state }) => state.replace("-", " ");

// Does a dry run, confirms, and sends the action. `texts(records)` explains each verb.
export async function decide(verb, target, texts) {
    const body = { do: verb.toLowerCase(), ...target }, danger = verb === "Drop";
    const { job } = target, name = target.topic ?? target.sink;
    const { data } = await request("POST", ROUTE, { ...body, dry_run: true });
    const text = texts(`${plural(data.records, "record")} of job ${job}`)[verb];
    return modal({ title: `${verb}: ${name ?? job}`, verb, danger, name: danger && name,
        body: ({ reason }) => [h("p", text), field("Reason", "reason", { required: true }),
            reason && command("outbox", body.do, job, name, "--reason", reason)],
        run: ({ reason }) => change("POST", ROUTE, { ...body, reason }) });
}

async function act(verb, { job, sink }) {
    const done = await decide(verb, { job, sink }, (records) => ({
        Pause: "Nothing is sent until the sink is resumed. The job continues to fill its queue.",
        Resume: `Sends ${records}.`,
        Drop: `Discards ${records}, parked ones included. Later ones are delivered.`,
        Accept: "Takes over the PostgreSQL tables. Mirrors are overwritten, and appended rows " +
            "may be missing or repeated.",
    }));
    if (done) notice(`${sink}: ${done.results.map((r) => r.message).join("; ")}`);
}

const action = (verb, row) =>
    button(verb, () => act(verb, row), { changes: true, small: true, danger: verb === "Drop" });

const status = (r) => [
    h("div.row", badge(stateOf(r), toneOf(r)), r.full && badge("queue full", "bad"),
        h("span.grow"), action(r.state === "paused" ? "Resume" : "Pause", r),
        r.state === "needs-operator" && action("Accept", r), r.queued > 0 && action("Drop", r)),
    r.why && h("p", prose(r.why))];

// Renders the sinks of all jobs and shards in a status, or nothing if there are none.
export function sinks({ jobs }) {
    const rows = jobs.flatMap(({ job, shard, shards, sinks = [] }) =>
        sinks.map((sink) => ({ job, shard, shards, ...sink })));
    return rows[0] && section("Sinks: from jobs to other systems", table({
        label: "Sinks", rows, key: (r) => [r.job, r.shard, r.sink].join(),
        columns: [
            col("Sink", (r) => [r.sink,
                h("div.dim.small", link(at`jobs/${r.job}`, r.job), shardOf(r))]),
            numeric("Queued", (r) => r.queued + r.pending),
            numeric("Size", (r) => r.bytes, bytes, true), minor("Oldest", (r) => ago(r.since)),
            { name: "Parked", number: true, cell: (r) => (r.parked > 0
                ? link(url("parked", { job: r.job, class: "sink" }), count(r.parked)) : "0") },
            wrap("Status", status)],
    }));
}

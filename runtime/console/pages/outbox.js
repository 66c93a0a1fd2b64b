// SPDX-License-Identifier: Apache-2.0
//
// Whether events went out: what jobs could not publish, and what applications have for them.
import { at, change, request } from "../api.js";
import { ask } from "../parts/dialog.js";
import { ago, count, plural, visible } from "../parts/format.js";
import { h } from "../parts/html.js";
import { table } from "../parts/table.js";
import { button, command, empty, field, head, link, loaded, note, section } from "../parts/ui.js";

const ROUTE = "/v1/outbox/decisions";
const job = { name: "Job", minor: true, cell: (r) => link(at`jobs/${r.job}`, r.job) };

async function decide(verb, { job, topic = null }) {
    const body = { do: verb.toLowerCase(), job, topic }, danger = verb === "Drop";
    const { data } = await request("POST", ROUTE, { ...body, dry_run: true });
    const records = `${plural(data.records, "record")} of job ${job}`;
    const says = {
        Send: `Publishes ${records} to the topic ${topic} that is there now, or creates it.`,
        Drop: `Discards ${records} for ${topic}. Later ones are published.`,
        Accept: `Job ${job} goes on with what its file knows. Records may be published again.`,
        Match: `Job ${job} reads back what it has published, and does not publish that again.`,
    };
    return ask({ title: `${verb}: ${topic ?? job}`, verb, danger, name: danger && topic,
        body: ({ reason }) => [h("p", says[verb]), field("Reason", "reason", { required: true }),
            reason && command("outbox", body.do, job, topic, "--reason", reason)],
        run: ({ reason }) => change("POST", ROUTE, { ...body, reason }) });
}

export default function (page) {
    let told;
    const action = (verb, row) => button(verb, async () => {
        told = (await decide(verb, row))?.results.map((r) => (r.outcome === "done"
            ? note("good", `${row.topic ?? row.job}: ${r.message}`)
            : note("warn", "The job has not carried the decision out yet. ", visible(r.message))));
    }, { changes: true, small: true, danger: verb === "Drop" });
    return () => [head("Outbox", { says: "Whether events went out, and what is stuck." }),
        h("div", { role: "status", class: !told && "unseen" }, told),
        loaded(page.get("/v1/outbox", {}, 2), (data) => [
            data.unsure.map((r) =>
                note("bad", `${r.job}: ${visible(r.why)} `,
                    r.why.includes("outbox match") && action("Match", r), action("Accept", r))),
            section("Out: from jobs to topics", table({
                label: "Out", rows: data.out, key: (r) => r.job + r.topic_id + r.partition,
                columns: [job, { name: "Partition", cell: (r) => `${r.topic}:${r.partition}` },
                    { name: "Records", number: true, cell: (r) => count(r.rows) },
                    { name: "Since", minor: true,
                        cell: (r) => [ago(r.since), r.or_before && " or before"] },
                    { name: "Why", wrap: true, cell: (r) => h("div.row",
                        h("span.grow", visible(r.why ?? "on their way")),
                        r.stuck && [action("Send", r), action("Drop", r)]) }],
                empty: empty("All that was made is published.") }), command("outbox")),
            section("In: from applications to jobs",
                data.in.map((r) => r.why && note("warn", `${r.job}: ${visible(r.why)}`)), table({
                    label: "In", rows: data.in,
                    columns: [job, { name: "Database", wide: true, mono: true,
                        cell: (r) => r.file },
                        { name: "Table", cell: (r) => r.table },
                        { name: "Rows left", number: true,
                            cell: (r) => [count(r.rows), r.or_more && " or more"] },
                        { name: "Oldest row", number: true, minor: true,
                            cell: (r) => count(r.oldest) },
                        { name: "Last taken", minor: true, cell: (r) => ago(r.taken_at) }],
                    empty: empty("No job reads an application's table with from.outbox.") }),
                command("outbox", "--in"))])];
}

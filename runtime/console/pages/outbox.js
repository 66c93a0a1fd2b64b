// SPDX-License-Identifier: Apache-2.0
//
// The Outbox page: unpublished job output, and pending rows in application outboxes.
import { ago, announce, at, button, col, command, count, empty, h, head, link, loaded, minor, note,
    numeric, section, table, visible, wrap } from "../parts/common.js";
import { decide, sinks } from "../parts/sinks.js";

const job = minor("Job", (r) => link(at`jobs/${r.job}`, r.job));

const act = (verb, { job, topic = null }) => decide(verb, { job, topic }, (records) => ({
    Send: `Publishes ${records} to the current topic ${topic}, creating it if needed.`,
    Drop: `Discards ${records} for ${topic}. Later ones are published.`,
    Accept: `Job ${job} continues from its database. Records may be published again.`,
    Match: `Job ${job} reads back its published records and does not repeat them.`,
}));

export default function (page) {
    let message;
    const action = (verb, row) => button(verb, async () => {
        message = (await act(verb, row))?.results.map((r) => (r.outcome === "done"
            ? note("good", `${row.topic ?? row.job}: ${r.message}`)
            : note("warn", "The job has not applied the action yet. ", visible(r.message))));
    }, { changes: true, small: true, danger: verb === "Drop" });
    return () => [head("Outbox", { about: "Records waiting to be published." }),
        announce(message),
        loaded(page.get("/v1/outbox", {}, 2), (data) => [
            data.unsure.map((r) =>
                note("bad", `${r.job}: ${visible(r.why)} `,
                    r.reason === "database-older" && action("Match", r), action("Accept", r))),
            section("Out: from jobs to topics", table({
                label: "Out", rows: data.out,
                key: (r) => r.job + r.shard + r.topic_id + r.partition,
                columns: [job, col("Partition", (r) => `${r.topic}:${r.partition}`),
                    numeric("Records", (r) => r.rows),
                    minor("Since", (r) => [ago(r.since), r.or_before && " or earlier"]),
                    wrap("Status", (r) => h("div.row",
                        h("span.grow", visible(r.why ?? "in flight")),
                        r.stuck && [action("Send", r), action("Drop", r)]))],
                empty: empty("No pending records.") }), command("outbox")),
            sinks(page.status),
            section("In: from applications to jobs",
                data.in.map((r) => r.why && note("warn", `${r.job}: ${visible(r.why)}`)), table({
                    label: "In", rows: data.in,
                    columns: [job, { name: "Database", wide: true, mono: true,
                        cell: (r) => r.file },
                        col("Table", (r) => r.table),
                        { name: "Rows left", number: true,
                            cell: (r) => [count(r.rows), r.or_more && " or more"] },
                        numeric("Oldest row", (r) => r.oldest, count, true),
                        minor("Last read", (r) => ago(r.taken_at))],
                    empty: empty("No job reads an application's table with from.outbox.") }),
                command("outbox", "--in"))])];
}

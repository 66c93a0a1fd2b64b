// SPDX-License-Identifier: Apache-2.0
//
// The list of topics, and making one.
import { at, change } from "../api.js";
import { ask } from "../parts/dialog.js";
import { ago, bytes, count, rate } from "../parts/format.js";
import { h } from "../parts/html.js";
import { samples } from "../parts/plot.js";
import { figure, keeps, listed, reader, upTo } from "../parts/readers.js";
import { button, command, empty, field, head, link } from "../parts/ui.js";

export default function (page) {
    const create = () => ask({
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
        listed(page, "Topics", empty("There is no topic yet. New topic makes one."), [
            { name: "Topic", wrap: true, sort: (t) => t.topic,
                cell: (t) => link(at`topics/${t.topic}`, t.topic) },
            figure("Partitions", (t) => t.partitions, count, true),
            { ...figure("Records", (t) => t.records), cell: (t) => upTo(t) + count(t.records) },
            figure("Size", (t) => t.bytes, bytes, true),
            figure("In/s", inflow, rate, true),
            figure("Oldest", (t) => t.oldest, ago, true),
            { name: "Keeps", minor: true, cell: keeps },
            { name: "Readers", wrap: true, cell: (t) => t.readers.map((r) =>
                h("div", reader(r), r.lag > 0 && h("span.dim", ` lag ${count(r.lag)}`))) }]),
        command("topics")];
}

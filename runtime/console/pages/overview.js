// SPDX-License-Identifier: Apache-2.0
//
// Is everything all right, and if not, what comes first?
import { at } from "../api.js";
import { ago, bytes, clock, count, duration, plural, rate } from "../parts/format.js";
import { h } from "../parts/html.js";
import { samples, spark } from "../parts/plot.js";
import { table } from "../parts/table.js";
import { command, empty, figures, head, jobState, link, problems, section } from "../parts/ui.js";

function standing({ jobs, problems: { length } }) {
    const n = jobs.filter((job) => job.state === "running").length;
    const run = jobs.length ? `${n} of ${plural(jobs.length, "job")}` : "No job";
    return `${run} ${n === 1 || !jobs.length ? "runs" : "run"}; ` +
        `${length ? plural(length, "thing") : "nothing"} ${length > 1 ? "need" : "needs"} you`;
}

export function jobsTable(page) {
    const history = page.get("/v1/history", { of: "in,out,lag,step", range: page.range }, 5).data;
    const step = ({ job }) => samples(history, "step", job).y.findLast((ms) => ms > 0) ?? null;
    const figure = (name, member, format, minor, of) => ({
        name, minor, number: true, sort: (job) => job[member],
        cell: (job) => [of && spark(samples(history, of, job.job).y, name),
            h("span", { class: !+job[member] && "dim" }, format(job[member]))],
    });
    return table({
        label: "Jobs", rows: page.status.jobs, key: (job) => job.file, page,
        columns: [
            { name: "Job", sort: (job) => job.job, cell: ({ job, version }) =>
                [link(at`jobs/${job}`, job), version > 0 && h("span.dim.minor", " v", version)] },
            { name: "State", sort: (job) => job.state, cell: jobState },
            figure("In/s", "in_per_s", rate, false, "in"),
            figure("Out/s", "out_per_s", rate, true, "out"),
            figure("Lag", "lag", count, false, "lag"),
            { name: "Event time", minor: true, cell: (job) => (job.quiet_since
                ? h("span.dim", "quiet since ", clock(job.quiet_since)) : ago(job.event_time)) },
            figure("Parked", "parked", count, true),
            figure("Late", "late", count, true),
            { name: "Per step", minor: true, number: true, sort: step,
                cell: (job) => duration(step(job)) },
            { name: "Data", minor: true, cell: ({ job }) => link(at`jobs/${job}/data`, "Query") },
        ],
        empty: empty("No job runs here. To make one and run it, stop this server and type:",
            command("init", "shop"), command("run", "shop/leat.lua")),
    });
}

const machine = ({ machine: m, kafka, broker, uptime_ms }) => figures([
    ["Disk free", bytes(m.disk_free_bytes), m.disk_lasts_ms == null
        ? `of ${bytes(m.disk_total_bytes)}` : `lasts ${duration(m.disk_lasts_ms)} at this rate`],
    ["Memory", bytes(m.memory_bytes)],
    broker ? ["Kafka connections", count(m.kafka_connections), kafka]
        : ["Kafka", "external", kafka],
    ["Up for", duration(uptime_ms)],
]);

export default (page) => () => [
    head(standing(page.status)),
    problems(page.status.problems),
    section("Jobs", jobsTable(page)),
    section("Machine", machine(page.status)),
    command("status"),
];

// SPDX-License-Identifier: Apache-2.0
//
// The Overview page: problems, warnings, jobs and machine statistics; and the list of jobs.
import { ago, at, bytes, clock, col, command, count, duration, empty, findings, h, head, jobState,
    link, minor, numeric, plural, problems, rate, samples, section, shardOf, spark, stats, table,
    url } from "../parts/common.js";

function summary({ jobs, problems: { length }, diagnostics }) {
    const all = jobs.filter((job) => !job.shard), n = all.filter(({ file }) =>
        jobs.every((job) => job.file !== file || job.state === "running")).length;
    const run = all[0] ? `${n} of ${plural(all.length, "job")}` : "No jobs";
    return `${run} running, ${length ? plural(length, "problem") : "no problems"}` +
        (diagnostics[0] ? `, ${plural(diagnostics.length, "warning")}` : "");
}

const owner = ({ replication: r }) => r && [r.owner ?? "none", r.processes.map((p) =>
    p.standby_lag_ms !== null && h("div.dim", `standby ${p.peer}: ${duration(p.standby_lag_ms)}`))];

function jobsTable(page) {
    const history = page.get("/v1/history", { of: "in,out,lag,step", range: page.range }, 5).data;
    const step = ({ job }) => samples(history, "step", job).y.findLast((ms) => ms > 0) ?? null;
    const metric = (name, key, format, isMinor, of) => ({
        name, minor: isMinor, number: true, sort: (job) => job[key],
        cell: (job) => [of && spark(samples(history, of, job.job).y, name),
            h("span", { class: !+job[key] && "dim" }, format(job[key]))],
    });
    return table({
        label: "Jobs", rows: page.status.jobs, key: (job) => job.file + job.shard, page,
        columns: [
            { name: "Job", sort: (job) => job.job, cell: (j) => [
                link(url(at`jobs/${j.job}`, { shard: j.shard }), j.job, shardOf(j)),
                j.version > 0 && h("span.dim.minor", " v", j.version)] },
            { name: "State", sort: (job) => job.state, cell: jobState },
            page.status.jobs.some((job) => job.replication) && col("Owner", owner),
            metric("In/s", "in_per_s", rate, false, "in"),
            metric("Out/s", "out_per_s", rate, true, "out"),
            metric("Lag", "lag", count, false, "lag"),
            minor("Event time", (job) => (job.quiet_since
                ? h("span.dim", "idle since ", clock(job.quiet_since)) : ago(job.event_time))),
            metric("Parked", "parked", count, true),
            metric("Late", "late", count, true),
            numeric("Per batch", step, duration, true),
            minor("Data", ({ job, shard }) =>
                link(url(at`jobs/${job}/data`, { shard }), "Query")),
        ],
        empty: empty("No jobs yet. To create and run one, stop this server and type:",
            command("init", "shop"), command("run", "shop/leat.lua")),
    });
}

const machine = ({ machine: m, kafka, broker, uptime_ms, nodes: n }) => stats([
    n && ["Nodes in sync", `${n.in_sync} of ${n.count}`, n.tolerated_failures === null
        ? "no leader" : `node ${n.leader} leads; ${n.tolerated_failures} may fail`],
    ["Disk free", bytes(m.disk_free_bytes), m.disk_lasts_ms == null
        ? `of ${bytes(m.disk_total_bytes)}` : `lasts ${duration(m.disk_lasts_ms)} at this rate`],
    ["Memory", bytes(m.memory_bytes), `of ${bytes(m.memory_budget_bytes)}`],
    broker ? ["Kafka connections", count(m.kafka_connections), kafka]
        : ["Kafka", "external", kafka],
    ["Uptime", duration(uptime_ms)],
]);

export default (page) => () => [page.path
    ? [head("Jobs"), problems(findings(page.status).filter((p) => p.place === "jobs")),
        jobsTable(page)]
    : [head(summary(page.status)), problems(findings(page.status)),
        section("Jobs", jobsTable(page)), section("Machine", machine(page.status))],
command("status")];

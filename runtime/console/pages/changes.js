// SPDX-License-Identifier: Apache-2.0
//
// A job's Changes tab: versions, a preview of reloading the saved file, and past changes.
import { at, badge, button, change, command, duration, empty, h, jobHead, link, loaded, minor,
    modal, note, notice, plural, problem, section, server, source, table, time, visible, wrap,
    wrapped } from "../parts/common.js";
import { appliedInPlace, decision, deployment } from "../parts/deployment.js";

export const fileError = (m) => [problem(m), m.excerpt && source(m.excerpt, m)];

const differences = (label, rows, first) => rows[0] && table({ label, rows, columns: [first,
    wrap("Change", (d) =>
        [h("p.dim", visible(`${d.what} ${d.name}`)), h("p.mono", visible(`${d.sign} ${d.text}`))]),
    wrap("Effect", (d) =>
        [badge(d.class, /^re/.test(d.class) && "warn"), h("p.dim", d.why)])] });

function saved(page, { plan, take_up }) {
    const { job } = page, from_now = take_up === "from-now";
    const verb = from_now ? "Apply from now on" : "Apply now";
    const cost = plan.rebuild && `A rebuild reads up to ${plural(plan.records, "record")}` +
        (plan.rebuild_ms > 999 ? ` in about ${duration(plan.rebuild_ms)}. ` : ". ") +
        (plan.records_gone ? `It lacks ${plural(plan.records_gone, "deleted record")}. ` : "");
    async function run() {
        const done = await change("POST", page.api + "/reload", { from_now });
        if (done.job !== job) page.go(at`jobs/${done.job}`);
        notice(done.rebuild ? "The new version is being built." : "Changes applied.");
    }
    const confirm = () => modal({ title: verb, verb, run, name: job, body: h("p", from_now
        ? "Existing rows are not recomputed. The change applies to new and retried records."
        : cost) });
    return [differences("Differences", plan.differences,
        minor("Line", (d) => d.line || "")) ||
        h("p.dim", "No table or operator differs."),
    cost && note("warn", cost, plan.refused || plan.version === plan.against &&
        `To rebuild, set version = ${plan.version + 1}.`),
    take_up === "no" && plan.differences.some((d) => d.class === "removed") &&
        note("warn", "Only a server started with --drop-removed deletes the removed state."),
    take_up !== "no" && [button(verb, cost ? confirm : run, { primary: true, changes: true }),
        command("reload", job, from_now && "--from-now")]];
}

function versions({ job, runs, previous, rebuild: r }) {
    const building = r && r.state !== "switched", c = building && r.comparison;
    const codes = [...new Set(r?.diagnostics.map((d) => d.code))];
    const action = (verb, route, accept) => [button(verb, () => modal({ title: verb, verb,
        name: job, body: h("p", "Published records are not withdrawn."),
        run: () => change("POST", at`/v1/jobs/${job}/${route}`, { accept }) }), { changes: true }),
    command(route, job, accept && "--accept")];
    const differ = (what, rows, ...more) => rows?.[0] && table({
        label: `${what} that differ`, rows, columns: [...more,
            wrapped(`Version ${r.from}`, "old"), wrapped(`Version ${r.to}`, "new")] });
    return (building || previous > 0) && section("Versions",
        h("p", `Version ${runs} is running`, building && visible(`; ${r.sentence}`), "."),
        codes[0] && h("p", "Explanations:", codes.map((code) => [" ", link(`help#${code}`, code)])),
        differ("Outputs", c?.examples, wrapped("Topic", "topic"), wrapped("Key", "key")),
        c?.tables?.map((t) => t.columns_not_compared?.[0] && h("p",
            `${t.table}: columns not compared: ${t.columns_not_compared.join(", ")}`)),
        c?.tables?.map((t) => t.differs && [h("p",
            `${t.table}: ${t.old_rows} → ${t.new_rows} rows (${t.explanation ?? "unexplained"})`),
        differ(`Rows of ${t.table}`, t.examples)]),
        r?.state === "held" && action(`Switch to version ${r.to}`, r.order, true),
        building ? r.order === "switch" && action(`Abandon version ${r.to}`, "rollback", false)
            : action(`Roll back to version ${previous}`, "rollback", false));
}

export default function changes(page) {
    let stage;
    function sections(c) {
        const response = page.get(page.api + "/versions", {}, 1), v = response.data;
        const automatic = v ? v.automatic : c.plan?.decision;
        const before = stage;
        stage = v && `${v.revision} ${v.runs}`;
        if (automatic && before && before !== stage) server.epoch++; // the decision is out of date
        return [loaded(response, () =>
            (automatic ? deployment(page, v, c.take_up === "accept") : versions(v))),
        section("Saved file", h("p.mono.dim", c.file), c.mistake
            ? [fileError(c.mistake), h("p.dim", "The running version is unaffected.")]
            : !c.changed ? empty("No pending changes.")
                : c.plan.decision ? decision(page, c, v) : saved(page, c)),
        automatic ? appliedInPlace(c.taken_up) : section("Applied changes",
            differences("Applied changes", c.taken_up,
                wrap("When", (d) => time(d.at))) ||
                h("p.dim", "This version has not been changed."),
            command("job", page.job, "--changes"))];
    }
    return () => [jobHead(page), loaded(page.get(page.api + "/changes", {}, 5), sections)];
}

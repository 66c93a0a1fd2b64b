// SPDX-License-Identifier: Apache-2.0
//
// Operator actions on parked records: confirmation dialogs, progress and outcomes.
import { at, badge, button, change, command, count, field, h, link, modal, note, plural, request,
    url, visible } from "./common.js";

const ROUTE = "/v1/parked/decisions";
const OUTCOMES = { cured: "reprocessed", late: "reprocessed, but late",
    failed: "failed again", waiting: "not retried yet", skipped: "skipped", edited: "restored",
    gone: "already reprocessed", overtaken: "overtaken" };
const send = (body) => change("POST", ROUTE, body);
const reasonField = () => field("Reason", "reason", { required: true });

export const VERBS = { retry: "Retry", overwrite: "Overwrite", edit: "Edit", undo: "Undo edit",
    skip: "Skip" };
export const recordLink = (job, id) => link(url("parked", { job, open: id }), "record " + id);
export const errorOf = (r) =>
    visible(r.reason ?? r.message?.replace(/^.*?\.lua:\d+( \(.*?\))?: /, "") ?? "");
export const flags = (options) => Object.entries(options).flatMap(([name, text]) =>
    (text ? ["--" + name, text] : name === "replace" && text === "" ? "--replace=" : []));

export const outcome = (job, r) => [r.message ? recordLink(job, r.id) : "record " + r.id, ": ",
    OUTCOMES[r.outcome], r.outcome === "failed" && ": " + errorOf(r),
    r.behind && `; ${count(r.behind)} unblocked and processed`,
    r.held_by && ["; ", recordLink(job, r.held_by), " failed next"]];

// Renders both values and marks the comma-separated parts that differ.
function differences(before, after) {
    const parts = (text) => visible(text).split(/([,{}\n]\s*)/);
    const marked = (tag, text, others) =>
        h("p.value", parts(text).map((part) => (others.has(part) ? part : h(tag, part))));
    return [h("h3", "Original"), marked("del", before, new Set(parts(after))),
        h("h3", "Edited"), marked("ins", after, new Set(parts(before)))];
}

// Runs `f`, and again with force if the user confirms that the value is a different event.
const withForce = (f) => f(false).catch(async (error) => {
    if (error.code === "other-event" && await modal({ title: "Is this a different event?",
        danger: true, body: h("p", visible(error.detail)), verb: "Replace anyway" }))
        return f(true);
    throw error;
});

export function recordAction({ job, id, value, amended, behind, message }, action) {
    const body = { do: action, job, id }, title = `${VERBS[action]} record ${id}`;
    const text = amended ?? value ?? "";
    if (action === "edit") return modal({ title, verb: "Save and retry",
        body: (v) => [message && note("bad", errorOf({ message })),
            field("New value", "value", { value: text, rows: 5, mono: true }),
            (v.value ?? text) !== value && differences(value ?? "", v.value ?? text),
            command("dlq", "edit", job, id, "--retry"),
            h("p.dim.small", "The command reads the value from standard input.")],
        run: (v) => withForce((force) => send({ ...body, ...v, force })) });
    if (action === "skip") return modal({ title, verb: "Skip", danger: true,
        body: (v) => [h("p", "It is never processed.", behind > 0 && " Blocked records resume."),
            reasonField(), v.reason && command("dlq", "skip", job, id, flags(v))],
        run: (v) => send({ ...body, ...v }) });
    if (action === "overwrite") return modal({ title, verb: VERBS[action], danger: true,
        body: [h("p", "This overwrites what later records wrote."),
            command("dlq", "retry", job, id, "--overwrite")],
        run: () => send({ ...body, do: "retry", overwrite: true }) });
    return send(body);
}

// Does a dry run, confirms, and starts a task. A skip covers exactly the counted records.
export async function bulkAction(page, { rate = 500, selection, ...body }) {
    const { do: action, job, where } = body, isSkip = action === "skip", verb = VERBS[action];
    const dryRun = async (more) =>
        (await request("POST", ROUTE, { ...Object.assign(body, more), dry_run: true })).data;
    const n = await (action === "edit" && !body.find ? modal({ title: "Edit all", verb: "Count",
        body: [h("p", "Replaces a string in the original values and retries those records."),
            field("Find", "find", { required: true, mono: true }),
            field("Replace with", "replace", { mono: true })],
        run: (v) => withForce((force) => dryRun({ ...v, force })) }) : dryRun());
    const { find, replace, force } = body;
    const started = n && await modal({ title: `${verb}: ${plural(n.records, "record")} of ${job}`,
        verb: n.records > 0 && verb, danger: isSkip, name: isSkip && n.records > 0 && job,
        body: (v) => [h("p", `${plural(n.records, "record")} of ${plural(n.keys, "key")}, ` +
            `${count(n.behind)} blocked.`, isSkip && " Skipped records are never processed.",
            n.left_out > 0 && ` Failed requests left out: ${count(n.left_out)}. Retry by id.`),
        isSkip && reasonField(),
        field("Records per second", "rate",
            { type: "number", min: 1, value: rate, required: true }),
        (!isSkip || v.reason) && command("dlq", action, job,
            flags(where).length ? flags(where) : "--all",
            flags({ find, replace, reason: v.reason, rate: v.rate ?? rate }),
            find && "--retry", force && "--force")],
        run: (v) => send({ ...body, rate: +v.rate,
            ...isSkip && { reason: v.reason, selection: n.selection } }) });
    if (started) page.set({ task: started.task, open: null });
}

export function progress(page, t) {
    const labels = { ...OUTCOMES, may_be_late: "possibly late",
        behind_ran: "unblocked and processed", behind_failed: "unblocked but failed" };
    function toggle() {
        page.set({ task: t.task });
        return t.ended ? bulkAction(page, t.request) : change("DELETE", at`/v1/tasks/${t.task}`);
    }
    return h("section.task.card.pad.stack",
        { key: t.task, oncreate: (e) => e.scrollIntoView(false) },
        h("div.row", h("h2", `${VERBS[t.request.do]}: ${count(t.done)} of ` +
            `${plural(t.records, "record")} of ${t.job}`),
        h("span", { role: "status" },
            badge(t.state, { done: "good", failed: "bad" }[t.state])), h("span.grow"),
        t.state !== "done" && button(t.ended ? "Resume" : "Stop", toggle),
        t.ended && button("Dismiss", () => page.set({ task: null }))),
        h("progress", { "aria-label": "Progress", max: t.records || 1, value: t.done }),
        h("p", Object.keys(labels).filter((k) => t[k]).map((k) => `${count(t[k])} ${labels[k]}`)
            .join("; ")),
        t.why && note("bad", visible(t.why)),
        t.failures[0] && h("details", h("summary", "Failures"),
            t.failures.map((r) => h("p", outcome(t.job, r)))));
}

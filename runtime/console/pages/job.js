// SPDX-License-Identifier: Apache-2.0
//
// The job page: status, charts, operator graph and "Try a record".
import { at, badge, button, clock, col, command, count, duration, empty, facts, field, findings,
    form, h, jobHead, line, link, loaded, mono, note, panel, plot, position, problem, problems,
    prose, rate, redraw, request, samples, section, source, table, url, visible,
    wrap } from "../parts/common.js";
import { graph } from "../parts/graph.js";
import { contentColumns } from "../parts/records.js";
import { countedJob, describeRelation } from "../parts/relations.js";
import { fileError } from "./changes.js";

// The "Try a record" form (a dry run). A topic record named in the URL is tried on load.

const toneOf = (code) =>
    ({ effect: "good", kept: "good", passed: "c0", read: "c0", parked: "bad" })[code] ?? "warn";

const POSITION = /^\s*(\d+)@(\d+)\s*$/;

const results = (operator) => operator.results.map((r) => h("p.mono.dim",
    r.key !== null && [line(r.key), ": "], r.old && [line(r.old), " → "], line(r.value)));

function verdict(job, { answer, known, past, now, remark, operators }) {
    const other = (name, x) => x && !answer.sentence.includes(x.sentence) &&
        [name, prose(x.sentence)];
    const deciding = operators.find((o) => o.node === answer.node);
    return [note(toneOf(answer.code),
        h("div.row", badge(answer.code.replace("-", " "), toneOf(answer.code)),
            h("span.dim", known ? "recorded" : "with the current state")),
        h("p", prose(answer.sentence), " ",
            answer.parked && link(at`parked?job=${job}&open=${answer.parked}`, "Open it"),
            answer.code === "not-reloaded" && link(at`jobs/${job}/changes`, "See the changes"))),
    facts([deciding && [`Line ${deciding.line}`, h("code", visible(deciding.what))],
        other("Recorded", past), other("If it arrived now", now), remark && ["Note", remark],
        ...operators.map((o, i) => (!i || o.code !== "passed") && o.results[0] &&
            [i ? `Line ${o.line} now` : "Record", results(o)])])];
}

function newest(page, typed, run) {
    const rows = page.get(at`/v1/topics/${typed.topic}/records`,
        { limit: 5, key: typed.searched }).data?.items;
    return rows?.[0] && table({
        label: "Newest records", rows, key: position, current: typed.value,
        open: (r) => run(typed.value = position(r)),
        columns: [mono("Newest", position), ...contentColumns(page, typed.topic)],
    });
}

function tryForm(page) {
    const { job } = page, { topic, partition, offset, expect } = page.query;
    const typed = { topic, expect, value: offset && `${partition ?? 0}@${offset}` };
    const state = { view };
    const input = (label, name, more) => field(label, name,
        { value: typed[name], oninput: (e) => (typed[name] = e.target.value), ...more });
    // Submits the form. A key without a value selects that key's newest record.
    async function submit() {
        const { topic, key, value } = typed;
        if (!value || key !== typed.searched && POSITION.test(value)) {
            typed.searched = key;
            const { data } = await request("GET",
                url(at`/v1/topics/${topic}/records`, { limit: 1, key }));
            state.data = state.cli = null;
            state.error = `No recent record of ${topic} matches. Is it in another topic?`;
            typed.value = data.items.map(position)[0];
        }
        if (typed.value) await run();
    }
    async function run() {
        const [topic, key, value, expect] =
            ["topic", "key", "value", "expect"].map((name) => typed[name] || null);
        const [, partition, offset] = POSITION.exec(value) ?? [];
        const cli = state.cli = command("try", job, expect && ["--expect", expect],
            offset ? `${topic}:${partition}@${offset}` : [topic, key && ["--key", key], value]);
        page.set({ topic, partition, offset, expect });
        state.data = state.error = null;
        const response = await request("POST", page.api + "/try", { topic, expect,
            ...offset ? { partition: +partition, offset: BigInt(offset) } : { key, value },
        }).catch((error) => ({ error }));
        if (cli === state.cli) Object.assign(state, response);
        redraw();
    }
    function view(sources) {
        const topics = page.status.broker &&
            page.get("/v1/topics", { limit: 1000 }).data?.items.map((t) => t.topic) || [];
        typed.topic ??= sources[0];
        return h("section.stack.try", h("h2", "Try a record"), form(submit,
            input("Topic", "topic",
                { options: [...new Set([...sources, ...topics, typed.topic])] }),
            input("Key", "key", { search: true }),
            input("Expected row", "expect", { placeholder: "its key (optional)" }),
            input("Value, or partition@offset", "value", { grow: true, mono: true,
                required: !page.status.broker,
                placeholder: page.status.broker && "empty: the newest record of the key",
                hint: "Changes no table or topic." }),
            button("Try")),
        problem(state.error),
        h("div.stack", { role: "status" }, state.data && verdict(job, state.data)), state.cli,
        topics.includes(typed.topic) && newest(page, typed, run));
    }
    if (offset) run();
    return state;
}

function summary({ status, inputs }) {
    const slowest = inputs.find((p) =>
        !p.idle && status.watermark_by?.startsWith(`${p.topic}:${p.partition}@`));
    return visible(status.why || status.held_why ||
        (status.lag ? `Lag: ${count(status.lag)}. ` : "Caught up. ") +
        (status.watermark ? `Watermark: ${clock(status.watermark)}` : "No watermark yet") +
        (slowest ? `, held back by partition ${slowest.partition} of ${slowest.topic}.`
            : status.watermark ? ", advancing with the clock." : "."));
}

const losses = (o) => ["parked", "late", "skipped", "dropped"].filter((kind) => o[kind])
    .map((kind) => `${rate(o[kind])} ${kind}`).join(", ");

function details(page, node, o, tried) {
    const { job, api } = page;
    return panel(visible(o.what), page,
        loaded(page.get(api + "/source"), ({ text }) => source(text, { line: node.line })),
        facts([o.window && ["Per", o.window], o.details && ["Settings", o.details],
            ["Since start", `${count(o.records)} in, ${count(o.passed)} out`],
            o.ns > 0 && o.records > 0 && ["Per record", `${rate(o.ns / o.records / 1000)} µs`],
            o.parked > 0 && ["Parked", link(at`parked?job=${job}`, count(o.parked))],
            tried && ["Tried record", [visible(tried.does), results(tried)]]]),
        o.late > 0 && [loaded(page.get(api + "/late", { operator: node.id, limit: 10 }, 5),
            ({ items }) => table({ label: "Late records", rows: items, columns: [
                col("Late", (r) => link(
                    at`topics/${r.topic}?open=${r.partition}@${r.offset}`, line(r.key))),
                wrap("Outcome", (r) => r.outcome),
                wrap("Event time", (r) => clock(r.time)),
                wrap("Watermark", (r) => [clock(r.watermark), r.clock_at && " by the clock"])],
            })), command("job", job, "--late")]);
}

function plots(page) {
    const { job, range } = page;
    const { data } = page.get("/v1/history", { of: "in,out,lag,step", job, range }, 5);
    const one = (label, names, format) => plot({ label, format, height: 90,
        x: samples(data, names[0], job).x,
        lines: names.map((of) =>
            ({ name: of === "step" ? "batch" : of, y: samples(data, of, job).y })) });
    return h("div.grid", one("Records per second", ["in", "out"]),
        one("Lag", ["lag"]), one("Time per batch", ["step"], duration));
}

export default function (page) {
    const { job, api } = page, tester = tryForm(page);
    const tried = (i) => tester.data?.operators.find((o) => o.node === i);
    let now, before;
    function operators({ nodes, graph: boxes, operators, busy_ns, status }) {
        const sum = operators.reduce((ns, o) => ns + +o.ns, 0), open = +page.query.open;
        const share = (ns) => Math.round(100 * ns / Math.max(busy_ns, sum, 1)) + " %";
        const sources = nodes.filter((n) => !n.inputs.length && n.topic)
            .sort((a, b) => !!a.changelog - !!b.changelog).map((n) => n.topic);
        const absent = status.reason === "topic-missing" && status.reason_topic;
        const show = (i) => (boxes[i].name ? page.go(at`jobs/${job}/data?table=${boxes[i].name}`)
            : page.set({ open: boxes[i].node }));
        function describe(k) {
            const { node: i, name } = boxes[k];
            if (name) return describeRelation(boxes[k], [countedJob(page, job)]);
            const o = operators[i], more = o.records - before?.operators[i]?.records;
            const speed =
                more >= 0 ? 1e3 * more / (new Date(now.now) - new Date(before.now)) : null;
            const usual = o.parked ? "bad" : o.late ? "warn" : !losses(o) && "dim";
            return { tone: tried(i) ? toneOf(tried(i).code) : tester.data ? "dim" : usual,
                texts: [o.what, `${rate(speed)}/s · ${share(o.ns)} · ` +
                    (nodes[i].native ? "native" : "lua") +
                    (o.rows === null ? "" : ` · rows: ${rate(o.rows)}${o.rows < 1e4 ? "" : "+"}`),
                tester.data ? tried(i)?.does ?? "not reached"
                    : losses(o) || o.window || `line ${nodes[i].line}`].map(visible) };
        }
        return [absent && empty(`Waiting for topic ${absent}. Create it, then send a record:`,
                command("topics", "create", absent), command("produce", absent)),
        plots(page), h("div", { class: nodes[open] ? "split" : "beside" },
            !nodes[open] && sources[0] && tester.view(sources),
            section("Operators",
                graph(boxes, describe, show, boxes.findIndex((b) => b.node === open)),
                busy_ns > sum && h("p.dim.small",
                    `Reading, committing: ${share(busy_ns - sum)} of its time`)),
            nodes[open] && details(page, nodes[open], operators[open], tried(open))),
        command("job", job)];
    }
    return () => {
        const response = page.get(api, {}, 2);
        if (response.data !== now) [before, now] = [now, response.data];
        return [jobHead(page, { about: now?.version > 0 && summary(now) }),
            loaded(response, () => (now.nodes.length
                ? [problems(findings(page.status).filter((p) => p.job === job)), operators(now)]
                : loaded(page.get(api + "/changes", {}, 5), (saved) =>
                    fileError(saved.mistake ?? { detail: now.status.why }))))];
    };
}

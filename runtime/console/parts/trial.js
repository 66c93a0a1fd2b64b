// SPDX-License-Identifier: Apache-2.0
//
// Try a record. A record of a topic stands in the address, and is tried when that is opened.
import { at, request, url } from "../api.js";
import { visible } from "./format.js";
import { h, redraw } from "./html.js";
import { table } from "./table.js";
import { badge, button, command, facts, field, form, link, note, problem, prose } from "./ui.js";
import { line } from "./value.js";

export const toneOf = (code) =>
    ({ effect: "good", kept: "good", passed: "c0", read: "c0", parked: "bad" })[code] ?? "warn";

const POSITION = /^\s*(\d+)@(\d+)\s*$/, place = (r) => `${r.partition}@${r.offset}`;

export const results = (operator) => operator.results.map((r) => h("p.mono.dim",
    r.key !== null && [line(r.key), ": "], r.old && [line(r.old), " → "], line(r.value)));

function verdict(job, { answer, known, past, now, remark, operators }) {
    const other = (name, x) => x && !answer.sentence.includes(x.sentence) &&
        [name, prose(x.sentence)];
    const deciding = operators.find((o) => o.node === answer.node);
    return [note(toneOf(answer.code),
        h("div.row", badge(answer.code.replace("-", " "), toneOf(answer.code)),
            h("span.dim", known ? "on record" : "as the job stands now")),
        h("p", prose(answer.sentence), " ",
            answer.parked && link(at`parked?job=${job}&open=${answer.parked}`, "Open it"),
            answer.code === "not-reloaded" && link(at`jobs/${job}/changes`, "See the changes"))),
    facts([deciding && [`Line ${deciding.line}`, h("code", visible(deciding.what))],
        other("On record", past), other("If it came now", now), remark && ["Note", remark],
        ...operators.map((o, i) => (!i || o.code !== "passed") && o.results.length > 0 &&
            [i ? `Line ${o.line} now` : "Record", results(o)])])];
}

function newest(page, typed, run) {
    const rows = page.get(at`/v1/topics/${typed.topic}/records`,
        { limit: 5, key: typed.sought }).data?.items;
    return rows?.length > 0 && table({
        label: "Newest records", rows, key: place, current: typed.value,
        open: (r) => run(typed.value = place(r)),
        columns: [{ name: "Newest", mono: true, cell: place },
            { name: "Key", mono: true, cell: (r) => line(r.key) },
            { name: "Value", mono: true, wide: true, cell: (r) => line(r.value) }],
    });
}

export function trial(page) {
    const { job } = page.params, { topic, partition, offset, expect } = page.query;
    const typed = { topic, expect, value: offset && `${partition ?? 0}@${offset}` };
    const state = { view };
    const input = (label, name, more) => field(label, name,
        { value: typed[name], oninput: (e) => (typed[name] = e.target.value), ...more });
    // A key without a value means the newest record of that key.
    async function submit() {
        const { topic, key, value } = typed;
        if (!value || key !== typed.sought && POSITION.test(value)) {
            typed.sought = key;
            const { data } = await request("GET",
                url(at`/v1/topics/${topic}/records`, { limit: 1, key }));
            state.data = state.same = null;
            state.error = `No such record is among the newest of ${topic}. Is it in another topic?`;
            typed.value = data.items.map(place)[0];
        }
        if (typed.value) await run();
    }
    async function run() {
        const [topic, key, value, expect] =
            ["topic", "key", "value", "expect"].map((name) => typed[name] || null);
        const [, partition, offset] = POSITION.exec(value) ?? [];
        const same = state.same = command("try", job, expect && ["--expect", expect],
            offset ? `${topic}:${partition}@${offset}` : [topic, key && ["--key", key], value]);
        page.set({ topic, partition, offset, expect });
        state.data = state.error = null;
        const answer = await request("POST", at`/v1/jobs/${job}/try`, { topic, expect,
            ...offset ? { partition: +partition, offset: BigInt(offset) } : { key, value },
        }).catch((error) => ({ error }));
        if (same === state.same) Object.assign(state, answer);
        redraw();
    }
    function view(sources) {
        const topics = page.status.broker &&
            page.get("/v1/topics", { limit: 1000 }).data?.items.map((t) => t.topic) || [];
        typed.topic ??= sources[0];
        return h("section.stack.trial", h("h2", "Try a record"), form(submit,
            input("Topic", "topic",
                { options: [...new Set([...sources, ...topics, typed.topic])] }),
            input("Key", "key", { search: true }),
            input("Expected row", "expect", { placeholder: "its key (optional)" }),
            input("Value, or partition@offset", "value", { grow: true, mono: true,
                required: !page.status.broker,
                placeholder: page.status.broker && "empty: the newest record of the key",
                hint: "Tables and topics are not touched." }),
            button("Try", null, { primary: true })),
        problem(state.error),
        h("div.stack", { role: "status" }, state.data && verdict(job, state.data)), state.same,
        topics.includes(typed.topic) && newest(page, typed, run));
    }
    if (offset) run();
    return state;
}

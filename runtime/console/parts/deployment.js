// SPDX-License-Identifier: Apache-2.0
//
// The Changes tab's sections for a job with automatic versions: the decision on its saved file, and
// the build, its questions and the rollback. The server's version numbers are not shown.
import { button, change, command, duration, h, link, modal, note, notice, plural, prose, section,
    table, time, url, visible, wrap } from "./common.js";

const sentence = (text) => prose(`${text[0].toUpperCase()}${text.slice(1)}.`);
const activeBuild = ({ rebuild }) => rebuild?.state !== "switched" && rebuild;

const questionList = (questions) => questions.map(({ code, message }) => note("warn", h("p",
    sentence(message.replace("With --accept", "If you accept")), " ", link(`help#${code}`, code))));

const confirmAccept = (page, title, questions, run) => modal({ title, verb: "Accept",
    danger: true, name: page.job, body: questionList(questions), run });

const acceptButton = (page, questions, run) => button("Accept",
    () => confirmAccept(page, "Deploy", questions, run), { primary: true, changes: true });

// Renders the decision on the saved file. `versions` is unset until it has loaded.
export function decision(page, { plan, take_up }, versions) {
    const accept = take_up === "accept", [summary, ...effects] = plan.decision.effects;
    const builds = ["carry", "recompute", "back"].includes(plan.decision.method);
    if (builds && versions?.rebuild?.to === plan.version) // it may have switched since the preview
        return h("p.dim", "This code is being deployed.");
    async function run() {
        const done = await change("POST", page.api + "/reload", { accept });
        notice(done.rebuild ? "The build has begun." : "Deployed.");
    }
    return [h("div.card.pad.stack", h("p", h("strong", sentence(summary))),
        effects.map((effect) => h("p", sentence(effect))),
        builds && h("p.dim", `The build reads up to ${plural(plan.records, "record")}` +
            (plan.rebuild_ms > 999 ? ` in about ${duration(plan.rebuild_ms)}` : "") +
            ", while the old code keeps running.")),
    questionList(plan.questions), plan.refused && note("warn", sentence(plan.refused)),
    take_up !== "no" && [accept ? acceptButton(page, plan.questions, run)
        : button("Deploy", run, { primary: true, changes: true }),
    command("reload", page.job, accept && "--accept")]];
}

// A switch would answer the saved file's question instead of the build's, if there are both.
function held(page, { rebuild, shards = 1 }, fileAsks) {
    const questions = rebuild.diagnostics;
    async function run() {
        for (let shard = 0; shard < shards; shard++)
            await change("POST", url(page.api + "/switch", { shard }), { accept: true });
    }
    return [h("p", "The new code is ready, and waits for your answer. The job keeps its old code."),
        questionList(questions),
        fileAsks ? h("p.dim", "The saved file has other code, with a question of its own.")
            : [acceptButton(page, questions, run), command("switch", page.job, "--accept")]];
}

// Any shard's page shows the question of the shard for which its own build waits.
function progress(page, versions, fileAsks) {
    const r = versions.rebuild, total = Number(r.records_in) + Number(r.lag);
    const asking = r.waits_for?.state === "held"
        ? page.get(page.api + "/versions", { shard: r.waits_for.shard }, 1).data : versions;
    if (asking?.rebuild?.state === "held") return held(page, asking, fileAsks);
    return r.state !== "building" ? note("warn", sentence(r.sentence)) : [
        h("p", sentence(r.sentence)),
        h("progress", { "aria-label": "Build", key: total > 0,
            ...total > 0 && { max: total, value: r.records_in } })];
}

const abandoned = ({ rebuild: r }) => (r.state === "held"
    ? [h("p", "The last build is abandoned, since the job could not run while it waited for an " +
        "answer. To build it again and go ahead, deploy its code with --accept."),
    questionList(r.diagnostics)]
    : note("bad", h("p", h("strong", "The last build is abandoned.")),
        h("p", sentence(r.sentence))));

function rollbackButton(page, verb, effect) {
    async function send(accept) {
        const address = url(page.api + "/rollback", { shard: 0 }); // it acts on all shards
        notice((await change("POST", address, { accept })).rebuild
            ? "The rollback has begun." : "The earlier code runs.");
    }
    async function ask() {
        const run = () => send(false).catch((e) => (e.questions?.[0] ? e : Promise.reject(e)));
        const { questions } =
            await modal({ title: verb, verb, name: page.job, body: h("p", effect), run }) ?? {};
        if (questions) confirmAccept(page, verb, questions, () => send(true));
    }
    return [button(verb, ask, { changes: true }), command("rollback", page.job)];
}

export function deployment(page, versions, fileAsks) {
    const r = activeBuild(versions);
    return (r || versions.abandoned || versions.can_roll_back) && section("Deployment",
        r && progress(page, versions, fileAsks),
        versions.abandoned && abandoned(versions.abandoned),
        r ? r.order === "switch" && rollbackButton(page, "Abandon the build",
            "The job keeps its old code.")
            : versions.can_roll_back && [h("p.dim", "The last deployment can be undone."),
                rollbackButton(page, "Roll back",
                    "The earlier code runs again. Published records are not withdrawn.")]);
}

export const appliedInPlace = (rows) => rows[0] && section("Applied without recomputing",
    table({ label: "Applied changes", rows, columns: [wrap("When", (d) => time(d.at)),
        wrap("Change", (d) => [d.what !== "operator" && h("p.dim", visible(`${d.what} ${d.name}`)),
            h("p.mono", visible(`${d.sign} ${d.text}`))])] }));

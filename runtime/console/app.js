// SPDX-License-Identifier: Apache-2.0
//
// The frame around all pages: addresses, menu, switches, keys, and the stream of the status.
import { login, server, stream } from "./api.js";
import { clock, rate, zone } from "./parts/format.js";
import { h, notice, noticed, redraw, views } from "./parts/html.js";
import { Page } from "./parts/page.js";
import { button, closer, empty, explainLogin, head, href, link, note } from "./parts/ui.js";
import { places } from "./places.js";

// The places of the menu, each with the letter that leads there after `g`.
const MENU = [
    ["", "Overview", "o"], ["topics", "Topics", "t"], ["groups", "Groups", "g"],
    ["jobs", "Jobs", "j"], ["parked", "Parked", "p"], ["outbox", "Outbox", "x"],
    ["schemas", "Schemas", "s"],
];
const SILENCE_MS = 5000;

const find = (selector) => document.querySelector(selector);
const tell = (error) => notice(error.detail);
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const firstStatus = Promise.withResolvers();
let page, afterG, answered = Date.now(), shown = answered;

function go(address) {
    history.pushState(null, "", href(address));
    visit();
}

async function load(visited) {
    for (const [address, name] of places) {
        const match = visited.path.match(`^${address.replace(/:(\w+)/g, "(?<$1>[^/]+)")}$`);
        if (!match) continue;
        visited.params = { ...match.groups };
        for (const n in match.groups) visited.params[n] = decodeURIComponent(match.groups[n]);
        const module = await import(`./pages/${name}.js`).catch(() => null);
        visited.missing = !module;
        await firstStatus.promise;
        if (!module) return () => empty("This page opens when the server answers again.");
        return visited === page && module.default(visited);
    }
    return () => [head("Not found"), empty("No page has this address.", link("", "Overview"))];
}

async function visit() {
    const path = location.pathname.replace(/^\/console\/?|\/$/g, ""), last = page;
    const code = /^#code=(.+)/.exec(location.hash)?.[1];
    if (code) history.replaceState(null, "", location.pathname + location.search);
    const session = (code || !last) && login(code).catch(tell);
    if (path === last?.path) return redraw();
    last?.leave();
    find("dialog")?.close();
    const visited = (page = Object.assign(new Page(), { path, go }));
    notice("");
    [visited.view] = await Promise.all([load(visited), session]);
    if (last && !document.activeElement.closest("main, dialog"))
        find("main").focus({ preventScroll: true });
    redraw();
}

async function help() {
    if (!server.gone) (await import("./pages/help.js")).openHelp(page);
}

function choice(name, current, options, chosen) {
    return h("div.choice", { role: "group", "aria-label": name },
        Object.entries(options).map(([value, text]) => h("button", {
            "aria-pressed": value === current,
            onclick() {
                localStorage[name] = value;
                chosen?.(value);
            },
        }, text)));
}

function menuItem([address, name]) {
    const n = server.status?.problems.filter((p) => !address || p.place === address).length;
    const figure = n > 0 && address === "parked" &&
        server.status.jobs.reduce((sum, job) => sum + job.parked, 0) || n;
    return link(address, { "aria-current": page.path.split("/")[0] === address && "page" },
        name, n > 0 && h("span.count", rate(figure), h("span.unseen", " to look at")));
}

function frame() {
    const { status, gone } = server, local = localStorage.zone === "local";
    const theme = localStorage.theme ?? (prefersDark.matches ? "dark" : "light");
    document.documentElement.className = localStorage.theme ?? "";
    document.title = [...page.path.split("/").reverse(), "leat"].filter(Boolean).join(" · ");
    return [
        h("button.skip", { onclick: () => find("main").focus() }, "Skip to the page"),
        h("nav.menu", { "aria-label": "Places" },
            h("div.brand", h("img", { src: href("leat.svg"), alt: "" }), "leat",
                h("span.dim.small", status?.version)),
            MENU.map(menuItem)),
        h("header.top.row",
            h("div.grow", h("b", status?.name), " ", h("span.dim.minor", location.host)),
            !server.mayChange && button("Read-only", explainLogin, { small: true }),
            button("Help", help, { small: true }),
            h("div.row",
                choice("range", page.range, { "15m": "15 min", "24h": "24 h" },
                    (range) => page.set({ range })),
                choice("zone", local ? "local" : "utc",
                    { utc: "UTC", local: local ? `Local (${zone()})` : "Local" }),
                choice("theme", theme, { light: "Light", dark: "Dark" }))),
        h("div.silence", { role: "alert" }, gone &&
            note("warn", `No answer since ${clock(answered)} ${zone()}. Trying again every 2 s.`)),
        h("main.stack", { key: page.path, tabindex: -1, class: gone && "stale" }, page.draw()),
        h("div.notice", { role: "status" },
            noticed && h("div.card.row", h("span.grow", noticed), closer(() => notice("")))),
    ];
}

function onStatus(status) {
    // A browser does not ask again for a module that it has once failed to load.
    if (server.gone && page.missing) location.reload();
    if (server.gone || status.uptime_ms < server.status?.uptime_ms) {
        server.epoch++;
        login().catch(tell);
    }
    Object.assign(server, { status, gone: false });
    answered = Date.now();
    firstStatus.resolve();
}

// The row to which the down arrow leads: that of the next table, if it is in sight.
const rowAfter = (element) => !element.closest("textarea, select, .editor, .panel") &&
    [...document.querySelectorAll("tr[tabindex='0']")].find((row) => {
        const { top } = row.getBoundingClientRect();
        return element.compareDocumentPosition(row) & Node.DOCUMENT_POSITION_FOLLOWING &&
            top > 0 && top < innerHeight;
    });

addEventListener("keydown", (event) => {
    const { key, target } = event, place = afterG && MENU.find((item) => item[2] === key);
    afterG = false;
    if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
    if (find("dialog[open]")) return;
    if (key === "Escape") {
        if (find(".panel")) find(".panel .close").click();
        else if (target.matches(":read-write, select")) target.blur();
        return notice("");
    }
    const row = key === "ArrowDown" && rowAfter(target);
    if (row) {
        row.focus();
        return event.preventDefault();
    }
    if (target.matches(":read-write, select") || localStorage.letters === "off") return;
    if (place) go(place[0]);
    else if (key === "g") afterG = true;
    else if (key === "?") help();
    else if (key === "/") (find("[data-search]") ?? find("main :read-write"))?.focus();
    else return;
    event.preventDefault();
});

addEventListener("click", (event) => {
    const address = event.target.closest("a")?.getAttribute("href");
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.defaultPrevented) return;
    if (!/^(\/console\/|\?)/.test(address)) return;
    event.preventDefault();
    go(address);
});

addEventListener("popstate", visit);
prefersDark.onchange = redraw;
addEventListener("visibilitychange", () => (shown = Date.now()));

setInterval(() => {
    if (document.hidden || Date.now() - Math.max(answered, shown) < SILENCE_MS) return;
    server.gone = true;
    redraw();
}, 1000);

views.set(find("#console"), frame);
stream("/v1/events", { status: onStatus, error: () => (server.gone = true) });
visit();

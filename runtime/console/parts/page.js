// SPDX-License-Identifier: Apache-2.0
//
// One visit of an address. A module of pages/ gets a Page and returns its view: a function that
// describes the page, and is called after every event and answer, and once a second.
import { request, server, url } from "../api.js";
import { redraw } from "./html.js";

export class Page {
    #answers = new Map();
    #life = new AbortController();
    signal = this.#life.signal;

    get status() { return server.status; }
    get query() { return Object.fromEntries(new URLSearchParams(location.search)); }
    get range() { return (this.query.range ?? localStorage.range) === "24h" ? "24h" : "15m"; }
    get hash() { return new URLSearchParams("h=" + location.hash.slice(1)).get("h"); }

    set = (query, hash = location.hash) => {
        const address = url(location.pathname, { ...this.query, ...query }) + hash;
        if (!this.signal.aborted) history.replaceState(null, "", address);
        redraw();
    };

    setHash = (text) => this.set({}, text ? "#" + encodeURIComponent(text) : "");

    // The {data, error, loading} of a route, which is kept fresh while the view asks for it.
    get(path, query, everySeconds = Infinity) {
        const address = url(path, query), answer = this.#answers.get(address) ?? {};
        const isOld = Date.now() - answer.at > everySeconds * 1000 && !server.gone;
        this.#answers.set(address, answer);
        answer.wanted = true;
        if (!answer.loading && (answer.epoch !== server.epoch || isOld)) {
            Object.assign(answer, { loading: true, epoch: server.epoch });
            request("GET", address, null, { signal: this.signal })
                .catch((error) => ({ error }))
                .then((result) => {
                    Object.assign(answer, { error: null, loading: false, at: Date.now() }, result);
                    redraw();
                });
        }
        return answer;
    }

    draw() {
        const description = this.view?.();
        for (const [address, answer] of this.#answers) {
            if (!answer.wanted) this.#answers.delete(address);
            answer.wanted = false;
        }
        return description;
    }

    leave() { this.#life.abort(); }
}

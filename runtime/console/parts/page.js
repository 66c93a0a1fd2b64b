// SPDX-License-Identifier: Apache-2.0
//
// The state of the open page. A module in pages/ takes a Page and returns its view: a render
// function that is called after every event and response, and once a second.
import { at, redraw, request, server, url } from "./common.js";

export class Page {
    #cache = new Map();
    #scope = new AbortController();
    signal = this.#scope.signal;

    get status() { return server.status; }
    get job() { return this.params.job; }
    get api() { return at`/v1/jobs/${this.job}`; }
    get query() { return Object.fromEntries(new URLSearchParams(location.search)); }
    get range() { return (this.query.range ?? localStorage.range) === "24h" ? "24h" : "15m"; }
    get hash() { return new URLSearchParams("h=" + location.hash.slice(1)).get("h"); }

    set = (query, hash = location.hash) => {
        const address = url(location.pathname, { ...this.query, ...query }) + hash;
        if (!this.signal.aborted) history.replaceState(null, "", address);
        redraw();
    };

    setHash = (text) => this.set({}, text ? "#" + encodeURIComponent(text) : "");

    // Returns a route's cached {data, error, loading}, refreshed while the view requests it.
    get(path, query, everySeconds = Infinity) {
        const address = url(path, query), entry = this.#cache.get(address) ?? {};
        const isOld = Date.now() - entry.at > everySeconds * 1000 && !server.down;
        this.#cache.set(address, entry);
        entry.used = true;
        if (!entry.loading && (entry.epoch !== server.epoch || isOld)) {
            Object.assign(entry, { loading: true, epoch: server.epoch });
            request("GET", address, null, { signal: this.signal })
                .catch((error) => ({ error }))
                .then((result) => {
                    Object.assign(entry, { error: null, loading: false, at: Date.now() }, result);
                    redraw();
                });
        }
        return entry;
    }

    draw() {
        const vnode = this.view?.();
        for (const [address, entry] of this.#cache) {
            if (!entry.used) this.#cache.delete(address);
            entry.used = false;
        }
        return vnode;
    }

    leave() { this.#scope.abort(); }
}

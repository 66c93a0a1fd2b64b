// SPDX-License-Identifier: Apache-2.0
//
// h() describes an element, and a redraw changes only what differs from the last description, so
// that focus and typed text survive it. A string is always a text node. A child is known by its
// `key`, or else by its place among its siblings, where null and false keep their places.
const SVG = "http://www.w3.org/2000/svg";
const KEY = Symbol(); // the field "key" of a form would hide a property of that name

class Description {}

export function h(selector, ...children) {
    const [tag, ...classes] = selector.split(".");
    const attributes = children[0]?.constructor === Object ? { ...children.shift() } : {};
    attributes.class = [...classes, attributes.class].filter(Boolean).join(" ") || null;
    return Object.assign(new Description(), { tag, attributes, children });
}

// While the handler of a click or a form works, its element is busy and takes no second one.
async function handle(event) {
    const element = event.currentTarget;
    const acts = event.type === "click" || event.type === "submit";
    if (event.type === "submit") event.preventDefault();
    if (acts && element.ariaBusy) return;
    try {
        const work = element.described.attributes["on" + event.type]?.(event);
        if (acts && work?.then) element.ariaBusy = true;
        redraw();
        await work;
    } catch (error) {
        if (error.detail) notice(error.detail);
        else if (error.name !== "AbortError") throw error;
    } finally {
        if (acts) element.ariaBusy = null;
        redraw();
    }
}

function update(element, description) {
    const old = element.described?.attributes ?? {};
    element.described = description;
    patch(element, description.children);
    for (const name in { ...old, ...description.attributes }) {
        const value = description.attributes[name];
        if (value === old[name] || name === "key") continue;
        if (name.startsWith("on")) element[name] = value ? handle : null;
        else if (name === "value" || name === "checked") element[name] = value ?? "";
        else if (value == null || (value === false && !name.startsWith("aria-")))
            element.removeAttribute(name);
        else element.setAttribute(name, value);
    }
}

function flatten(children, path) {
    return children.flatMap((child, i) => {
        if (Array.isArray(child)) return flatten(child, `${path}${i}.`);
        if (child == null || child === false || child === "") return [];
        return [[`${path}${child.attributes?.key ?? "#" + i} ${child.tag}`, child]];
    });
}

// The attribute `oncreate` gets a new element once that is in the document.
function create(parent, { tag, attributes }) {
    const space = tag === "svg" ? SVG : parent.namespaceURI;
    const element = document.createElementNS(space, tag);
    if (attributes.oncreate) queueMicrotask(() => attributes.oncreate(element));
    return element;
}

export function patch(parent, children) {
    const old = new Map([...parent.childNodes].map((node) => [node[KEY], node]));
    const nodes = new Set(flatten(children, "").map(([key, child]) => {
        if (child instanceof Node) return child;
        const isElement = child instanceof Description;
        const node = old.get(key) ?? (isElement ? create(parent, child) : new Text());
        old.delete((node[KEY] = key));
        if (isElement && node.described !== child) update(node, child);
        if (!isElement && node.data !== String(child)) node.data = child;
        return node;
    }));
    for (const node of [...parent.childNodes]) if (!nodes.has(node)) node.remove();
    let next = parent.firstChild;
    for (const node of nodes) {
        if (node === next) next = next.nextSibling;
        else parent.insertBefore(node, next);
    }
}

// The elements that a redraw fills, each with the function that describes its children.
export const views = new Map();
let due = false;

export function redraw() {
    if (due) return;
    due = true;
    queueMicrotask(() => {
        const focused = document.activeElement, panel = focused.closest(".panel");
        due = false;
        for (const [element, view] of views) patch(element, [view()]);
        for (const element of [focused, panel])
            if (document.activeElement === document.body) element?.focus({ preventScroll: true });
    });
}

// A notice stays until it is closed, another one comes, or the page is left.
export let noticed = "";

export function notice(text) {
    noticed = text;
    redraw();
}

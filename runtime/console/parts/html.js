// SPDX-License-Identifier: Apache-2.0
//
// A virtual DOM. h() returns a VNode, and a redraw patches only the differences, which preserves
// focus and typed text. A string is always a text node. Children are matched by `key`, or else by
// sibling index, which counts null and false too.
const SVG = "http://www.w3.org/2000/svg";
const KEY = Symbol(); // a form field named "key" would shadow a property of that name

class VNode {}

export function h(selector, ...children) {
    const [tag, ...classes] = selector.split(".");
    const attributes = children[0]?.constructor === Object ? { ...children.shift() } : {};
    attributes.class = [classes, attributes.class].flat().filter(Boolean).join(" ") || null;
    return Object.assign(new VNode(), { tag, attributes, children });
}

// Dispatches an event. While a click or submit handler runs, its element ignores further ones.
async function handle(event) {
    const element = event.currentTarget;
    const isAction = event.type === "click" || event.type === "submit";
    if (event.type === "submit") event.preventDefault();
    if (isAction && element.ariaBusy) return;
    try {
        const work = element.vnode.attributes["on" + event.type]?.(event);
        if (isAction && work?.then) element.ariaBusy = true;
        redraw();
        await work;
    } catch (error) {
        if (error.detail) notice(error.detail);
        else if (error.name !== "AbortError") throw error;
    } finally {
        if (isAction) element.ariaBusy = null;
        redraw();
    }
}

function update(element, vnode) {
    const old = element.vnode?.attributes ?? {};
    element.vnode = vnode;
    patch(element, vnode.children);
    for (const name in { ...old, ...vnode.attributes }) {
        const value = vnode.attributes[name];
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

// Creates an element, and passes it to `oncreate` once it is in the document.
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
        const isElement = child instanceof VNode;
        const node = old.get(key) ?? (isElement ? create(parent, child) : new Text());
        old.delete((node[KEY] = key));
        if (isElement && node.vnode !== child) update(node, child);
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

// The root elements to redraw, each with its render function.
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

// The current notice, shown until it is closed or replaced, or the page is left.
export let noticeText = "";

export function notice(text) {
    noticeText = text;
    redraw();
}

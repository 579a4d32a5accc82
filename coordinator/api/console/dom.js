// Creates and updates DOM elements. Strings always become text nodes, never markup.

const svgTags = new Set(["svg", "path", "rect", "line", "circle", "title"]);
const events = ["onclick", "oninput", "onchange", "onsubmit", "onpointermove", "onpointerleave"];

// Replaces invisible and bidirectional control characters with their code points.
function visible(text) {
  const number = (char) => `‹U+${char.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}›`;
  return String(text).replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu, number);
}

function toNodes(children) {
  return children
    .flat(Infinity)
    .filter((item) => item || item === 0)
    .map((item) => (item instanceof Node ? item : new Text(visible(item))));
}

// Creates an element: h("a.quiet", { href }, "text", ...). Attributes are optional; false or empty children
// are skipped.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (events.includes(name)) element[name] = value;
    else if (value !== false && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...toNodes(children));
  return element;
}

// Patches only the differences, which preserves focus, selection and typed input.
export function update(parent, ...children) {
  const wanted = toNodes(children);
  const present = [...parent.childNodes];
  present.slice(wanted.length).forEach((item) => item.remove());
  wanted.forEach((node, i) => (present[i] ? change(present[i], node) : parent.append(node)));
}

function change(node, to) {
  // Replace rather than patch, so that a control never changes its meaning during a click.
  if (node.nodeName !== to.nodeName || node.dataset?.key !== to.dataset?.key) return node.replaceWith(to);
  if (node instanceof Text) {
    if (node.data !== to.data) node.data = to.data;
    return;
  }
  for (const name of node.getAttributeNames())
    if (!to.hasAttribute(name) && name !== "open") node.removeAttribute(name);
  for (const { name, value } of to.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  for (const name of events) node[name] = to[name];
  update(node, ...to.childNodes);
}

// Requests a redraw from main.js.
export function redraw() {
  dispatchEvent(new Event("redraw"));
}

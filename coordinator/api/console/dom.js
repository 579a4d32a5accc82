// Makes elements, and brings what is on the screen up to date. Texts only ever become text nodes, never markup.

const svgTags = new Set(["svg", "path", "rect", "line", "circle", "title"]);
const events = ["onclick", "oninput", "onchange", "onsubmit", "onpointermove", "onpointerleave"];

// Characters that are invisible, or turn the text behind them around, are shown by their numbers.
function visible(text) {
  const number = (one) => `‹U+${one.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}›`;
  return String(text).replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]/gu, number);
}

function nodesOf(children) {
  return children
    .flat(Infinity)
    .filter((each) => each || each === 0)
    .map((each) => (each instanceof Node ? each : new Text(visible(each))));
}

// h("a.quiet", { href }, "text", ...). The attributes may be left out. Children that are false or empty are skipped.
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
  element.append(...nodesOf(children));
  return element;
}

// Changes only what differs, so that focus, selection and what was typed stay as they are.
export function update(parent, ...children) {
  const wanted = nodesOf(children);
  const present = [...parent.childNodes];
  present.slice(wanted.length).forEach((each) => each.remove());
  wanted.forEach((node, i) => (present[i] ? change(present[i], node) : parent.append(node)));
}

function change(node, to) {
  // A control never turns into another one under somebody's finger.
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

// Asks main.js to draw the page again.
export function redraw() {
  dispatchEvent(new Event("redraw"));
}

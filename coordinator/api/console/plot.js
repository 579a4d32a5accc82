// One figure over time. Pointing at a plot shows the values of that moment in all of them.
import { h, redraw } from "dom.js";
import { duration, time } from "format.js";

const columnsMax = 120;
let pointer; // from 0 to 1, across a plot

export const sum = (samples, name) => samples.reduce((all, each) => all + (each[name] ?? 0), 0);

// 1, 2 or 5, times a power of ten.
export function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return [1, 2, 5, 10].find((each) => each * power >= value) * power;
}

function point(event) {
  const { left, width } = event.currentTarget.getBoundingClientRect();
  pointer = event.type === "pointerleave" ? undefined : Math.min((event.clientX - left) / width, 0.999);
  redraw();
}

// A step for each value. Where nothing is known, there is a gap.
function outline(values, top) {
  let line = "";
  let area = "";
  values.forEach((value, x) => {
    if (value === undefined) return;
    const y = (100 - (100 * value) / top).toFixed(1);
    line += `${values[x - 1] === undefined ? "M" : "L"}${x} ${y}h1`;
    area += `M${x} 100V${y}h1V100z`;
  });
  return [h("path.area", { d: area }), h("path.line", { d: line })];
}

// `valueOf` makes one value of the samples of a column, and `format` its text.
export function plot(title, span, samples, valueOf, format) {
  const stepMs = Math.max(span.ms / columnsMax, 1000);
  const from = Math.ceil((span.to - 2000) / stepMs) * stepMs - span.ms;
  const columns = Array.from({ length: span.ms / stepMs }, () => []);
  for (const each of samples) columns[Math.floor((each.at_ms - from) / stepMs)]?.push(each);
  const values = columns.map((some) => (some.length > 0 ? valueOf(some) : undefined));
  const highest = Math.max(...values.map((each) => each ?? 0));
  const top = roundUp(highest);
  const x = pointer === undefined ? undefined : Math.floor(pointer * values.length);
  const shown = x === undefined ? values.slice(-4).findLast((each) => each !== undefined) : values[x];
  const picture = h(
    "svg",
    {
      viewBox: `0 0 ${values.length} 100`,
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": `${title}: at most ${format(highest)} in the last ${duration(span.ms)}`,
      onpointermove: point,
      onpointerleave: point,
    },
    outline(values, top),
    x !== undefined && h("path.line", { d: `M${x + 0.5} 0V100` }),
  );
  return h(
    "figure.plot",
    h("figcaption", title, h("b", shown === undefined ? "–" : format(shown))),
    h("div.axis", h("span", x !== undefined && `at ${time(from + x * stepMs)}`), h("span", format(top))),
    picture,
    h("div.axis", h("span", time(from)), h("span", "now")),
  );
}

// Time series plot. Hovering over a plot shows the values at that time in all plots.
import { h, redraw } from "./dom.js";
import { duration, time } from "./format.js";

const maxColumns = 120;
let pointer; // horizontal position, from 0 to 1

export const sum = (samples, name) => samples.reduce((all, item) => all + (item[name] ?? 0), 0);

// Rounds up to 1, 2 or 5 times a power of ten.
export function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, 1)));
  return [1, 2, 5, 10].find((item) => item * power >= value) * power;
}

function point(event) {
  const { left, width } = event.currentTarget.getBoundingClientRect();
  pointer = event.type === "pointerleave" ? undefined : Math.min((event.clientX - left) / width, 0.999);
  redraw();
}

// Draws a step line, with gaps for missing values.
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

// `valueOf` aggregates the samples of a column, and `format` formats the result.
export function plot(title, span, samples, valueOf, format) {
  const stepMs = Math.max(span.ms / maxColumns, 1000);
  const from = Math.ceil((span.to - 2000) / stepMs) * stepMs - span.ms;
  const columns = Array.from({ length: span.ms / stepMs }, () => []);
  for (const sample of samples) columns[Math.floor((sample.at_ms - from) / stepMs)]?.push(sample);
  const values = columns.map((bucket) => (bucket.length > 0 ? valueOf(bucket) : undefined));
  const highest = Math.max(...values.map((value) => value ?? 0));
  const top = roundUp(highest);
  const x = pointer === undefined ? undefined : Math.floor(pointer * values.length);
  const displayed = x === undefined ? values.slice(-4).findLast((item) => item !== undefined) : values[x];
  const svg = h(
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
    h("figcaption", title, h("b", displayed === undefined ? "–" : format(displayed))),
    h("div.axis", h("span", x !== undefined && `at ${time(from + x * stepMs)}`), h("span", format(top))),
    svg,
    h("div.axis", h("span", time(from)), h("span", "now")),
  );
}

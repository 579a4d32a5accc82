// Timeline of a transaction or saga, with a row of bars per branch or step.
import { h } from "./dom.js";
import { duration } from "./format.js";
import { untrusted } from "./components.js";
import { roundUp } from "./plot.js";

// `rows` is [{ label, bars: [{ from, to, kind, name, note }] }], where `kind` is a CSS class and `name` the
// legend entry. `mark` is an optional { at, name } drawn across all rows.
export function timeline(startMs, rows, mark) {
  const bars = rows.flatMap((row) => row.bars);
  const spanMs = Math.max(1, (mark?.at ?? 0) - startMs, ...bars.map((bar) => bar.to - startMs));
  const unit = [86400e3, 3600e3, 60e3].find((item) => spanMs > 2 * item) ?? 1;
  const step = roundUp(spanMs / unit / 5) * unit;
  const ticks = Array.from({ length: Math.floor(spanMs / step) + 1 }, (_, i) => i * step);
  const share = (ms) => (100 * Math.max(ms, 0)) / (ticks.length * step);

  const line = (kind, ms) => h(`line.${kind}`, { x1: `${share(ms)}%`, x2: `${share(ms)}%`, y1: 0, y2: "100%" });
  const shape = ({ from, to, kind, name, note }) =>
    h(
      `rect.${kind}`,
      { x: `${share(from - startMs)}%`, width: `${Math.max(share(to - from), 0.7)}%`, y: 9, height: 18, rx: 2 },
      h("title", `${name}, ${duration(to - from)}${note ? `: ${note}` : ""}`),
    );
  const grid = () => ticks.map((ms) => line("tick", ms));
  const track = (row) => [
    h("div.label", untrusted(row.label)),
    h("svg", grid(), row.bars.map(shape), mark && line("mark", mark.at - startMs)),
  ];
  const scale = ticks.map((ms) => h("span", ms === 0 ? "0" : duration(ms)));
  const legend = new Map(bars.map((bar) => [bar.name, bar.kind]));
  if (mark) legend.set(mark.name, "mark");
  const keys = [...legend].map(([name, kind]) => h("span", h(`i.${kind}`), name));
  return h(
    "div.timeline",
    { role: "img", "aria-label": `Timeline over ${duration(spanMs)}. The table below has the same data.` },
    rows.map(track),
    h("div.scale", scale),
    h("div.legend", keys),
  );
}

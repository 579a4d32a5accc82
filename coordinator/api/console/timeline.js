// A transaction or saga over time: a row of bars for each branch or step. The tables below it say the same as text.
import { h } from "dom.js";
import { duration } from "format.js";
import { said } from "components.js";
import { roundUp } from "plot.js";

// rows: [{ label, bars: [{ from, to, kind, name, note }] }]. `kind` is a class of style.css, `name` is for the legend.
// `mark`: { at, name }, a moment that concerns all rows.
export function timeline(begunMs, rows, mark) {
  const bars = rows.flatMap((row) => row.bars);
  const lasts = Math.max(1, (mark?.at ?? 0) - begunMs, ...bars.map((bar) => bar.to - begunMs));
  const unit = [86400e3, 3600e3, 60e3].find((each) => lasts > 2 * each) ?? 1;
  const step = roundUp(lasts / unit / 5) * unit;
  const ticks = Array.from({ length: Math.floor(lasts / step) + 1 }, (_, i) => i * step);
  const share = (ms) => (100 * Math.max(ms, 0)) / (ticks.length * step);

  const line = (kind, ms) => h(`line.${kind}`, { x1: `${share(ms)}%`, x2: `${share(ms)}%`, y1: 0, y2: "100%" });
  const shape = ({ from, to, kind, name, note }) =>
    h(
      `rect.${kind}`,
      { x: `${share(from - begunMs)}%`, width: `${Math.max(share(to - from), 0.7)}%`, y: 9, height: 18, rx: 2 },
      h("title", `${name}, ${duration(to - from)}${note ? `: ${note}` : ""}`),
    );
  const grid = () => ticks.map((ms) => line("tick", ms));
  const track = (row) => [
    h("div.label", said(row.label)),
    h("svg", grid(), row.bars.map(shape), mark && line("mark", mark.at - begunMs)),
  ];
  const scale = ticks.map((ms) => h("span", ms === 0 ? "0" : duration(ms)));
  const legend = new Map(bars.map((bar) => [bar.name, bar.kind]));
  if (mark) legend.set(mark.name, "mark");
  const keys = [...legend].map(([name, kind]) => h("span", h(`i.${kind}`), name));
  return h(
    "div.timeline",
    { role: "img", "aria-label": `Its course over ${duration(lasts)}. The table below has the same as text.` },
    rows.map(track),
    h("div.scale", scale),
    h("div.legend", keys),
  );
}

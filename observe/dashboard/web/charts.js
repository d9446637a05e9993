// One chart for each metric, drawn by uPlot.

import { arrange, colour, find, html, setList, setRows, setText, svg } from "./dom.js";
import { DISTANCE, RATE, WAITING, byRank, clock, count, figure, formatOf, titleOf } from "./format.js";
import { selectedPeers, sharesBatches, state } from "./state.js";

/** @typedef {import("./state.js").Mesh} Mesh */
/** @typedef {import("./state.js").EarlierRun} EarlierRun */
/** @typedef {{key: string, label: string, colour: string, width: number, dash?: number[]}} Line */

const uPlot = /** @type {any} */ (globalThis).uPlot;
const HEIGHT = 150;
const DATA_ROWS = 20;
const EARLIER_DASHES = [[1, 3], [4, 3], [8, 3], [8, 3, 2, 3]];
/** Distances between time labels, in seconds. */
const TIME_STEPS = [
  0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 60, 120, 300, 600, 1200,
  ...[1, 2, 6, 12, 24, 48, 120, 240, 480, 1200, 2400, 4800].map((hours) => 3600 * hours),
];

/** The names under which Hugging Face's Trainer logs how long an evaluation or the training took. */
const TRAINER_TIMINGS = /_(runtime|samples_per_second|steps_per_second|model_preparation_time)$|^total_flos$/;

/** Distances between step labels. */
const STEP_STEPS = Array.from({ length: 12 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat();

/** The choices for the horizontal axis. */
const timeAxis = {
  title: "time", distances: TIME_STEPS, labels: timeLabels, format: clock, at: (/** @type {number} */ t) => `at ${clock(t)}`,
  /** @param {EarlierRun?} run */ of: (run) => run?.t ?? state.times,
};
const stepAxis = {
  title: "step", distances: STEP_STEPS, labels: (/** @type {number[]} */ ticks) => ticks.map(count),
  format: (/** @type {number} */ step) => count(Math.round(step)),
  at: (/** @type {number} */ step) => `at step ${count(Math.round(step))}`,
  /** @param {EarlierRun?} run */ of: (run) => run?.steps ?? state.steps,
};
const horizontal = () => (find("#by-step").checked ? stepAxis : timeAxis);

/** The charts whose axis starts at zero. @type {Map<string, any>} */
const ranges = new Map();
ranges.set(WAITING, [0, 1]).set(RATE, (/** @type {any[]} */ ...args) => [0, 1.1 * args[2] || 1]);

/** Returns the lines that a chart can have. The first two are the edges of the band. @param {Mesh} mesh */
function linesOf(mesh) {
  /** @type {Line[]} */
  const lines = [
    { key: "low", label: "lowest", colour: "band", width: 0 },
    { key: "high", label: "highest", colour: "band", width: 0 },
    { key: "mean", label: "mean of the peers", colour: "mean", width: 2 },
    { key: "model", label: "average model", colour: "model", width: 2 },
  ];
  state.earlier.forEach(({ label }, i) =>
    lines.push({ key: `earlier${i}`, label, colour: "earlier", width: 1.5, dash: EARLIER_DASHES[i] }));
  for (const p of selectedPeers(mesh)) {
    lines.push({ key: p.id, label: mesh.plain ? p.name : `peer ${p.name}`, colour: state.selected.get(p.id) ?? "", width: 1.5 });
  }
  return lines;
}

/** Returns a chart's lines and their points on one axis. @param {string} name @param {Line[]} possible */
function dataOf(name, possible) {
  const curves = state.charts.get(name) ?? new Map();
  const lines = [], tables = [];
  for (const line of possible) {
    const run = line.colour === "earlier" ? state.earlier[Number(line.key.slice(-1))] : null;
    const points = run ? (Object.hasOwn(run.curves, name) ? run.curves[name] : null) : curves.get(line.key);
    if (!points) continue;
    const values = new Map(); // several times can have one step, which takes the last of their values
    horizontal().of(run).forEach((x, i) => values.set(x, points[i] ?? values.get(x) ?? null));
    lines.push(line);
    tables.push([[...values.keys()], [...values.values()]]);
  }
  return { lines, data: tables.length > 0 ? uPlot.join(tables) : [[]] };
}

/** @param {number[]} ticks @param {number} step */
function timeLabels(ticks, step) {
  const [unit, size] = step >= 86400 ? ["d", 86400] : step >= 3600 ? ["h", 3600] : step >= 60 ? ["min", 60] : ["s", 1];
  return ticks.map((t) => `${figure(t / size, 7)} ${unit}`);
}

/** Returns at most about six round values for a logarithmic axis. @param {number} low @param {number} high */
function logarithmicTicks(low, high) {
  const decades = Math.log10(high / low), ticks = [];
  for (let power = Math.floor(Math.log10(low)); 10 ** power <= high; power += Math.ceil(decades / 5) || 1) {
    ticks.push(...(decades > 2 ? [1] : [1, 2, 5]).map((digit) => digit * 10 ** power));
  }
  return ticks.filter((y) => y >= 0.999 * low && y <= 1.001 * high);
}

/** Returns enough digits to tell the labels of an axis apart. @param {number[]} ticks */
function digitsFor(ticks) {
  let digits = 4;
  while (digits < 8 && new Set(ticks.map((y) => figure(y, digits))).size < ticks.length) digits++;
  return digits;
}

class Chart {
  /** @param {string} name */
  constructor(name) {
    this.name = name;
    this.format = formatOf(name);
    this.readout = html("p", { class: "quiet readout" });
    this.area = html("div", { class: "plot", "aria-hidden": "true" });
    this.table = html("table", {}, html("thead", {}, html("tr")), html("tbody"));
    const scroll = { class: "scroll tall", tabindex: 0, role: "group", "aria-label": `Data of ${titleOf(name)}` };
    this.details = html("details", { class: "quiet" }, html("summary", {}, "Data"), html("div", scroll, this.table));
    this.details.ontoggle = state.changed;
    this.heading = html("h3");
    this.element = html("div", { class: "card" }, this.heading, this.readout, this.area, this.details);
    this.plot = /** @type {any} */ (null);
    this.lines = /** @type {Line[]} */ ([]);
    this.look = "";
    this.zoomed = false;
    this.observer = new ResizeObserver(() => this.plot?.setSize({ width: this.area.clientWidth, height: HEIGHT }));
    this.observer.observe(this.area);
  }

  /** @param {Line[]} possible @param {boolean} logarithmic */
  draw(possible, logarithmic) {
    setText(this.heading, this.name === RATE && sharesBatches(state.mesh) ? "Steps/s" : titleOf(this.name));
    const { lines, data } = dataOf(this.name, possible);
    const positive = (/** @type {number[]} */ points) => points.every((y) => y == null || y > 0);
    logarithmic &&= /loss/.test(this.name) && data.slice(1).every(positive);
    const look = JSON.stringify([lines, logarithmic, horizontal().title, colour("text"), state.mesh?.run_id]);
    this.lines = lines;
    if (look !== this.look) {
      [this.look, this.zoomed] = [look, false];
      this.plot?.destroy();
      this.plot = new uPlot(this.options(logarithmic), data, this.area);
    } else {
      this.plot.setData(data, !this.zoomed);
    }
    this.describe(this.plot);
    if (this.details.open) this.tabulate(data);
  }

  /** Reports whether the chart shows a testnet's evaluations, which have a point only now and then. */
  sparse() {
    return this.lines.some((line) => line.key === "model");
  }

  /** @param {boolean} logarithmic */
  options(logarithmic) {
    const axis = {
      stroke: colour("quiet"), font: "11px system-ui, sans-serif", ticks: { show: false },
      grid: { stroke: colour("line"), width: 1 },
    };
    const labels = (/** @type {number[]} */ ticks) =>
      ticks.map((y) => (this.name === WAITING ? this.format(y) : figure(y, digitsFor(ticks))));
    const series = this.lines.map((l) => ({
      stroke: colour(l.colour), width: l.width, dash: l.dash, points: { show: false },
      spanGaps: this.sparse(),
    }));
    return {
      width: this.area.clientWidth, height: HEIGHT, padding: [8, 18, 0, 0], legend: { show: false },
      cursor: { y: false, points: { show: false } },
      scales: {
        x: { time: false },
        y: logarithmic ? { distr: 3 } : ranges.has(this.name) ? { range: ranges.get(this.name) } : {},
      },
      axes: [
        {
          ...axis, size: 22, space: 64, incrs: horizontal().distances,
          values: (/** @type {any[]} */ ...args) => horizontal().labels(args[1], args[4]),
        },
        {
          ...axis, space: 24, values: (/** @type {any[]} */ ...args) => labels(args[1]),
          size: (/** @type {any} */ _, /** @type {string[]?} */ texts) =>
            12 + 7 * Math.max(5, ...(texts ?? []).map((text) => text.length)),
          ...(logarithmic && {
            splits: (/** @type {any[]} */ ...args) => logarithmicTicks(args[2], args[3]),
            filter: (/** @type {any[]} */ ...args) => args[1],
          }),
        },
      ],
      series: [{}, ...series],
      bands: this.lines[0]?.key === "low" ? [{ series: [2, 1], fill: colour("band") }] : [],
      hooks: {
        setCursor: [(/** @type {any} */ plot) => this.describe(plot)],
        setScale: [(/** @type {any} */ plot) => {
          const [times, { min, max }] = [plot.data[0], plot.scales.x];
          this.zoomed = times.length > 1 && (min > times[0] || max < times[times.length - 1]);
        }],
      },
    };
  }

  /** Writes the values under the cursor, or else the latest ones. @param {any} plot */
  describe(plot) {
    const [times, ...curves] = plot.data;
    const pointed = plot.cursor.idx != null && plot.cursor.idx < times.length;
    const at = pointed ? plot.cursor.idx : times.lastIndexOf(horizontal().of(null).at(-1));
    const parts = pointed ? [horizontal().at(times[at])] : [];
    const over = state.mesh?.ended || state.mesh?.peers.every((p) => p.state === "finished");
    const valueOf = (/** @type {number} */ line) => { // undefined marks a time of another run
      let i = at;
      while (i > 0 && (this.sparse() || (over && !pointed) ? curves[line][i] == null : curves[line][i] === undefined)) i--;
      return curves[line][i];
    };
    this.lines.forEach((line, i) => {
      const y = valueOf(i);
      if (y == null || line.width === 0 || (line.colour === "earlier" && !pointed)) return;
      if (line.key !== "mean") {
        parts.push(`${line.label}${line.key === "model" ? "" : ":"} ${this.format(y)}`);
        return;
      }
      const [low, high] = [0, 1].map((edge) => this.format(valueOf(edge)));
      if (low === high) parts.push(state.mesh?.plain ? this.format(y) : `mean ${this.format(y)}`);
      else parts.push(`mean ${this.format(y)} (${low} to ${high})`);
    });
    setText(this.readout, parts.join(" · ") || "no peer reports a finite value");
  }

  /** Lists evenly spaced points, the newest first. @param {any[]} data */
  tabulate([times, ...curves]) {
    const own = this.lines.flatMap((line, i) => (line.colour === "earlier" ? [] : [i]));
    setList(this.table.rows[0], [horizontal().title, ...own.map((i) => (this.lines[i].key === "mean" ? "mean" : this.lines[i].label))],
      (text) => html("th", { class: "number" }, text));
    const rows = [], xs = [...new Set(horizontal().of(null))];
    for (let i = xs.length - 1; i >= 0; i -= Math.ceil(xs.length / DATA_ROWS)) {
      const at = times.indexOf(xs[i]);
      rows.push([horizontal().format(xs[i]), ...own.map((line) => this.format(curves[line][at]))]);
    }
    setRows(this.table, rows);
  }

  destroy() {
    this.observer.disconnect();
    this.plot?.destroy();
  }
}

/** @type {Map<string, Chart>} */
const charts = new Map();

/** @param {Mesh} mesh */
export function drawCharts(mesh) {
  const isDetail = (/** @type {string} */ name) => name === DISTANCE || TRAINER_TIMINGS.test(name);
  const names = [...state.charts.keys()].filter((name) => !(mesh.plain && isDetail(name)));
  for (const [name, chart] of charts) {
    if (names.includes(name)) continue;
    chart.destroy();
    charts.delete(name);
  }
  for (const name of names) if (!charts.has(name)) charts.set(name, new Chart(name));
  const sorted = [...charts.values()].sort((a, b) => byRank(a.name, b.name));
  arrange(find("#charts"), sorted.map((chart) => chart.element));
  const lines = linesOf(mesh);
  for (const chart of sorted) chart.draw(lines, find("#logarithmic").checked);
  drawLegend(lines.filter((line) => sorted.some((chart) => chart.lines.includes(line))));
}

/** @param {Line[]} lines */
function drawLegend(lines) {
  const entries = lines.filter((line) => line.key !== "high").map((line) =>
    line.key === "low" ? { ...line, label: "range of the peers", width: 12 } : line);
  setList(find("#chart-legend"), entries, (line) => {
    const path = svg("path", { d: "M0 6h24", "stroke-width": line.width, "stroke-dasharray": line.dash?.join(" ") ?? "" });
    path.style.stroke = `var(--${line.colour})`;
    return html("li", {}, svg("svg", { viewBox: "0 0 24 12", "aria-hidden": "true" }, path), line.label);
  });
}

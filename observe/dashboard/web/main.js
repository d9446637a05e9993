// Starts the page, and draws its header, totals, warnings and events.

import { drawCharts } from "./charts.js";
import { find, html, setList, setRows, setText } from "./dom.js";
import { ACCURACY, LOSS, RATE, RMSE, WAITING, clock, count, figure, percent, timeLeft } from "./format.js";
import { drawGraph } from "./graph.js";
import { drawPeers } from "./peers.js";
import { drawScores, mainFigure } from "./scores.js";
import { connect, sharesBatches, state } from "./state.js";
import { drawTroubles, followTroubles } from "./troubles.js";

/** @typedef {import("./state.js").Mesh} Mesh */

const MAX_NAMES = 8; // of the peers that have a warning

function drawConnection() {
  const { connection, mesh } = state, ended = mesh?.ended;
  const texts = { connecting: "connecting", live: "live", lost: "connection lost, reconnecting", suspended: "connecting" };
  setText(find("#connection"), ended || texts[connection]);
  find("#connection").className = ended ? "" : connection;
}

/** @param {Mesh} mesh */
function drawHeader({ run, t, plain }) {
  document.body.classList.toggle("plain", Boolean(plain));
  document.title = `${run.name} · Starling`;
  setText(find("#run"), run.name);
  const time = run.virtual ? `${clock(t)} of simulated time` : clock(t);
  const parts = plain ? [time] : [run.label, `recipe ${run.recipe}`, `topology ${run.topology}`, time];
  setText(find("#note"), run.note ?? "");
  find("#note").hidden = !run.note;
  setText(find("#about"), parts.filter(Boolean).join(" · "));
}

/** Draws the bar of the run's progress, and returns its totals. @param {Mesh} mesh @returns {string[][]} */
function drawProgress({ progress, ended }) {
  const bar = find("#progress");
  bar.hidden = !progress?.total;
  if (!progress) return [];
  const { step, total, remaining_s: remaining, speedup } = progress;
  const totals = [["Step of the run", count(step)]];
  if (total) {
    [bar.max, bar.value] = [total, step];
    totals[0] = [`Step ${count(step)} of ${count(total)}`, `${Math.floor(100 * step / total)} %`];
    if (!ended && step < total) totals.push(["Time left", remaining ? timeLeft(remaining) : "-"]);
  }
  return [...totals, ["Speed-up", speedup ? `${speedup < 1 ? speedup.toPrecision(2) : speedup.toFixed(1)}x` : "-"]];
}

/** Shows the kind of sums, or the gain and the figures that limit it, while the run trains. @param {Mesh} mesh */
function drawGain({ progress, ended, plain }) {
  const line = find("#gain");
  line.hidden = !progress || ended !== "" || progress.step === progress.total || (plain && progress.step === 0);
  if (!progress) return;
  if (progress.solo) {
    setText(line, "The fastest peer trains alone, and the others stand by");
    return;
  }
  if (progress.sum_bits) {
    const sums = progress.sum_bits === 32 ? "exact sums" : `gradients compressed to ${progress.sum_bits} bits`;
    setText(line, `The peers share each batch · ${sums}`);
    return;
  }
  const { gain, combined_speed: speed, exchange_steps: steps } = progress;
  if (plain) {
    setText(line, `Each peer takes whole batches · gain on the learning rate ${gain.toFixed(2)}`);
    return;
  }
  setText(line, [
    `Gain on the learning rate ${gain.toFixed(2)}`,
    speed && `combined speed ${speed.toFixed(1)}x the fastest peer`,
    steps && `${steps.toFixed(1)} steps per exchange`,
  ].filter(Boolean).join(" · "));
}

/** @param {Mesh} mesh */
function drawTotals(mesh) {
  const { peers, model } = mesh;
  const training = peers.filter((p) => p.state === "training" || p.state === "straggling");
  const finished = peers.filter((p) => p.state === "finished");
  const current = training.length > 0 ? peers.filter((p) => p.state !== "finished") : peers;
  const all = (/** @type {string} */ name) => current.flatMap((p) => p.values[name] ?? []);
  const sum = (/** @type {string} */ name) => all(name).reduce((a, b) => a + b, 0);
  const mean = (/** @type {string} */ name) => (all(name).length > 0 ? sum(name) / all(name).length : null);
  const shares = sharesBatches(mesh);
  const common = (/** @type {string} */ name) => current.find((p) => p.self)?.values[name] ?? mean(name);
  const totals = drawProgress(mesh);
  totals.push(shares ? ["Training loss", figure(common(LOSS), 3)] : ["Training loss, mean", figure(mean(LOSS), 3)]);
  const pooled = mesh.scores?.rows ? mainFigure(mesh.scores) : null;
  if (pooled) totals.push([`${pooled[0]}, all sites`, pooled[1]]);
  for (const [name, title] of pooled ? [] : [[ACCURACY, "Accuracy"], [RMSE, "RMSE"]]) {
    if (model[name] != null) totals.push([`${title}, average model`, figure(model[name], 3)]);
    else if (mean(name) != null) totals.push([`${title}, mean`, figure(mean(name), 3)]);
  }
  const underWay = finished.length === 0 || peers.some((p) => p.state !== "finished" && p.state !== "gone");
  if (underWay) totals.push(["Peers training", `${training.length} of ${peers.length}`]);
  if (finished.length > 0) totals.push(["Peers finished", `${finished.length} of ${peers.length}`]);
  if (!mesh.progress) totals.push(["Steps, all peers", count(peers.reduce((steps, p) => steps + p.step, 0))]);
  if (underWay) {
    totals.push(shares ? ["Steps/s", figure(common(RATE), 3)] : ["Steps/s, all peers", figure(sum(RATE), 3)]);
    totals.push(["Waiting, mean", percent(mean(WAITING))]);
  }
  setList(find("#totals"), totals, ([title, value]) =>
    html("div", { class: "card" }, html("dt", { class: "quiet" }, title), html("dd", {}, value)));
}

/** @param {Mesh} mesh */
function drawWarnings({ warnings, plain }) {
  find("#warnings").hidden = warnings.length === 0;
  setList(find("#warnings ul"), warnings, ({ id, what, next, text, peers }) => {
    const more = peers.length > MAX_NAMES ? ` and ${peers.length - MAX_NAMES} more` : "";
    const who = `${plain ? "" : peers.length > 1 ? "Peers " : "Peer "}${peers.slice(0, MAX_NAMES).join(", ")}${more}`;
    return html("li", {},
      html("p", {}, html("strong", {}, `${who}: ${what}`), ` (${id})`),
      html("p", {}, text ?? ""),
      html("p", {}, `Next step: ${next}`));
  });
}

function drawEvents() {
  const wanted = find("#filter").value.toLowerCase();
  const rows = state.events.map((e) => [clock(e.t), e.peer, e.text, e.kind]).reverse();
  setRows(find("#events"), rows.filter((row) => row.slice(1).join(" ").toLowerCase().includes(wanted)));
}

let scheduled = false;

function draw() {
  scheduled = false;
  drawConnection();
  const { mesh } = state;
  if (!mesh?.peers.length) return; // between two runs, the last one stays on the page
  find("#waiting").hidden = true;
  find("#content").hidden = find("#sections").hidden = false;
  const parts = [
    drawHeader, drawTotals, drawGain, drawWarnings, drawTroubles, drawScores, drawCharts, drawGraph, drawPeers, drawEvents,
  ];
  for (const part of parts) part(mesh);
}

state.changed = () => {
  if (!scheduled) requestAnimationFrame(draw); // which a hidden tab postpones
  scheduled = true;
};
find("#filter").oninput = find("#logarithmic").onchange = find("#by-step").onchange = state.changed;
matchMedia("(prefers-color-scheme: dark)").onchange = state.changed;
connect();
followTroubles();

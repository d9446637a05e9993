// The table of peers with its controls, and the links of the selected peer.

import { arrange, find, html, setRows, setText, svg } from "./dom.js";
import { ACCURACY, LOSS, RATE, WAITING, bytes, count, figure, percent, seconds } from "./format.js";
import { shapeOf, shownRole } from "./graph.js";
import { order, selectedPeers, sharesBatches, state, toggle } from "./state.js";

/** @typedef {import("./state.js").Mesh} Mesh */
/** @typedef {import("./state.js").Peer} Peer */
/**
 * @typedef {object} Column
 * @property {string} title
 * @property {(p: Peer) => any} value
 * @property {(value: any) => string} [format]
 * @property {boolean} [optional] It is hidden while no peer has a value.
 * @property {(mesh: Mesh) => boolean | undefined} [unless] It is hidden while this holds.
 */

const MAX_ROWS = 200;
const SLOW_FACTOR = 10;

/** @type {Column[]} */
const columns = [
  { title: "Peer", value: (p) => p.name },
  { title: "State", value: (p) => p.state },
  { title: "Step", value: (p) => p.step, format: count, unless: sharesBatches },
  { title: "Loss", value: (p) => p.values[LOSS], format: (x) => figure(x, 3), optional: true, unless: sharesBatches },
  { title: "Accuracy", value: (p) => p.values[ACCURACY], format: (x) => figure(x, 3), optional: true },
  { title: "Time/step", value: (p) => p.step_s || null, format: seconds, unless: sharesBatches },
  { title: "Steps/s", value: (p) => p.values[RATE], format: (x) => figure(x, 3), unless: sharesBatches },
  { title: "Layers", value: residentLayers, format: (text) => text ?? "-", optional: true },
  { title: "Memory", value: (p) => p.values["memory/peak_bytes"], format: bytes, optional: true },
  { title: "Rows of each batch", value: (p) => p.sharing?.portion_ratio, format: percent, optional: true },
  { title: "Computing", value: (p) => p.sharing?.computing_ratio, format: percent, optional: true },
  { title: "Waiting", value: (p) => p.values[WAITING], format: percent, unless: (mesh) => mesh.plain && mesh.ended !== "" },
  { title: "Exchanging", value: (p) => p.sharing?.exchanging_ratio, format: percent, optional: true },
  { title: "Reading", value: (p) => p.values["memory/reading_ratio"], format: percent, optional: true },
  { title: "Influence", value: (p) => p.influence || null, format: share, unless: (mesh) => mesh.plain },
];

/** @param {Peer} p */
function residentLayers({ values }) {
  return values["memory/layers"] ? `${values["memory/resident_layers"]} of ${values["memory/layers"]}` : null;
}

/** Keeps the small shares of a large mesh apart. @param {number?} x */
function share(x) {
  return x && x < 0.095 ? `${figure(100 * x, 2)} %` : percent(x);
}

/** Each control gives its label and its order for a peer. @type {((p: Peer) => [string, any])[]} */
const controls = [
  (p) => (p.slowed ? ["Restore", { do: "slow", factor: 1 }] : ["Slow", { do: "slow", factor: SLOW_FACTOR }]),
  (p) => (p.state === "paused" ? ["Resume", { do: "resume" }] : ["Pause", { do: "pause" }]),
  (p) => (p.state === "gone" ? ["Restart", { do: "restart" }] : ["Kill", { do: "kill" }]),
];

const table = find("#peers");
const sorting = { column: 0, sign: 1 };
const collator = new Intl.Collator("en", { numeric: true });

table.rows[0].append(...columns.map((column, i) => {
  const button = html("button", { type: "button" }, column.title);
  button.onclick = () => {
    Object.assign(sorting, { column: i, sign: sorting.column === i ? -sorting.sign : 1 });
    state.changed();
  };
  return html("th", { scope: "col", class: column.format ? "number" : "" }, button);
}), html("th", { scope: "col" }, "Controls"));

/** Peers without a value come last in either direction. @param {Peer} a @param {Peer} b */
function compare(a, b) {
  const [x, y] = [a, b].map(columns[sorting.column].value);
  if (x == null || y == null) return Number(x == null) - Number(y == null);
  return sorting.sign * (typeof x === "string" ? collator.compare(x, y) : x - y);
}

/** @param {string} id */
function newRow(id) {
  const box = html("input", { type: "checkbox" });
  box.onchange = () => toggle(id);
  const icon = svg("svg", { viewBox: "-10 -10 20 20", "aria-hidden": "true" }, svg("path"));
  return html("tr", {},
    html("th", { scope: "row" }, html("label", {}, box, html("span"))),
    html("td", {}, icon, html("span")),
    ...columns.slice(2).map(() => html("td", { class: "number" })),
    html("td", {}, ...controls.map(() => html("button", { type: "button" }))));
}

/** @param {HTMLTableRowElement} row @param {Peer} p @param {Mesh} mesh */
function fillRow(row, p, mesh) {
  const [name, status] = row.querySelectorAll("span"), box = /** @type {any} */ (row.querySelector("input"));
  box.checked = state.selected.has(p.id);
  box.style.accentColor = box.checked ? `var(--${state.selected.get(p.id)})` : "";
  const remark = p.speaks ? " (speaker)" : p.self && !mesh.peers.some((other) => other.speaks) ? " (this agent)" : "";
  setText(name, p.name + remark);
  name.title = `${p.name}, peer ${p.id}`;
  setText(status, p.slowed && p.state !== "gone" ? `${p.state}, slowed ${figure(p.slowed, 2)}x` : p.state);
  row.cells[1].className = p.state;
  row.querySelector("path")?.setAttribute("d", shapeOf(p.state));
  columns.forEach(({ value, format }, i) => format && setText(row.cells[i], format(value(p))));
  row.querySelectorAll("button").forEach((button, i) => {
    const [label, what] = controls[i](p);
    setText(button, label);
    button.setAttribute("aria-label", `${label} ${p.name}`);
    button.hidden = !mesh.run.actions?.includes(what.do);
    button.disabled = mesh.ended !== "" || state.connection !== "live" || (p.state === "gone" && what.do !== "restart");
    button.onclick = async () => setText(find("#order-error"), await order({ ...what, peer: p.id }));
  });
}

/** @type {Map<string, HTMLTableRowElement>} */
let rows = new Map();
let sortedBy = "";

/**
 * Returns the peers in the order of the table. While the pointer is on a control, the rows stay in place, so that a
 * click reaches the intended peer.
 * @param {Mesh} mesh
 */
function sorted(mesh) {
  const key = JSON.stringify([sorting, mesh.peers.length]), places = new Map([...rows.keys()].map((id, i) => [id, i]));
  const place = (/** @type {Peer} */ p) => places.get(p.id) ?? MAX_ROWS;
  const held = key === sortedBy && table.querySelector("tbody td:last-child:hover");
  sortedBy = key;
  return [...mesh.peers].sort(held ? (a, b) => place(a) - place(b) : compare);
}

/** @param {Mesh} mesh */
export function drawPeers(mesh) {
  const peers = sorted(mesh).slice(0, MAX_ROWS);
  rows = new Map(peers.map((p) => {
    const row = rows.get(p.id) ?? newRow(p.id);
    fillRow(row, p, mesh);
    return [p.id, row];
  }));
  arrange(table.tBodies[0], [...rows.values()]);
  const hidden = columns.map((c) =>
    Boolean(c.unless?.(mesh) || (c.optional && mesh.peers.every((p) => c.value(p) == null))));
  hidden.push(!mesh.run.actions);
  for (const row of table.rows) hidden.forEach((hide, i) => (row.cells[i].hidden = hide));
  columns.forEach((_, i) =>
    (table.rows[0].cells[i].ariaSort = i !== sorting.column ? null : sorting.sign > 0 ? "ascending" : "descending"));
  const cut = peers.length < mesh.peers.length ? `The first ${MAX_ROWS} of ${count(mesh.peers.length)} peers. ` : "";
  setText(find("#peers-note"), `${cut}Select a peer to see its curves and links. ${explainColumns(mesh)}`);
  drawLinks(mesh);
}

/** @param {Mesh} mesh */
function explainColumns(mesh) {
  if (mesh.peers.some((p) => p.sharing)) {
    return "A faster peer takes more rows. The columns from Computing on are shares of its time.";
  }
  return mesh.plain ? "" : "Influence is a peer's share in the mixes of the others.";
}

/** @param {Mesh} mesh */
function drawLinks(mesh) {
  const p = selectedPeers(mesh).at(-1);
  find("#links").hidden = !p;
  if (!p) return;
  setText(find("#links-title"), p.links.length > 0 ? `Links of ${p.name}` : `${p.name} reports no links`);
  find("#links .scroll").hidden = p.links.length === 0;
  const lines = p.links.map((l) => {
    const shares = [l.averaged, l.fresh, l.influence].map((x) => (l.role === "down" || l.role === "linked" ? null : x));
    return [mesh.peers[l.to].name, shownRole(l.role), l.path ?? "-", ...shares.map(percent)];
  });
  setRows(find("#links table"), lines.sort((a, b) => collator.compare(a[0], b[0])));
}

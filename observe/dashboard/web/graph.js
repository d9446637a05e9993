// The mesh as a graph.

import { find, setText, svg } from "./dom.js";
import { percent } from "./format.js";
import { layOut } from "./layout.js";
import { selectedPeers, state, toggle } from "./state.js";

/** @typedef {import("./state.js").Mesh} Mesh */
/** @typedef {import("./state.js").Peer} Peer */
/** @typedef {import("./state.js").Link} Link */

const MAX_VERTICES = 128;
const MAX_LABELS = 36;
const CENTRE = 200, RADIUS = 160;

/** The shape of each state, so that colour is not the only cue. @type {Record<string, string>} */
const shapes = {
  training: "M-9 0a9 9 0 1 0 18 0a9 9 0 1 0-18 0",
  straggling: "M-9-9h18v18h-18z",
  joining: "M0-10 10 9h-20z",
  paused: "M-8-9h7v18h-7zM1-9h7v18h-7z",
  finished: "M-11 1l4-4 4 4 10-10 4 4-14 14z",
  gone: "M-10-6l4-4 6 6 6-6 4 4-6 6 6 6-4 4-6-6-6 6-4-4 6-6z",
};

/** Returns the role of a link. The plain page tells only whether it is up. @param {string} role */
export const shownRole = (role) => (state.mesh?.plain && role !== "down" ? "up" : role);

/** @param {string} peerState */
export const shapeOf = (peerState) => shapes[peerState] ?? shapes.gone;

let layout = { key: "", at: /** @type {[number, number][]} */ ([]) };

/** Returns the peers to draw, by index: all, or in a large mesh one and its neighbours. @param {Mesh} mesh */
function visible(mesh) {
  if (mesh.peers.length <= MAX_VERTICES) return [...mesh.peers.keys()];
  const centre = selectedPeers(mesh).at(-1) ?? mesh.peers.find((p) => p.self) ?? mesh.peers[0];
  return [...new Set([mesh.peers.indexOf(centre), ...centre.links.map((l) => l.to)])].slice(0, MAX_VERTICES);
}

/** @param {Mesh} mesh */
export function drawGraph(mesh) {
  const indices = visible(mesh), peers = indices.map((i) => mesh.peers[i]);
  const vertexOf = new Map(indices.map((index, v) => [index, v]));
  /** Each pair of vertices, with the link as each end reports it. */
  const pairs = /** @type {Map<string, {u: number, v: number, ends: Map<number, Link>}>} */ (new Map());
  peers.forEach((p, from) => {
    for (const link of p.links) {
      const to = vertexOf.get(link.to);
      if (to === undefined) continue;
      const [u, v] = [Math.min(from, to), Math.max(from, to)];
      const pair = pairs.get(`${u}-${v}`) ?? { u, v, ends: new Map() };
      pairs.set(`${u}-${v}`, pair);
      pair.ends.set(from, link);
    }
  });
  const key = `${peers.length} ${[...pairs.keys()].sort()}`;
  if (key !== layout.key) {
    const unit = layOut(peers.length, [...pairs.values()].map(({ u, v }) => [u, v]));
    layout = { key, at: unit.map(([x, y]) => [CENTRE + RADIUS * x, CENTRE + RADIUS * y]) };
  }
  const scale = Math.min(1, Math.sqrt(16 / peers.length));
  const links = [...pairs.values()].map((pair) => drawLink(pair, peers, scale));
  const graph = find("#graph");
  graph.replaceChildren(...links, ...peers.map((p, v) => drawPeer(p, layout.at[v], scale, peers.length)));
  graph.setAttribute("aria-label",
    `${peers.length} peers and ${pairs.size} links. Select a peer in the table to list its links.`);
  setText(find("#graph-note"), peers.length < mesh.peers.length ?
    `Only ${peers[0].name} and its neighbours are drawn. Select another peer to see its neighbours.` : "");
}

/** @param {{u: number, v: number, ends: Map<number, Link>}} pair @param {Peer[]} peers @param {number} scale */
function drawLink({ u, v, ends }, peers, scale) {
  const [x, y] = [0, 1].map((axis) => (layout.at[u][axis] + layout.at[v][axis]) / 2);
  const unselected = state.selected.size > 0 && ![u, v].some((end) => state.selected.has(peers[end].id));
  const group = svg("g", { class: unselected ? "faded" : "" });
  const down = [...ends.values()].some((link) => link.role === "down");
  for (const [from, to] of [[u, v], [v, u]]) {
    const link = ends.get(from), role = shownRole(down ? "down" : link?.role ?? "linked");
    const shares = link?.averaged == null || down || role === "up" ? "" :
      `, in ${percent(link.averaged)} of the mixes, fresh in ${percent(link.fresh)}`;
    const title = svg("title", {}, `${peers[to].name} at ${peers[from].name}: ${role}${shares}`);
    const half = svg("path", { class: `link ${role}`, d: `M${layout.at[from]}L${x} ${y}` }, title);
    half.style.strokeWidth = scale * (role === "averaged" ? 0.75 + 1.75 * (link?.fresh ?? 0) : 1.75);
    group.append(half);
  }
  const path = [...ends.values()][0].path;
  if (!down && (path === "relayed" || (path === "punched" && !state.mesh?.plain))) {
    group.append(svg("path", { class: `path ${path}`, d: `M${x - 5} ${y}l5-5 5 5-5 5z` }, svg("title", {}, path)));
  }
  return group;
}

/** @param {Peer} p @param {number[]} at @param {number} scale @param {number} count */
function drawPeer(p, [x, y], scale, count) {
  const ring = svg("circle", { r: 14 }), selected = state.selected.get(p.id);
  if (selected) ring.style.stroke = `var(--${selected})`;
  const group = svg("g", { class: `node ${p.state}`, transform: `translate(${x} ${y})` },
    svg("title", {}, `${p.name}: ${p.state}`),
    svg("g", { transform: `scale(${scale})` }, ring, svg("path", { d: shapeOf(p.state) })));
  if (count <= MAX_LABELS || selected) {
    const letters = [...p.name], most = count > 16 ? 5 : 10;
    // The end of a long name is the part that differs.
    const label = letters.length > most ? `…${letters.slice(1 - most).join("")}` : p.name;
    const outwards = Math.atan2(y - CENTRE, x - CENTRE), gap = 14 * scale + 9;
    const radial = count > 16 || letters.length <= 3; // a longer label has no room beside the graph
    const beside = radial ? Math.cos(outwards) * (gap + 2) : 0;
    const below = radial ? Math.sin(outwards) * gap : y < CENTRE - 1 ? -gap : gap;
    group.append(svg("text", { x: beside, y: below + 5 }, label));
  }
  group.onpointerdown = () => toggle(p.id); // a redraw between press and release would swallow a click
  return group;
}

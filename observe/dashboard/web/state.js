// What the page knows, and the stream that updates it. The messages are defined in serve.go and rows.go.

/**
 * @typedef {(number | null)[]} Curve
 * @typedef {{to: number, role: string, path?: string, averaged: number?, fresh: number?, influence: number?}} Link
 * @typedef {{id: string, name: string, state: string, self?: boolean, speaks?: boolean, slowed?: number, step: number,
 *   step_s: number?, influence: number?, values: Record<string, number?>, links: Link[], sharing?: Sharing}} Peer
 * @typedef {{portion_ratio: number, computing_ratio: number, exchanging_ratio: number}} Sharing
 * @typedef {{name: string, label?: string, recipe: string, topology: string, virtual?: boolean,
 *   note?: string, actions?: string[]}} Run
 * @typedef {{id: string, what: string, next: string, text?: string, peers: string[]}} Warning
 * @typedef {{step: number, total?: number, remaining_s?: number, speedup?: number, gain: number,
 *   combined_speed?: number, exchange_steps?: number, sum_bits?: number, solo?: boolean}} Progress
 * @typedef {{run: Run, run_id: number, ended: string, t: number, peers: Peer[], model: Record<string, number?>,
 *   warnings: Warning[], progress?: Progress, scores?: Scores, plain?: boolean}} Mesh
 * @typedef {{rows: number, loss?: number, accuracy?: number, rmse?: number}} Score
 * @typedef {Score & {sites: (Score & {name: string, earlier?: boolean})[],
 *   classes: {name: string, rows: number, recall: number | null}[]}} Scores
 * @typedef {{t: number, kind: string, peer: string, text: string}} MeshEvent
 * @typedef {{label: string, t: number[], steps: number[], curves: Record<string, Curve>}} EarlierRun
 */

export const state = {
  /** @type {"connecting" | "live" | "lost" | "suspended"} */ connection: "connecting",
  /** @type {Mesh?} */ mesh: null,
  /** @type {number[]} */ times: [],
  /** The run's step at each of the times. @type {number[]} */ steps: [],
  /** The curves of each chart: mean, low, high, model, and one for each selected peer's ID. */
  charts: /** @type {Map<string, Map<string, Curve>>} */ (new Map()),
  /** @type {EarlierRun[]} */ earlier: [],
  /** @type {MeshEvent[]} */ events: [],
  /** The colour of each selected peer, by ID, in order of selection. */
  selected: /** @type {Map<string, string>} */ (new Map()),
  /** Called after each change. */
  changed: () => {},
};

const MAX_EVENTS = 500;
const MAX_SELECTED = 8;
const RETRY_MS = 1000;
const SILENCE_MS = 15000; // the server sends a ping every 5 s
const HIDDEN_MS = 120000; // a browser allows only six connections to a host

/** @type {EventSource?} */
let stream = null;
let timer = 0;

/** Opens the stream. Its first message replaces everything that the page knows. */
export function connect() {
  stream?.close();
  const query = new URLSearchParams([...state.selected.keys()].map((id) => ["peer", id]));
  stream = new EventSource(`dashboard/stream?${query}`);
  stream.onmessage = (message) => {
    expectMessage();
    apply(JSON.parse(message.data));
  };
  stream.addEventListener("ping", expectMessage);
  stream.onerror = lose; // EventSource itself gives up after an HTTP error
  expectMessage();
}

function expectMessage() {
  clearTimeout(timer);
  timer = setTimeout(lose, SILENCE_MS);
}

function lose() {
  disconnect("lost");
  timer = setTimeout(connect, RETRY_MS);
}

/** @param {"lost" | "suspended"} why */
function disconnect(why) {
  stream?.close();
  clearTimeout(timer);
  state.connection = why;
  state.changed();
}

let hiddenTimer = 0;
document.addEventListener("visibilitychange", () => {
  clearTimeout(hiddenTimer);
  if (document.hidden) hiddenTimer = setTimeout(() => disconnect("suspended"), HIDDEN_MS);
  else if (state.connection === "suspended") connect();
});

/** @param {any} update */
function apply({ reset, earlier, history, events, mesh }) {
  if (reset) [state.events, state.earlier] = [[], earlier ?? []];
  state.events = state.events.concat(events).slice(-MAX_EVENTS);
  if (history.from === 0) state.charts = new Map();
  state.times = state.times.slice(0, history.from).concat(history.t);
  state.steps = state.steps.slice(0, history.from).concat(history.steps);
  for (const [name, { peers, ...common }] of Object.entries(history.charts)) {
    const curves = state.charts.get(name) ?? new Map();
    state.charts.set(name, curves);
    for (const [key, points] of Object.entries({ ...peers, ...common })) {
      const before = curves.get(key) ?? [];
      curves.set(key, Array.from({ length: history.from }, (_, i) => before[i] ?? null).concat(points));
    }
  }
  state.mesh = mesh;
  state.connection = "live";
  if (mesh.peers.length > 0) keepSelected(new Set(mesh.peers.map((/** @type {Peer} */ p) => p.id)));
  state.changed();
}

/** @param {Set<string>} listed */
function keepSelected(listed) {
  for (const id of state.selected.keys()) if (!listed.has(id)) state.selected.delete(id);
}

/** Shows or hides a peer's curves and links. @param {string} id */
export function toggle(id) {
  const { selected } = state;
  if (!selected.delete(id)) {
    if (selected.size === MAX_SELECTED) selected.delete([...selected.keys()][0]);
    const used = new Set(selected.values());
    let free = 0;
    while (used.has(`peer${free}`)) free++;
    selected.set(id, `peer${free}`);
    if (state.connection === "live") connect(); // for its history
  }
  state.changed();
}

/** Reports whether the peers share each batch. They then have one loss and one rate of steps. @param {Mesh?} mesh */
export const sharesBatches = (mesh) => Boolean(mesh?.progress?.sum_bits);

/** Returns the selected peers in order of selection. @param {Mesh} mesh @returns {Peer[]} */
export const selectedPeers = (mesh) => [...state.selected.keys()].flatMap((id) => mesh.peers.filter((p) => p.id === id));

/** Asks the testnet to disturb a peer, and returns the reason for a failure. @param {object} what */
export async function order(what) {
  try {
    const body = JSON.stringify({ ...what, run_id: state.mesh?.run_id });
    // An address with a password in it is no valid base for fetch.
    const answer = await fetch(new URL("dashboard/orders", location.origin + location.pathname), { method: "POST", body });
    return answer.ok ? "" : await answer.text();
  } catch {
    return "The testnet does not answer. Check that it is still running.";
  }
}

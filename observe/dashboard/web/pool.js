// Draws which layers each peer computes for its neighbours, and where its time goes.

import { find, html, setList, svg } from "./dom.js";
import { count, percent } from "./format.js";

/** The shares of a peer's time: the class, the figure and the title of each. The last has what the others leave. */
const SHARES = [
  ["own", "pool/computing_ratio", "own rows"],
  ["serving", "pool/serving_ratio", "rows of neighbours"],
  ["asking", "pool/asking_ratio", "waiting for stages"],
  ["rest", "", "sums and the rest"],
];
const MAX_ROWS = 200;
const collator = new Intl.Collator("en", { numeric: true });

/** @param {string} kind @param {number} from @param {number} share */
const part = (kind, from, share) =>
  svg("rect", { class: kind, x: `${100 * from}%`, width: `${100 * share}%`, height: "100%" });

/** A peer may report any number. @param {number} x */
const bounded = (x) => Math.min(Math.max(x || 0, 0), 1);

/** @param {string} text @param {Node[]} parts */
const bar = (text, parts) => html("td", {}, svg("svg", { "aria-hidden": "true" }, ...parts), html("span", { class: "quiet" }, text));

/** @param {Record<string, any>} values */
function layers(values) {
  const [first, own, all] = ["pool/first_layer", "pool/layers", "memory/layers"].map((name) => values[name]);
  const text = own > 0 ? `${count(first)} to ${count(first + own - 1)}, of ${count(all)}` : "none";
  return bar(text, [part("serving", bounded(first / all), bounded(own / all))]);
}

/** @param {Record<string, any>} values */
function time(values) {
  let used = 0;
  const shares = SHARES.map(([kind, name, title]) => {
    const from = used, share = Math.min(name ? bounded(values[name]) : 1, 1 - used);
    used += share;
    return { text: `${percent(share)} ${title}`, shape: part(kind, from, share) };
  });
  return bar(shares.slice(0, -1).map((each) => each.text).join(" · "), shares.map((each) => each.shape));
}

/** @param {import("./state.js").Mesh} mesh */
export function drawPool(mesh) {
  const peers = mesh.peers.filter((p) => p.values["pool/layers"] != null && p.state !== "gone");
  find("#pool").hidden = peers.length === 0;
  const place = (/** @type {import("./state.js").Peer} */ p) => p.values["pool/first_layer"] ?? 0;
  peers.sort((a, b) => place(a) - place(b) || collator.compare(a.name, b.name));
  setList(find("#pool tbody"), peers.slice(0, MAX_ROWS).map(({ name, values }) => ({ name, values })), ({ name, values }) =>
    html("tr", {}, html("th", { scope: "row" }, name), layers(values), time(values),
      ...["pool/calls", "pool/backups"].map((figure) => html("td", { class: "number" }, count(values[figure] ?? 0)))));
  setList(find("#pool .legend"), SHARES, ([kind, , title]) =>
    html("li", {}, svg("svg", { "aria-hidden": "true" }, part(kind, 0, 1)), title));
}

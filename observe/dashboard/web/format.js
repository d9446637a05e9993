// Numbers and names as `starling status` prints them.

/** @typedef {number | null | undefined} Value */

/** @param {Value} x */
export function figure(x, digits = 4) {
  if (x == null) return "-";
  const size = Math.abs(x);
  if (x !== 0 && (size < 1e-4 || size >= 1e7)) return x.toExponential(digits - 1).replace(/\.?0+e/, "e");
  return String(size >= 10 ** digits ? Math.round(x) : Number(x.toPrecision(digits)));
}

/** @param {Value} share */
export const percent = (share) => (share == null ? "-" : `${Math.round(100 * share)} %`);

/** @param {number} n */
export const count = (n) => n.toLocaleString("en");

/** @param {Value} n */
export function bytes(n) {
  if (n == null) return "-";
  return n < 1e9 ? `${figure(n / 1e6, 3)} MB` : `${figure(n / 1e9, 3)} GB`;
}

/** Formats a short duration. @param {Value} s */
export function seconds(s) {
  if (!s) return "-";
  return s < 1 ? `${figure(1e3 * s, 3)} ms` : `${figure(s, 3)} s`;
}

/** Formats a time on the run's clock. @param {number} s */
export function clock(s) {
  if (s < 59.95) return `${s.toFixed(1)} s`;
  const whole = Math.round(s);
  const [hours, minutes] = [Math.floor(whole / 3600), Math.floor(whole / 60) % 60];
  return hours > 0 ? `${hours} h ${minutes} min` : `${minutes} min ${whole % 60} s`;
}

/** Formats an estimate, which has no use for fractions of a second. @param {number} s */
export const timeLeft = (s) => (s <= 59 ? `${Math.ceil(s)} s` : clock(Math.ceil(s)));

// The names of the built-in values.
export const LOSS = "loss";
export const ACCURACY = "eval/accuracy";
export const RMSE = "eval/rmse";
export const RATE = "\tsteps/s";
export const WAITING = "\twaiting";
export const DISTANCE = "mesh/consensus_distance";

/** The built-in charts and their titles, in order. A script's figures take the place of the empty name. */
const titles = new Map([
  [LOSS, "Training loss"], [ACCURACY, "Held-out accuracy"], [RMSE, "Held-out RMSE"], ["eval/loss", "Held-out loss"],
  ["eval_loss", "eval_loss"], ["", ""], [RATE, "Steps/s of a peer"], [WAITING, "Waiting"],
  [DISTANCE, "Consensus distance"],
]);
const order = [...titles.keys()];

/** @param {string} name */
export const titleOf = (name) => titles.get(name) || name;

/** Orders the names of charts. @param {string} a @param {string} b */
export function byRank(a, b) {
  const rank = (/** @type {string} */ name) => order.indexOf(titles.has(name) ? name : "");
  return rank(a) - rank(b) || a.localeCompare(b);
}

/** Returns the function that formats a chart's values. @param {string} name @returns {(x: Value) => string} */
export const formatOf = (name) => (name === WAITING ? percent : (x) => figure(x, name === RATE ? 3 : 4));

// Draws the held-out scores of the sites of a run that trains on tables.

import { find, setRows, setText } from "./dom.js";
import { count, figure } from "./format.js";

/** @typedef {import("./state.js").Score} Score */

/** @param {number | null | undefined} share */
const fixed = (share) => (share == null ? "-" : share.toFixed(3));

/** Returns the name and the value of a score's main figure. @param {Score} score @returns {string[]} */
export const mainFigure = ({ accuracy, rmse }) => (rmse == null ? ["Accuracy", fixed(accuracy)] : ["RMSE", figure(rmse)]);

/** @param {string} name @param {Score} score */
const row = (name, score) =>
  (score.rows > 0 ? [name, count(score.rows), mainFigure(score)[1], figure(score.loss)] : [name, "withheld", "-", "-"]);

/** @param {import("./state.js").Mesh} mesh */
export function drawScores({ scores }) {
  find("#scores").hidden = !scores;
  if (!scores) return;
  const { sites, classes } = scores;
  setText(find("#site-metric"), classes.length > 0 ? "Accuracy" : "RMSE");
  const rows = sites.map((site) => row(site.earlier ? `${site.name} (another model)` : site.name, site));
  setRows(find("#sites"), sites.length > 1 ? [row("All sites", scores), ...rows] : rows);
  find("#recall").hidden = classes.length === 0;
  setRows(find("#classes"), classes.map((c) => [c.name, c.rows > 0 ? count(c.rows) : "withheld", fixed(c.recall)]));
}

// Shows the trouble that starling run has heard from all peers. The launcher replaces troubles.json with its list.

import { find, html, setList } from "./dom.js";
import { state } from "./state.js";

const INTERVAL_MS = 2000;
const MAX_SHOWN = 20;

/** @type {{peer: string, text: string, count: number}[]} */
let troubles = [];

/** Lists the troubles that the active warnings do not show already. @param {import("./state.js").Mesh} mesh */
export function drawTroubles({ warnings }) {
  const others = troubles.filter(({ text }) => !warnings.some(({ id }) => text.includes(`(${id})`)));
  find("#troubles").hidden = others.length === 0;
  setList(find("#troubles ul"), others.slice(-MAX_SHOWN).reverse(), ({ peer, text, count }) =>
    html("li", {}, html("strong", {}, count > 1 ? `${peer}, ${count} times: ` : `${peer}: `), text));
}

export async function followTroubles() {
  try {
    const list = await (await fetch(new URL("troubles.json", import.meta.url))).json();
    if (list === null) return; // the page comes from an agent or a testnet
    troubles = list;
    state.changed();
  } catch {
    // No peer answers, which the header shows.
  }
  setTimeout(followTroubles, INTERVAL_MS);
}

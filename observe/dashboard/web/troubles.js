// Shows the trouble that starling run has heard from all peers. The launcher replaces troubles.json with its list.

import { find, html, setList } from "./dom.js";

const INTERVAL_MS = 2000;
const MAX_SHOWN = 20;

export async function followTroubles() {
  try {
    /** @type {{peer: string, text: string, count: number}[] | null} */
    const troubles = await (await fetch(new URL("troubles.json", import.meta.url))).json();
    if (troubles === null) return; // the page comes from an agent or a testnet
    find("#troubles").hidden = troubles.length === 0;
    setList(find("#troubles ul"), troubles.slice(-MAX_SHOWN).reverse(), ({ peer, text, count }) =>
      html("li", {}, html("strong", {}, count > 1 ? `${peer}, ${count} times: ` : `${peer}: `), text));
  } catch {
    // No peer answers, which the header shows.
  }
  setTimeout(followTroubles, INTERVAL_MS);
}

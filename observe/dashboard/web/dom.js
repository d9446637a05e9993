// Helpers that build the page. Text from peers only ever becomes a text node or an attribute value.

/** @param {string} selector @returns {any} */
export const find = (selector) => document.querySelector(selector);

/** @typedef {Record<string, string | number>} Attributes */

/** @param {string} tag @param {Attributes} attributes @param {...(Node | string)} children @returns {any} */
export function html(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** @param {string} tag @param {Attributes} attributes @param {...(Node | string)} children @returns {any} */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/** @param {Element} element @param {Attributes} attributes @param {(Node | string)[]} children */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/**
 * Sets an element's text unless it is unchanged, which keeps the user's selection.
 * @param {Element} element @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Makes wanted the children of parent. It never moves the child that has the focus, which would lose it.
 * @param {Element} parent @param {Element[]} wanted
 */
export function arrange(parent, wanted) {
  const kept = new Set(wanted);
  for (const child of [...parent.children]) if (!kept.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of wanted) {
    if (child === next || (child.parentNode === parent && child.contains(document.activeElement))) {
      next = child.nextElementSibling;
    } else {
      parent.insertBefore(child, next);
    }
  }
}

/** @type {WeakMap<Element, string>} */
const shown = new WeakMap();

/**
 * Replaces the children of parent with one for each item, unless the items are unchanged.
 * @template T @param {Element} parent @param {T[]} items @param {(item: T) => Node} build
 */
export function setList(parent, items, build) {
  const key = JSON.stringify(items);
  if (shown.get(parent) === key) return;
  shown.set(parent, key);
  parent.replaceChildren(...items.map(build));
}

/**
 * Fills a table body with text. The cells take the classes of the table's header.
 * @param {HTMLTableElement} table @param {string[][]} rows
 */
export function setRows(table, rows) {
  const header = table.rows[0].cells;
  setList(table.tBodies[0], rows, (row) =>
    html("tr", {}, ...row.map((text, i) => html("td", { class: header[i].className }, text))));
}

/** Returns the current value of a colour of the style sheet. @param {string} name */
export const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

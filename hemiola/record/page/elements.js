// The building blocks of the page. A record may come from a stranger, so its strings are only ever
// appended as text nodes. Nothing here or elsewhere parses HTML.

// element("p.note.wide", "some ", element("b", "text")). Lists of children are flattened, and
// children that are false, empty, null or undefined are left out.
function element(tagAndClasses, ...children) {
  const [tag, ...classes] = tagAndClasses.split(".");
  const made = document.createElement(tag);
  made.classList.add(...classes);
  for (const child of children.flat(Infinity)) {
    if (child || child === 0) made.append(child);
  }
  return made;
}

function withProperties(target, properties) {
  return Object.assign(target, properties);
}

function withStyle(target, style) {
  Object.assign(target.style, style);
  return target;
}

// Colours are the names of variables in style.css. A canvas needs their current values.
const colourValue = (name) => getComputedStyle(document.body).getPropertyValue(`--${name}`).trim();
const seriesColour = (index) => `series-${index % 8}`;
const swatch = (colour) => withStyle(element("span.swatch"), {background: `var(--${colour})`});
const canvasFont = (size, weight = 400) => `${weight} ${size}px ${colourValue("font")}`;
const isNarrow = () => document.documentElement.clientWidth < 640;

function panel(id, title, explanation, ...content) {
  const heading = element("header", element("h2", title), explanation && element("p", explanation));
  return withProperties(element("section.panel", heading, content), {id});
}

// Each entry has a `label`, and a `colour` or a ready-made `symbol`.
function legend(entries) {
  return element("ul.legend", entries.map(({label, colour, symbol}) =>
    element("li", symbol ?? swatch(colour), label)));
}

// Each column has a `title` and a function `cell` of a row, and may have a class `kind`.
function table(columns, rows) {
  const cellOf = (tag, column, content) =>
    element(column.kind ? `${tag}.${column.kind}` : tag, content);
  const shown = columns.filter(Boolean);
  return element("div.scrolls", element("table",
    element("thead", element("tr", shown.map((column) => cellOf("th", column, column.title)))),
    element("tbody", rows.map((row) =>
      element("tr", shown.map((column) => cellOf("td", column, column.cell(row))))))));
}

// The ids of the foldouts that the reader has opened, which stay open when the page is redrawn.
const openFoldouts = new Set();

function foldout(id, title, ...content) {
  const details = element("details", element("summary", title), content);
  details.addEventListener("toggle", () => openFoldouts[details.open ? "add" : "delete"](id));
  return withProperties(details, {id, open: openFoldouts.has(id)});
}

// Charts need to know their width, so they are drawn only after the layout.
const pendingDrawings = [];

function drawnLater(description, draw) {
  const box = element("div.drawing");
  box.setAttribute("role", "img");
  box.setAttribute("aria-label", description);
  pendingDrawings.push(() => draw(box));
  return box;
}

// The one tooltip of the page, which follows a mouse or a finger.

const tooltip = document.getElementById("tooltip");
let lastPointer = null;  // where the tooltip was requested, while it is visible

function hideTooltip() {
  tooltip.hidden = true;
  lastPointer = null;
}

function showTooltip({title, lines, note}, {clientX, clientY}) {
  tooltip.replaceChildren(element("div",
    element("strong", title),
    lines.map(({colour, label, value}) =>
      element("div.line", colour && swatch(colour), element("span", label), element("b", value))),
    note && element("p", note)));
  tooltip.hidden = false;
  lastPointer = {clientX, clientY};
  const gap = 14;
  const place = (pointer, size, room) =>
    `${Math.max(4, pointer + gap + size < room ? pointer + gap : pointer - gap - size)}px`;
  tooltip.style.left = place(clientX, tooltip.offsetWidth, document.documentElement.clientWidth);
  tooltip.style.top = place(clientY, tooltip.offsetHeight, window.innerHeight);
}

// `describe` gets a position within `target`, and returns the argument of showTooltip(), or null.
function attachTooltip(target, describe) {
  const update = (event) => {
    const box = target.getBoundingClientRect();
    const content = describe(event.clientX - box.left, event.clientY - box.top);
    if (content) showTooltip(content, event);
    else hideTooltip();
  };
  target.addEventListener("pointermove", update);
  target.addEventListener("pointerdown", update);
  target.addEventListener("pointerleave", (event) => {
    if (event.pointerType !== "touch") hideTooltip();  // a finger leaves whenever it is lifted
  });
  return target;
}

// After the page was redrawn, describes whatever is under the pointer now.
function refreshTooltip() {
  const pointer = lastPointer;
  hideTooltip();
  if (!pointer) return;
  document.elementFromPoint(pointer.clientX, pointer.clientY)
    ?.dispatchEvent(new PointerEvent("pointermove", {...pointer, bubbles: true}));
}

window.addEventListener("scroll", hideTooltip, {passive: true});

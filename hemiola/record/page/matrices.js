// Heat maps with a row and a column for each node: who waited for whom, and the traffic.

const MATRIX_MARGIN = {left: 46, top: 38};

// The digest has the values of a node's peers as two lists. This makes a Map by node of them.
const byPeer = (peers) => new Map(peers?.nodes.map((node, index) => [node, peers.values[index]]));

function drawMatrixLabels(context, {ids, rowTitle, columnTitle}, cell) {
  context.fillStyle = colourValue("muted");
  context.font = canvasFont(11);
  context.textBaseline = "middle";
  const stride = (size, room) => 2 ** Math.max(0, Math.ceil(Math.log2(room / size)));
  ids.forEach((id, index) => {
    if (index % stride(cell.width, ids.length > 16 ? 28 : 16) === 0) {
      context.textAlign = "center";
      context.fillText(id, (index + 0.5) * cell.width, -9);
    }
    if (index % stride(cell.height, ids.length > 16 ? 22 : 13) === 0) {
      context.textAlign = "right";
      context.fillText(id, -7, (index + 0.5) * cell.height);
    }
  });
  context.textAlign = "center";
  context.fillText(columnTitle, ids.length * cell.width / 2, 8 - MATRIX_MARGIN.top);
  context.rotate(-Math.PI / 2);
  context.fillText(rowTitle, -ids.length * cell.height / 2, 7 - MATRIX_MARGIN.left);
}

function drawMatrixCells(context, {ids, cells, colour, top, format}, {width, height}) {
  const gap = height >= 24 ? 2 : height >= 8 ? 1 : 0;
  const fill = (row, column) =>
    context.fillRect(column * width, row * height, width - gap, height - gap);
  context.fillStyle = colourValue("empty-cell");
  if (gap === 0) context.fillRect(0, 0, ids.length * width, ids.length * height);
  else ids.forEach((_, row) => ids.forEach((_, column) => fill(row, column)));

  const [shade, text, textOnShade] = [colour, "text", "panel"].map(colourValue);
  context.font = canvasFont(12, 500);
  context.textAlign = "center";
  context.textBaseline = "middle";
  for (const {row, column, value} of cells) {
    const strength = 0.06 + 0.94 * value / top;
    context.fillStyle = shade;
    context.globalAlpha = strength;
    fill(row, column);
    context.globalAlpha = 1;
    if (width < 56) continue;
    context.fillStyle = strength > 0.7 ? textOnShade : text;
    context.fillText(format(value), (column + 0.5) * width - 1, (row + 0.5) * height);
  }
}

// `matrix.cells` lists those that are not zero, and `matrix.top` is the value with the full colour.
function heatMap(matrix) {
  const count = matrix.ids.length;
  const drawing = drawnLater(matrix.description, (box) => {
    const width = (box.clientWidth - MATRIX_MARGIN.left) / count;
    const cell = {width, height: count > 32 ? width : Math.min(width, 48, 352 / count)};
    const size = [MATRIX_MARGIN.left + count * cell.width, MATRIX_MARGIN.top + count * cell.height];
    const canvas = withStyle(element("canvas"), {width: `${size[0]}px`, height: `${size[1]}px`});
    [canvas.width, canvas.height] = size.map((length) => Math.round(length * devicePixelRatio));
    const context = canvas.getContext("2d");
    context.scale(devicePixelRatio, devicePixelRatio);
    context.translate(MATRIX_MARGIN.left, MATRIX_MARGIN.top);
    drawMatrixCells(context, matrix, cell);
    drawMatrixLabels(context, matrix, cell);
    box.append(attachTooltip(canvas, (x, y) => {
      const row = Math.floor((y - MATRIX_MARGIN.top) / cell.height);
      const column = Math.floor((x - MATRIX_MARGIN.left) / cell.width);
      return row in matrix.ids && column in matrix.ids ? matrix.describe(row, column) : null;
    }));
  });
  const ramp = withStyle(element("span.ramp"),
    {background: `linear-gradient(to right, var(--empty-cell), var(--${matrix.colour}))`});
  return [drawing, element("div.scale", "0", ramp, matrix.format(matrix.top))];
}

// Calls cell(own index, peer's index, value) for every value that a node has for one of its peers.
function peerCells(run, field, cell) {
  const indexes = new Map(run.nodes.map(({node}, index) => [node, index]));
  return run.nodes.flatMap((node, own) => [...byPeer(node[field])]
    .filter(([peer]) => indexes.has(peer))
    .map(([peer, value]) => cell(own, indexes.get(peer), value)));
}

function waitingPanel(run) {
  const ids = run.nodes.map(({node}) => node);
  const share = (row, seconds) => ratio(seconds, sum(run.nodes[row].activity_seconds));
  const cells = peerCells(run, "waited_seconds",
                          (row, column, seconds) => ({row, column, value: share(row, seconds)}));
  const title = "Who waited for whom";
  if (cells.length === 0) return panel("waiting", title, "No worker has waited for another node.");
  const describe = (row, column) => {
    const seconds = byPeer(run.nodes[row].waited_seconds).get(ids[column]) ?? 0;
    const cause = row === column ? "its own workers" : `node ${ids[column]}`;
    return {title: `Node ${ids[row]} waited for ${cause}`, lines: [
      {label: "share of its time", value: formatPercent(share(row, seconds))},
      {label: "summed over its workers", value: formatSeconds(seconds)}]};
  };
  // The scale has a lower limit, so that a harmless amount of waiting looks pale.
  const top = Math.max(largest(cells.map(({value}) => value)), Math.min(0.2, 1 / ids.length));
  return panel("waiting", title,
    "Shares of each node's time. A strongly coloured column marks a node that delayed the others.",
    heatMap({ids, cells, top, describe, description: title, colour: "waiting",
             format: formatPercent, rowTitle: "waiting node", columnTitle: "waited for node"}));
}

function trafficPanel(run) {
  const ids = run.nodes.map(({node}) => node);
  const cells = peerCells(run, "bytes_received", (column, row, value) => ({row, column, value}));
  const title = "Traffic per link";
  if (cells.length === 0) return panel("traffic", title, "No message has been recorded.");
  const describe = (row, column) => {
    const measured = (field) => byPeer(run.nodes[column][field]).get(ids[row]) ?? 0;
    const optional = (label, field, format) =>
      (measured(field) > 0 ? [{label, value: format(measured(field))}] : []);
    return {title: `From node ${ids[row]} to node ${ids[column]}`, lines: [
      {label: "sent", value: formatBytes(measured("bytes_received"))},
      ...optional("rate while busy", "link_rate", formatByteRate),
      ...optional("shortest latency", "latency", formatSeconds)]};
  };
  return panel("traffic", title, `The nodes sent ${formatBytes(run.bytes_sent)} in all.`,
    heatMap({ids, cells, describe, description: title, top: largest(cells.map(({value}) => value)),
             colour: "traffic", format: formatBytes, rowTitle: "from node",
             columnTitle: "to node"}));
}

function matrixPanels(run) {
  return run.nodes.length > 1 && element("div.pair", waitingPanel(run), trafficPanel(run));
}

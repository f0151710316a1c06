// The timeline: one row for each worker, in which every interval is a stack of its activities. It
// is a uPlot without lines, so that its time axis and cursor are those of the curves above it.

const INCIDENTS = {
  failed: {colour: "failure", glyph: "✕", describe: (node) => `Node ${node} failed`},
  left: {colour: "muted", glyph: "▼", describe: (node) => `Node ${node} left`},
  joined: {colour: "success", glyph: "▲", describe: (node) => `Node ${node} joined`},
  checkpoint: {colour: "muted", glyph: "◆", describe: () => "Checkpoint"},
  restarted: {colour: "failure", glyph: "↻", describe: () => "All nodes restarted"},
};
const MARK_LANE = 22;  // the height of the strip of marks above the rows
const NARROWEST_CELL = 5;  // narrower intervals would look like noise, and are joined

const hasWorkerRows = (run) => run.timeline.rows.some((row) => row.worker !== null);
const timelineGutter = (run) => (isNarrow() ? 54 : hasWorkerRows(run) ? 96 : 84);
const rowHeight = (count) =>
  Math.max(2, Math.min(44, Math.floor((count > 64 ? 768 : 384) / count)));
const blamedNodes = (run) => new Set(run.diagnosis.findings.map((finding) => finding.node));

// The run with a timeline whose intervals are wide enough in a plot of this width.
function withWideIntervals(run, width) {
  const {rows, interval_seconds: seconds} = run.timeline;
  const factor = Math.ceil(NARROWEST_CELL * rows[0].waited_for.length / Math.max(width, 100));
  const groups = (values) => Array.from({length: Math.ceil(values.length / factor)},
    (_, index) => values.slice(index * factor, (index + 1) * factor));
  const joined = rows.map((row) => {
    const waiting = groups(row.percent[WAITING] ?? row.waited_for);
    return {
      ...row,
      percent: row.percent.map((column) =>
        column && groups(column).map((group) => sum(group) / factor)),
      waited_for: groups(row.waited_for).map((causes, index) =>
        causes[waiting[index].indexOf(largest(waiting[index]))]),
    };
  });
  return {...run, timeline: {rows: joined, interval_seconds: factor * seconds}};
}

// Calls draw(context, x) with a context in CSS pixels whose origin is the top left corner of the
// plot, and a function from times to positions.
function drawOnPlot(plot, draw) {
  const context = plot.ctx;
  context.save();
  context.translate(plot.bbox.left, plot.bbox.top);
  context.scale(uPlot.pxRatio, uPlot.pxRatio);
  const snap = (position) => Math.round(position * uPlot.pxRatio) / uPlot.pxRatio;
  draw(context, (time) => snap(plot.valToPos(Math.min(time, plot.scales.x.max), "x")));
  context.restore();
}

function drawIncidentLines(plot, run) {
  const changes = run.incidents.filter(({kind}) => kind !== "checkpoint");
  if (changes.length > 24) return;  // they would hide the curves
  drawOnPlot(plot, (context, x) => {
    context.setLineDash([3, 3]);
    context.lineWidth = 1;
    for (const {kind, time} of changes) {
      context.strokeStyle = colourValue(INCIDENTS[kind].colour);
      context.beginPath();
      context.moveTo(x(time) + 0.5, 0);
      context.lineTo(x(time) + 0.5, plot.bbox.height / uPlot.pxRatio);
      context.stroke();
    }
  });
}

function drawRows(context, x, run, height) {
  const {rows, interval_seconds: seconds} = run.timeline;
  const colours = ACTIVITIES.map(colourValue);
  const absent = colourValue("absent");
  const barHeight = height - (height >= 20 ? 4 : height >= 6 ? 1 : 0);
  rows.forEach((row, index) => {
    const bottom = index * height + barHeight;
    context.fillStyle = absent;
    context.fillRect(0, index * height, x(run.seconds), barHeight);
    for (let cell = 0; cell < row.waited_for.length; ++cell) {
      const left = x(cell * seconds);
      const percents = row.percent.map((column) => column?.[cell] ?? 0);
      // The last interval ends early, and rounding must not leave gaps in a full one.
      const capacity = 100 * Math.min(1, run.seconds / seconds - cell);
      let stacked = sum(percents);
      const scale = barHeight / (stacked > 0.95 * capacity ? stacked : capacity);
      // Each part is painted over those above it, so that no seams show between them.
      for (let activity = percents.length - 1; activity >= 0; --activity) {
        if (percents[activity] === 0) continue;
        context.fillStyle = colours[activity];
        context.fillRect(left, bottom, x((cell + 1) * seconds) - left, -stacked * scale);
        stacked -= percents[activity];
      }
    }
  });
}

// Where there is no room for all labels, the nodes of the verdict and of incidents come first.
function drawRowLabels(context, run, height) {
  const rows = run.timeline.rows;
  const blamed = blamedNodes(run);
  const changed = new Set(run.incidents.filter(({kind}) => kind !== "checkpoint")
    .map(({node}) => node));
  const stride = 2 ** Math.ceil(Math.log2(height >= 12 ? 1 : 40 / height));
  const speeds = relativeSpeeds(run);
  const priority = (row) => (row.worker ? 0 : blamed.has(row.node) ? 2 : +changed.has(row.node));
  const candidates = rows.map((row, index) => ({row, index, middle: (index + 0.5) * height - 1}))
    .filter(({row, index}) => priority(row) > 0 || index % stride === 0)
    .sort((a, b) => priority(b.row) - priority(a.row));
  const taken = [];
  context.textAlign = "right";
  context.textBaseline = "middle";
  for (const {row, middle} of candidates) {
    if (taken.some((other) => Math.abs(other - middle) < 12)) continue;
    taken.push(middle);
    const isBlamed = blamed.has(row.node);
    const hasSpeed = height >= 36 && !isNarrow() && run.nodes.length > 1 && speeds.has(row.node);
    const name = row.worker === null ? row.node : `${row.node}.${row.worker}`;
    const noun = row.worker === null ? "node" : "worker";
    const isShort = isNarrow() && String(name).length > 1;
    context.fillStyle = colourValue(isBlamed ? "accent" : "text");
    context.font = canvasFont(height >= 20 ? 12 : 11, isBlamed ? 700 : 500);
    context.fillText(isShort ? name : `${noun} ${name}`, -8, hasSpeed ? middle - 8 : middle);
    if (!hasSpeed) continue;
    context.fillStyle = colourValue(isBlamed ? "accent" : "muted");
    context.font = canvasFont(11);
    context.fillText(`${speeds.get(row.node).toFixed(2)}× speed`, -8, middle + 7);
  }
}

// Marks each incident above the rows, and names it if there is room before the next one or after
// the previous one.
function drawMarks(context, x, run) {
  const y = -MARK_LANE / 2;
  let occupiedUntil = 0;
  context.textBaseline = "middle";
  context.font = canvasFont(11, 600);
  run.incidents.forEach(({kind, time, node}, index) => {
    const {colour, glyph, describe} = INCIDENTS[kind];
    const label = describe(node).toLowerCase();
    const width = context.measureText(label).width + 9;
    const roomUntil = x(run.incidents[index + 1]?.time ?? run.seconds) - 9;
    context.fillStyle = colourValue(colour);
    context.textAlign = "center";
    context.fillText(glyph, x(time), y);
    const fitsAfter = x(time) + width < roomUntil;
    if (fitsAfter || x(time) - width > occupiedUntil) {
      context.textAlign = fitsAfter ? "left" : "right";
      context.fillText(label, x(time) + (fitsAfter ? 9 : -9), y);
    }
    occupiedUntil = x(time) + 9 + (fitsAfter ? width : 0);
  });
}

// Repeats the mark of each failure in the row of its node.
function drawFailures(context, x, run, height) {
  const radius = height >= 20 ? 8 : 6;
  for (const {kind, time, node} of run.incidents) {
    const first = run.timeline.rows.findIndex((row) => row.node === node);
    if (kind !== "failed" || first < 0) continue;
    const count = run.timeline.rows.filter((row) => row.node === node).length;
    const [centreX, centreY] = [x(time), (first + count / 2) * height - (height >= 20 ? 2 : 0)];
    context.fillStyle = colourValue("failure");
    context.strokeStyle = colourValue("panel");
    context.lineWidth = 1.6;
    context.beginPath();
    context.arc(centreX, centreY, radius, 0, 2 * Math.PI);
    context.fill();
    const arm = 0.38 * radius;
    for (const side of [-1, 1]) {
      context.moveTo(centreX - arm, centreY - side * arm);
      context.lineTo(centreX + arm, centreY + side * arm);
    }
    context.stroke();
  }
}

function describeCell(run, row, time, reach) {
  const seconds = run.timeline.interval_seconds;
  const cell = Math.max(0, Math.min(Math.floor(time / seconds), row.waited_for.length - 1));
  const entries = activityEntries(row.percent.map((column) => column?.[cell] ?? 0));
  const cause = row.waited_for[cell] - 1;
  const lines = entries.map(({colour, label, share}) => ({
    colour,
    label: label === "waiting" && cause >= 0 ? `waiting, mostly for node ${cause}` : label,
    value: formatPercent(share),
  }));
  const notes = run.incidents
    .filter((incident) => Math.abs(incident.time - time) <= reach).slice(0, 4)
    .map(({kind, node, time: at}) => `${INCIDENTS[kind].describe(node)} at ${formatSeconds(at)}.`);
  if (lines.length === 0) notes.unshift("Nothing was recorded for this node at this time.");
  const worker = row.worker === null ? "" : `, worker ${row.worker}`;
  const title = `Node ${row.node}${worker} at ${formatSeconds(cell * seconds)}`;
  return {title, lines, note: notes.join(" ")};
}

function timelineFigure(run, axis, gutter) {
  const rows = run.timeline.rows;
  if (rows.length === 0) return element("p.note", "No worker has recorded anything yet.");
  const height = rowHeight(rows.length);
  const top = run.incidents.length > 0 ? MARK_LANE : 6;
  const drawing = drawnLater("Timeline of the activities of all workers", (box) => {
    const shown = withWideIntervals(run, box.clientWidth - gutter);
    const options = plotOptions(box, {axis, top, height: top + rows.length * height + 24});
    options.scales.y = {range: () => [0, 1]};
    options.axes[0].grid = {show: false};
    options.axes.push(axisStyle(() => "", {size: gutter, grid: {show: false}}));
    options.series = [{}, {}];
    options.hooks = {draw: [(plot) => {
      drawOnPlot(plot, (context, x) => drawRows(context, x, shown, height));
      drawIncidentLines(plot, run);
      drawOnPlot(plot, (context, x) => {
        drawRowLabels(context, run, height);
        drawMarks(context, x, run);
        drawFailures(context, x, run, height);
      });
    }]};
    const plot = addPlot(box, options, [[0, run.seconds], [null, null]]);
    attachTooltip(plot.over, (x, y) => {
      const row = shown.timeline.rows[Math.floor(y / height)];
      return row && describeCell(shown, row, plot.posToVal(x, "x"), plot.posToVal(8, "x"));
    });
  });
  const entries = activityEntries(run.activity_seconds).filter(({share}) => share >= 0.0005)
    .map((entry) => ({...entry, label: [entry.label, element("b", formatPercent(entry.share))]}));
  const title = rows.length < run.worker_count ? "What each node did" : "What each worker did";
  const caption = element("figcaption", element("h3", title), legend(entries));
  return withProperties(element("figure", caption, drawing), {id: "timeline"});
}

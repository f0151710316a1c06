// The page of `hemiola compare`: several runs side by side.

const METRICS_IN_RESULTS = 4;

const runLabel = (run) => element("span.run", swatch(run.colour), run.label);

// Gives each run a colour, and a label without the folders that all names begin with.
function labelled(runs) {
  const paths = runs.map(({name}) => name.split("/").filter(Boolean));
  const isCommon = (depth) => paths.every((path) => path[depth] === paths[0][depth] &&
    path.length - depth > (/^\d+$/.test(path.at(-1)) ? 2 : 1));  // a number alone says too little
  let depth = 0;
  while (isCommon(depth)) ++depth;
  return runs.map((run, index) =>
    ({...run, colour: seriesColour(index), label: paths[index].slice(depth).join("/")}));
}

// The names in these lists of metrics, each once, with the loss first.
const metricNames = (lists) => [...new Set(lists.flat().sort(lossFirst).map(({name}) => name))];

function resultsPanel(runs) {
  const number = (title, cell) => ({title, cell, kind: "number"});
  const result = (name) => number(name, (run) =>
    formatMetric(resultsOf(run).find((metric) => metric.name === name)?.value ?? null));
  const allSeconds = ACTIVITIES.map((_, activity) =>
    sum(runs.map((run) => run.activity_seconds[activity])));
  return panel("results", "Results", null, table([
    {title: "Run", cell: runLabel},
    {title: "State",
     cell: (run) => [stateBadge(run), run.simulated && element("span.badge", "simulated")]},
    {title: "Scheme", cell: (run) => run.scheme},
    number("Nodes", (run) => String(run.node_count)),
    number("Duration", (run) => formatSeconds(run.seconds)),
    number("Examples/s", (run) => formatCount(ratio(run.examples, run.seconds))),
    number("Sent", (run) => formatBytes(run.bytes_sent)),
    ...metricNames(runs.map(resultsOf)).slice(0, METRICS_IN_RESULTS).map(result),
    {title: "Time", kind: "time", cell: (run) => activityBar(run.label, run.activity_seconds)},
  ], runs), legend(activityEntries(allSeconds)));
}

function comparedCurves(runs, name) {
  const xOf = (run, metric, field) =>
    (field === "steps" ? metric.time.map((time) => stepAt(run, time)) : metric[field]);
  const chart = (field, note, axisUpTo) => {
    const lines = runs.flatMap((run) => run.metrics.filter((metric) => metric.name === name)
      .map((metric) =>
        ({label: run.label, colour: run.colour, x: xOf(run, metric, field), y: metric.value})));
    const end = largest(lines.flatMap((line) => line.x));
    return end > 0 && lineChart({title: name, note, lines, axis: axisUpTo(1.02 * end), height: 210,
                                 format: formatMetric, gutter: 50, hasLegend: false});
  };
  return element("div.charts",
    chart("time", "against time", timeAxis),
    runs.every((run) => run.steps) && chart("steps", "against steps", stepAxis),
    chart("examples", "against examples", (end) => ({end, format: formatCount})),
    chart("bytes", "against bytes sent", (end) => ({end, format: formatBytes})));
}

function comparedCurvesPanel(runs) {
  const haveLoss = runs.every((run) => run.metrics.some(({name}) => name === "loss"));
  const names = metricNames(runs.map((run) => run.metrics))
    .filter((name) => name !== "running_loss" || !haveLoss);
  return panel("curves", "Learning curves", names.length === 0 && "No run has recorded a metric.",
    names.length > 0 && legend(runs), names.map((name) => comparedCurves(runs, name)));
}

function verdictsPanel(runs) {
  return panel("verdicts", "What limited each run", null, runs.map((run, index) => {
    const {findings: [first], incidents} = run.diagnosis;
    return element("div.compared-verdict", element("div", runLabel(run)), element("div",
      foldout(`verdict-${index}`, [causeLabel(first), " ", prose(first.sentence)],
              evidenceList([...first.evidence, ...incidents]),
              first.advice && element("p", first.advice)),
      run.failure && element("p.notice.failed", `The run has failed: ${run.failure}`)));
  }));
}

function differencesPanel(runs) {
  const values = runs.map((run) => new Map(run.settings.map(({key, value}) => [key, value])));
  const keys = [...new Set(values.flatMap((settings) => [...settings.keys()]))].sort()
    .filter((key) => values.some((settings) => settings.get(key) !== values[0].get(key)));
  const title = "Settings that differ";
  if (keys.length === 0) return panel("differences", title, "All runs have the same settings.");
  return panel("differences", title, null, table([
    {title: "Setting", kind: "code", cell: (key) => key},
    ...runs.map((run, index) =>
      ({title: runLabel(run), kind: "code", cell: (key) => values[index].get(key) ?? "–"})),
  ], keys));
}

function comparisonSections(unlabelledRuns) {
  const runs = labelled(unlabelledRuns);
  const jobs = [...new Set(runs.map((run) => run.job))].join(", ");
  return [
    element("header.top", element("div.identity",
      element("div.title", element("h1", `Comparison of ${runs.length} runs`)),
      element("p.note", jobs))),
    resultsPanel(runs),
    comparedCurvesPanel(runs),
    verdictsPanel(runs),
    differencesPanel(runs),
  ];
}

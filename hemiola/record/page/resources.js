// Small charts over time: throughput, traffic, staleness, reads of rows, memory and CPU. A chart
// for which nothing was measured is left out.

// A line through the middles of the intervals. value(index, seconds) may return null for a gap.
function resourceLine(run, label, colour, value) {
  const length = run.resource_interval_seconds;
  const points = run.resources.examples
    .map((_, index) => ({index, seconds: Math.min(length, run.seconds - index * length)}))
    // The rate in a small remainder of an interval would be mostly noise.
    .filter(({index, seconds}) => seconds > (index === 0 ? 0 : length / 2));
  return {
    label,
    colour,
    hidesPoints: true,
    x: points.map(({index, seconds}) => index * length + seconds / 2),
    y: points.map(({index, seconds}) => value(index, seconds)),
  };
}

// A line for each node if the digest has them, and otherwise one for the job.
function linesByNode(run, labelOfJob, value) {
  if (run.nodes.length === 1 || !run.nodes.every((node) => node.resources)) {
    const line = resourceLine(run, labelOfJob, "curve", (...at) => value(run.resources, ...at));
    return {note: run.nodes.length > 1 && labelOfJob, lines: [{...line, isFilled: true}]};
  }
  return {lines: run.nodes.map(({node, resources}, index) =>
    resourceLine(run, `node ${node}`, seriesColour(index), (...at) => value(resources, ...at)))};
}

function rowReadLines(run) {
  const kinds = [["rows_local", "local", "series-0"], ["rows_cached", "cache hit", "series-4"],
                 ["rows_fetched", "fetched", "series-5"]];
  const reads = (index) => sum(kinds.map(([field]) => run.resources[field][index]));
  return kinds.filter(([field]) => sum(run.resources[field]) > 0).map(([field, label, colour]) =>
    resourceLine(run, label, colour,
      (index) => (reads(index) > 0 ? run.resources[field][index] / reads(index) : null)));
}

function resourceCharts(run) {
  const all = run.resources;
  const has = (field) => sum(all[field]) > 0;
  const rate = (field) => (resources, index, seconds) => resources[field][index] / seconds;
  const ofJob = (label, value) =>
    [{...resourceLine(run, label, "curve", (...at) => value(all, ...at)), isFilled: true}];
  const staleness = ({staleness_sum: ages, staleness_count: counts}, index) =>
    (counts[index] > 0 ? ages[index] / counts[index] : null);
  return [
    has("examples") && {id: "throughput", title: "Throughput", note: "examples per second",
                        format: formatCount, lines: ofJob("examples/s", rate("examples"))},
    has("bytes_sent") && {id: "sent", title: "Traffic", format: formatByteRate,
                          ...linesByNode(run, "sent by all nodes", rate("bytes_sent"))},
    has("staleness_sum") && {id: "staleness", title: "Staleness", format: significant,
                             note: "mean age of parameters, in steps",
                             lines: ofJob("steps", staleness)},
    (has("rows_cached") || has("rows_fetched")) &&
      {id: "cache", title: "Reads of rows", format: formatPercent, top: 1.1,
       lines: rowReadLines(run)},
    has("memory_bytes") && {id: "memory", title: "Memory", format: formatBytes,
      ...linesByNode(run, "largest node", (of, index) => of.memory_bytes[index] || null)},
    has("cpu_seconds") && {id: "cpu", title: "CPU cores in use", format: significant,
                           ...linesByNode(run, "all nodes", rate("cpu_seconds"))},
  ].filter((chart) => chart && chart.lines[0].x.length > 0);
}

function resourcesPanel(run) {
  const axis = {...timeAxis(run.seconds), group: "resources"};
  const charts = resourceCharts(run).map((chart) =>
    withProperties(lineChart({...chart, axis, fromZero: true, gutter: 68}), {id: chart.id}));
  return charts.length > 0 &&
    panel("resources", "Throughput and resources", null, element("div.charts", charts));
}

// The learning curves of one run.

const CURVES_ABOVE_TIMELINE = 2;

// One group of lines for each chart. `running_loss` is the loss as sampled during the epochs, so it
// shares the chart of `loss`.
function curveGroups(run) {
  const line = (metric, colour, more) =>
    ({label: metric.name, colour, x: metric.time, y: metric.value, ...more});
  const loss = run.metrics.find(({name}) => name === "loss");
  const running = loss && run.metrics.find(({name}) => name === "running_loss");
  // The loss comes first, and then the run's results in the order in which they were logged.
  const order = ["loss", "running_loss", ...run.final_metrics.map(({name}) => name)];
  const rank = ({name}) => (order.includes(name) ? order.indexOf(name) : order.length);
  const others = run.metrics.filter((metric) => metric !== running);
  return others.sort((a, b) => rank(a) - rank(b)).map((metric) => ({
    title: metric.name,
    lines: metric === loss && running
      ? [line(running, "faint-curve", {label: "sampled", isFaint: true}),
         line(loss, "curve", {label: "as logged"})]
      : [line(metric, "curve")],
  }));
}

// The first curves and the timeline, on one time axis.
function progressPanel(run) {
  const axis = {...timeAxis(run.seconds), group: "progress"};
  const gutter = timelineGutter(run);
  const groups = curveGroups(run).slice(0, CURVES_ABOVE_TIMELINE);
  const curves = groups.map((group, index) => lineChart({
    ...group, axis, gutter, format: formatMetric, hasTickLabels: false, stepsOf: run.steps && run,
    height: groups.length === 1 ? 160 : index === 0 ? 120 : 90,
    decorate: (plot) => drawIncidentLines(plot, run),
  }));
  const none = element("p.note", "No loss or other metric has been recorded.");
  return withProperties(element("section.panel",
    withProperties(element("div", curves.length ? curves : none), {id: "curves"}),
    timelineFigure(run, axis, gutter)), {id: "progress"});
}

function otherCurvesPanel(run) {
  const groups = curveGroups(run).slice(CURVES_ABOVE_TIMELINE);
  const axis = run.steps ? stepAxis(1.02 * largest(run.steps.value)) : timeAxis(run.seconds);
  for (const line of run.steps ? groups.flatMap(({lines}) => lines) : []) {
    line.x = line.x.map((time) => stepAt(run, time));
  }
  return groups.length > 0 && panel("metrics", "Other metrics", null, element("div.charts",
    groups.map((group) => lineChart({...group, axis, format: formatMetric}))));
}

// Line charts, drawn by uPlot in the style of this page.

const plots = [];  // all that exist, because uPlot must be told when they are removed

const TIME_STEPS = [
  ...[1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1].flatMap((power) => [power, 2 * power, 5 * power]),
  10, 15, 30, 60, 120, 300, 600, 900, 1800,
  ...[1, 2, 3, 6, 12, 24, 48, 120, 240, 1200, 12000, 1.2e6].map((hours) => 3600 * hours),
].map((step) => Number(step.toPrecision(6)));
const WHOLE_STEPS = Array.from({length: 10}, (_, power) => 10 ** power)
  .flatMap((power) => [power, 2 * power, 5 * power]);
const formatStep = (step) => `step ${Math.round(step)}`;

// A horizontal axis runs from 0 to `end`.
const timeAxis = (end) => ({end, format: formatSeconds, steps: TIME_STEPS});
const stepAxis = (end) => ({end, format: formatStep, steps: WHOLE_STEPS});

// Reads `to` where `from` first reaches `value`, between points that begin at the origin.
function interpolate(from, to, value) {
  const next = from.findIndex((each) => each >= value);
  if (next < 0) return to.at(-1);
  const [x, y] = next > 0 ? [from[next - 1], to[next - 1]] : [0, 0];
  return y + (to[next] - y) * (from[next] > x ? (value - x) / (from[next] - x) : 1);
}

// `run.steps` has the number of steps over time, if the job takes exact or local ones.
const stepAt = (run, time) => interpolate(run.steps.time, run.steps.value, time);

// Ticks at round numbers of steps, on an axis of time. A pause of the job shows as a wide gap.
function stepTicks(run, width) {
  const last = largest(run.steps.value);
  const every = WHOLE_STEPS.find((each) => last / each <= width / 110) ?? last;
  return Array.from({length: Math.floor(last / every)}, (_, index) => (index + 1) * every)
    .map((step) => ({step, time: interpolate(run.steps.value, run.steps.time, step)}));
}

function axisStyle(format, more) {
  return {
    stroke: colourValue("muted"),
    font: canvasFont(11),
    grid: {stroke: colourValue("grid"), width: 1},
    ticks: {show: false},
    gap: 6,
    values: (plot, ticks) => ticks.map((tick) => (tick === null ? "" : format(tick))),
    ...more,
  };
}

// What the line charts and the timeline have in common. Plots with the same `axis.group` share one
// cursor, and line up if their `gutter`, the room left of the plot, is the same.
function plotOptions(box, {axis, height, top = 8, hasTickLabels = true}) {
  // A label at the very end of the axis would be cut off.
  const lastLabelled = axis.end * (1 - 14 / box.clientWidth);
  const format = (tick) => (hasTickLabels && tick <= lastLabelled ? axis.format(tick) : "");
  return {
    width: box.clientWidth,
    height,
    padding: [top, 14, 0, 0],
    legend: {show: false},
    cursor: {
      y: false,
      points: {show: false},
      drag: {x: false, y: false},
      ...(axis.group && {sync: {key: axis.group}}),
    },
    scales: {x: {time: false, range: () => [0, axis.end || 1]}},
    axes: [axisStyle(format, {
      size: hasTickLabels ? 24 : 8,
      space: 76,
      ...(axis.steps && {incrs: axis.steps}),
    })],
  };
}

function addPlot(box, options, data) {
  const plot = new uPlot(options, data, box);
  box.style.height = `${options.height}px`;
  plots.push(plot);
  return plot;
}

function lineStyle({colour, x, isFaint, isFilled, hidesPoints}) {
  const hasPoints = x.length <= (isFaint || hidesPoints ? 1 : 40);
  const stroke = colourValue(colour);
  return {
    stroke,
    width: isFaint ? 1.25 : 1.75,
    fill: isFilled ? `${stroke}1f` : undefined,
    points: {show: hasPoints, size: 4.5, width: 0, fill: stroke},
  };
}

// A curve that falls by orders of magnitude would be flat on a linear scale.
function needsLogScale(lines) {
  const values = lines.flatMap((line) => line.y).filter((value) => value !== null);
  const smallest = -largest(values.map((value) => -value));
  return smallest > 1e-20 && largest(values) > 100 * smallest && largest(values) < 1e20;
}

function valueScale({fromZero, top}, isLogarithmic) {
  if (fromZero) return {range: (plot, low, high) => [0, top ?? (1.08 * high || 1)]};
  if (isLogarithmic) return {distr: 3};
  return {
    range: (plot, low, high) => {
      const margin = 0.08 * (high - low > 1e-6 * Math.abs(high) ? high - low : Math.abs(high) || 1);
      return [low - margin, high + margin];
    },
  };
}

// The value of each line at its point nearest to `x`, if the line extends that far.
function describeLinesAt(x, {lines, axis, format, stepsOf}) {
  const reach = 0.05 * axis.end;
  const described = lines.flatMap((line) => {
    const distances = line.x.map((each) => Math.abs(each - x));
    const value = line.y[distances.indexOf(Math.min(...distances))] ?? null;
    if (value === null || x < line.x[0] - reach || x > line.x.at(-1) + reach) return [];
    return [{colour: line.colour, label: line.label, value: format(value)}];
  });
  const title = axis.format(Math.max(0, x)) + (stepsOf ? `, ${formatStep(stepAt(stepsOf, x))}` : "");
  return described.length ? {title, lines: described} : null;
}

// Each of `chart.lines` has a `label`, a `colour`, and arrays `x` and `y`. A null in `y` is a gap.
// With `chart.stepsOf`, a run, its axis of time is labelled with that run's steps.
function lineChart(chart) {
  const {title, note, lines, format, gutter = 62, height = 160, hasLegend = true} = chart;
  const isLogarithmic = !chart.fromZero && needsLogScale(lines);
  // Ticks are round numbers, but those of a nearly constant metric differ only in late digits.
  const formatTick = (tick) =>
    (tick === 0 || format === formatMetric ? significant(tick, 7) : format(tick));
  const drawing = drawnLater(`Chart: ${title}`, (box) => {
    const options = plotOptions(box, {...chart, height});
    options.scales.y = valueScale(chart, isLogarithmic);
    options.axes.push(axisStyle(formatTick, {size: gutter, space: height < 130 ? 20 : 28}));
    if (isLogarithmic) {
      options.axes[1].grid.filter = (plot, ticks) =>
        ticks.map((tick) => (tick.toExponential(0).startsWith("1") ? tick : null));
    }
    if (chart.stepsOf) {
      const ticks = stepTicks(chart.stepsOf, box.clientWidth - gutter);
      const fits = ({time}) => time <= chart.axis.end * (1 - 24 / box.clientWidth);
      Object.assign(options.axes[0], {
        size: 24,
        splits: () => ticks.map(({time}) => time),
        values: () => ticks.map((tick) => (fits(tick) ? formatStep(tick.step) : "")),
      });
    }
    options.series = [{}, ...lines.map(lineStyle)];
    options.hooks = {draw: chart.decorate ? [chart.decorate] : []};
    const plot = addPlot(box, options, uPlot.join(lines.map((line) => [line.x, line.y])));
    attachTooltip(plot.over, (x) => describeLinesAt(plot.posToVal(x, "x"), chart));
  });
  const caption = element("figcaption", element("h3", title), note && element("span.note", note),
                          isLogarithmic && element("span.note", "(logarithmic scale)"),
                          hasLegend && lines.length > 1 && legend(lines));
  return element("figure", caption, drawing);
}

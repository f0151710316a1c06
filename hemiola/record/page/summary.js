// The top of a report: what ran, how it ended, and the verdict.

const CAUSE_TITLES = {
  none: "No bottleneck",
  slow_node: "Slow node",
  stalls: "Stalls",
  slow_link: "Slow link",
  hot_row: "Hot row",
  small_steps: "Steps too small",
  uneven_work: "Uneven work",
  evaluation: "Evaluation",
  saving: "Saving",
  node_changes: "Membership changes",
  refusal: "Refused nodes",
  overhead: "Hemiola's overhead",
};

const stateBadge = (run) => element(`span.badge.${run.state}`, run.state);
const causeLabel = ({cause}) =>
  element(cause === "none" ? "span.cause.healthy" : "span.cause", CAUSE_TITLES[cause] ?? cause);
const lossFirst = (a, b) => (b.name === "loss") - (a.name === "loss");

// The metrics at the end of the run, or the latest ones if it has not ended properly.
function resultsOf(run) {
  const latest = run.metrics.map(({name, value}) => ({name, value: value.at(-1)}));
  const hasLoss = latest.some(({name}) => name === "loss");
  const results = run.final_metrics.length
    ? [...run.final_metrics] : latest.filter(({name}) => name !== "running_loss" || !hasLoss);
  return results.sort(lossFirst);
}

function stateNotices(run, isLive) {
  const time = formatSeconds(run.seconds);
  const notice = {
    failed: `The run has failed: ${run.failure || "no reason was recorded"}`,
    killed: `The run was killed. This report shows the ${time} that it had recorded.`,
    running: !isLive && [`This is a snapshot after ${time}. To follow the run, use `,
                         element("code", "hemiola report RUN --serve"), "."],
  }[run.state];
  return [
    notice && element(`p.notice.${run.state}`, notice),
    run.rows_lost > 0 && element("p.notice.failed",
      `${plural(run.rows_lost, "row")} of the model could not be recovered after a failure.`),
  ];
}

function runHeader(run, isLive) {
  const figure = (label, value) => element("div", element("dt", label), element("dd", value));
  const started = run.started_at > 0 && new Date(1000 * run.started_at)
    .toLocaleString("en-GB", {dateStyle: "medium", timeStyle: "short"});
  const details = [run.name, run.model && `model ${run.model}`,
                   run.epochs > 0 && plural(run.epochs, "epoch"), started];
  return withProperties(element("header.top",
    element("div.identity",
      element("div.title", element("h1", run.job || run.name), stateBadge(run),
              run.simulated && element("span.badge", "simulated")),
      element("p.note", details.filter(Boolean).join("  ·  "))),
    element("dl.figures",
      figure("scheme", run.scheme || "–"),
      figure("nodes", String(run.node_count)),
      run.worker_count !== run.node_count && figure("workers", String(run.worker_count)),
      figure(run.simulated ? "virtual time" : "duration", formatSeconds(run.seconds)),
      run.examples > 0 && figure("examples/s", formatCount(ratio(run.examples, run.seconds))),
      resultsOf(run).slice(0, 4).map(({name, value}) => figure(name, formatMetric(value)))),
    stateNotices(run, isLive)), {id: "header"});
}

const evidenceList = (sentences) =>
  element("ul", sentences.map((sentence) => element("li", prose(sentence))));

function foldedList(id, sentences) {
  const shown = 4;
  if (sentences.length <= shown) return evidenceList(sentences);
  const rest = sentences.slice(shown - 1);
  return [evidenceList(sentences.slice(0, shown - 1)),
          foldout(id, `${rest.length} more`, evidenceList(rest))];
}

function furtherFinding(finding) {
  return foldout(`finding-${finding.cause}-${finding.node}`,
    [element("b", "Also: "), prose(finding.sentence)],
    evidenceList(finding.evidence), finding.advice && element("p", finding.advice));
}

function verdictPanel({diagnosis: {findings: [first, ...further], incidents, machines}}) {
  // A part with more text gets a wider column, so that all are about equally high.
  const part = (title, content) => {
    const column = element("div", element("h3", title), content);
    return withStyle(column, {flexGrow: Math.min(column.textContent.length, 300) ** 2});
  };
  return withProperties(element("section.panel.verdict",
    causeLabel(first),
    element("p.sentence", prose(first.sentence)),
    element("div.parts",
      first.evidence.length > 0 && part("Evidence", evidenceList(first.evidence)),
      first.advice !== "" && part("What to try", element("p", first.advice)),
      incidents.length > 0 && part("Incidents", foldedList("more-incidents", incidents)),
      machines.length > 0 && part("Machines", foldedList("more-machines", machines))),
    further.length > 0 && element("div.further", further.map(furtherFinding))), {id: "verdict"});
}

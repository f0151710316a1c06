// Draws the page from the digest that page_data.cc has put into it. A live page also fetches newer
// digests, until the run is over. The attribute data-updates of the body says whether it does so:
// it is "polling", "disconnected" or "none".

const POLL_MILLISECONDS = 1000;

const page = document.getElementById("page");
let digestText = document.getElementById("data").textContent;
let digest = JSON.parse(digestText);
let connectionProblem = null;
let drawnWidth = 0;

const expectsUpdates = () => digest.live_data !== null &&
  (digest.runs.length === 0 || digest.runs.some((run) => run.is_alive));

function reportSections(run) {
  return [
    runHeader(run, digest.live_data !== null),
    verdictPanel(run),
    progressPanel(run),
    nodesPanel(run),
    matrixPanels(run),
    resourcesPanel(run),
    otherCurvesPanel(run),
    settingsPanel(run),
  ];
}

function sections() {
  const runs = digest.runs;
  if (runs.length === 0) {
    return panel("no-record", "Waiting for the run",
                 "The run has no record yet. This page will show it as soon as training begins.");
  }
  document.title = `${runs.length > 1 ? "Comparison" : runs[0].job} · Hemiola`;
  return runs.length > 1 ? comparisonSections(runs) : reportSections(runs[0]);
}

// Replaces everything. The page keeps its height meanwhile, so that it does not scroll.
function draw() {
  const focusedFoldout = document.activeElement?.closest("details")?.id;
  const sideways = [...page.querySelectorAll(".scrolls")].map((box) => box.scrollLeft);
  page.style.minHeight = `${page.offsetHeight}px`;
  for (const plot of plots.splice(0)) plot.destroy();
  page.replaceChildren(element("div.sections",
    sections(),
    element("footer", `Made by Hemiola ${digest.version}. Charts by uPlot.`),
    connectionProblem && element("p.notice.connection", `${connectionProblem} Trying again.`)));
  drawnWidth = page.clientWidth;
  for (const drawing of pendingDrawings.splice(0)) drawing();
  page.style.minHeight = "";
  page.querySelectorAll(".scrolls").forEach((box, index) => box.scrollTo(sideways[index] ?? 0, 0));
  if (focusedFoldout) {
    document.getElementById(focusedFoldout)?.firstChild.focus({preventScroll: true});
  }
  queueMicrotask(refreshTooltip);  // uPlot lays its charts out in a microtask too
  document.body.dataset.updates =
    !expectsUpdates() ? "none" : connectionProblem ? "disconnected" : "polling";
}

async function fetchDigest() {
  const response = await fetch(digest.live_data).catch(() => {
    throw new Error("The server is not responding.");
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`The server cannot read the run: ${text.trim()}.`);
  return text;
}

async function pollUntilOver() {
  let busyMilliseconds = 0;
  while (expectsUpdates()) {
    // A large run is fetched less often, so that the server takes little time from the job.
    const pause = Math.max(POLL_MILLISECONDS, 5 * Math.min(busyMilliseconds, 5000));
    await new Promise((resolve) => setTimeout(resolve, pause));
    const [start, shownText, shownProblem] = [performance.now(), digestText, connectionProblem];
    try {
      const text = await fetchDigest();
      [digest, digestText, connectionProblem] = [JSON.parse(text), text, null];
    } catch (error) {
      connectionProblem = error.message;
    }
    if (digestText !== shownText || connectionProblem !== shownProblem) draw();
    busyMilliseconds = performance.now() - start;
  }
}

draw();
pollUntilOver();
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
new ResizeObserver(() => requestAnimationFrame(() => page.clientWidth !== drawnWidth && draw()))
  .observe(page);

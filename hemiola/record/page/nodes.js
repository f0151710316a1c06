// The table of nodes: how much of the work each did, how fast it was, and where its time went.

const NODES_LISTED_IN_FULL = 16;
const SLOWEST_NODES_LISTED = 8;

// By node: the examples per second of computing, relative to the median node.
function relativeSpeeds(run) {
  const measured = run.nodes.filter(({speed}) => speed > 0);
  const median = measured.map(({speed}) => speed).sort((a, b) => a - b)[measured.length >> 1];
  return new Map(measured.map(({node, speed}) => [node, speed / median]));
}

function meter(text, fraction, isMarked) {
  const bar = withStyle(element(isMarked ? "span.marked" : "span"), {width: `${100 * fraction}%`});
  return element("div.meter", element("span.value", text), element("div.track", bar));
}

function nodeTable(run, nodes) {
  const speeds = relativeSpeeds(run);
  const blamed = blamedNodes(run);
  const mostExamples = largest(run.nodes.map(({examples}) => examples));
  const topSpeed = largest([...speeds.values()]);
  const hasPeers = run.nodes.length > 1;
  const failures = (id) =>
    run.incidents.filter(({kind, node}) => kind === "failed" && node === id).length;
  const name = ({node}) => [
    element(blamed.has(node) ? "b.blamed" : "b", String(node)),
    failures(node) > 0 &&
      element("span.badge.failed", failures(node) > 1 ? `failed ${failures(node)}×` : "failed"),
  ];
  const share = ({node, examples}) => meter(formatPercent(ratio(examples, run.examples)),
                                            ratio(examples, mostExamples), blamed.has(node));
  const speed = ({node}) => (speeds.has(node)
    ? meter(`${speeds.get(node).toFixed(2)}×`, speeds.get(node) / topSpeed, blamed.has(node))
    : "–");
  return table([
    {title: "Node", cell: name},
    run.nodes.some(({host}) => host) && {title: "Host", kind: "optional", cell: ({host}) => host},
    hasPeers && {title: "Share of work", kind: "bars", cell: share},
    hasPeers && {title: "Speed", kind: "bars", cell: speed},
    run.nodes.some((node) => node.at_once > 1) &&
      {title: "Micro-batches at once", kind: "number", cell: (node) => String(node.at_once || "–")},
    {title: "Time", kind: "time",
     cell: (node) => activityBar(`Node ${node.node}`, node.activity_seconds)},
    {title: "Examples", kind: "number.optional", cell: ({examples}) => formatCount(examples)},
    hasPeers &&
      {title: "Sent", kind: "number.optional", cell: (node) => formatBytes(node.bytes_sent)},
    run.nodes.some((node) => node.memory_bytes > 0) && {
      title: "Peak memory", kind: "number.optional", cell: (node) => formatBytes(node.memory_bytes),
    },
  ], nodes);
}

function nodesPanel(run) {
  if (run.nodes.length === 0) return null;
  const explanation = run.nodes.length === 1
    ? "The run had a single node, so there was no traffic and no waiting for other nodes."
    : "Speed is the number of examples per second of computing, relative to the median node.";
  if (run.nodes.length <= NODES_LISTED_IN_FULL) {
    return panel("nodes", "Nodes", explanation, nodeTable(run, run.nodes));
  }
  const slowest = [...run.nodes].sort((a, b) => (a.speed || 1e300) - (b.speed || 1e300));
  return panel("nodes", `The ${SLOWEST_NODES_LISTED} slowest nodes`, explanation,
    nodeTable(run, slowest.slice(0, SLOWEST_NODES_LISTED)),
    foldout("all-nodes", `All ${run.nodes.length} nodes`, nodeTable(run, run.nodes)));
}

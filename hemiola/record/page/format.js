// Numbers as text, in the units that the terminal uses too.

const sum = (values) => values.reduce((total, value) => total + value, 0);
const largest = (values) =>
  values.reduce((most, value) => Math.max(most, value ?? most), -Infinity);
const ratio = (part, whole) => (whole > 0 ? part / whole : 0);

function significant(value, digits = 3) {
  if (value === null) return "–";
  const rounded = Number(value.toPrecision(digits));
  const size = Math.abs(rounded);
  return size !== 0 && (size < 1e-4 || size >= 1e7) ? rounded.toExponential() : String(rounded);
}

// `units` grow by a factor of 1000.
function withUnit(value, units) {
  let index = 0;
  for (; Math.abs(value) >= 999.5 && index + 1 < units.length; ++index) value /= 1000;
  return `${significant(value)} ${units[index]}`.trim();
}

const formatCount = (count) => withUnit(count, ["", "k", "M", "G", "T"]);
const formatBytes = (bytes) => withUnit(bytes, ["B", "kB", "MB", "GB", "TB", "PB"]);
const formatByteRate = (rate) => `${formatBytes(rate)}/s`;
const formatMetric = (value) => significant(value, 4);
const plural = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

// A sentence of the verdict, in which no line breaks between a number and its unit.
const prose = (sentence) =>
  sentence.replace(/(\d) (%|us|ms|s|min|h|k|M|[kMG]?B|[MG]bit)(?!\w)/g, "$1\u00a0$2");

function formatPercent(share) {
  if (share > 0 && share < 0.0005) return "< 0.1 %";
  return `${share < 0.0095 && share > 0 ? (100 * share).toFixed(1) : Math.round(100 * share)} %`;
}

function formatSeconds(seconds) {
  if (seconds === 0) return "0";
  if (seconds < 59.95) return withUnit(seconds * 1e6, ["µs", "ms", "s"]);
  const inMinutes = seconds < 3599.5;
  const count = Math.round(inMinutes ? seconds : seconds / 60);
  const [large, small] = inMinutes ? ["min", "s"] : ["h", "min"];
  return `${Math.floor(count / 60)} ${large}${count % 60 ? ` ${count % 60} ${small}` : ""}`;
}

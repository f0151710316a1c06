// What a worker can do, and a bar that divides its time accordingly.

// In the order of record::Activity. Each is also the name of a colour.
const ACTIVITIES =
  ["computing", "evaluating", "communicating", "waiting", "stalled", "saving", "paused"];
const WAITING = ACTIVITIES.indexOf("waiting");

const activityShare = (seconds, activity) => ratio(seconds[activity], sum(seconds));

// Legend entries for the activities that occur in `seconds`.
function activityEntries(seconds) {
  return ACTIVITIES
    .map((name, activity) => ({colour: name, label: name, share: activityShare(seconds, activity)}))
    .filter(({share}) => share > 0);
}

function activityBar(title, seconds) {
  const entries = activityEntries(seconds);
  const lines = entries.map((entry) => ({...entry, value: formatPercent(entry.share)}));
  const bar = element("div.stacked", entries.map(({colour, share}) =>
    withStyle(element("span"), {width: `${100 * share}%`, background: `var(--${colour})`})));
  bar.setAttribute("role", "img");
  bar.setAttribute("aria-label", lines.map(({label, value}) => `${label} ${value}`).join(", "));
  return attachTooltip(bar, () => ({title, lines}));
}

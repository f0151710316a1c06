// The settings of a run, with those that the user has written first, and its tables.

function settingList(settings) {
  return element("dl.settings", settings.map(({key, value}) =>
    element("div", element("dt", key), element("dd", value === "" ? '""' : value))));
}

function settingsPanel(run) {
  const written = run.settings.filter((setting) => setting.is_written);
  const others = run.settings.filter((setting) => !setting.is_written);
  const tables = run.tables.map(({name, rows, dim}) =>
    ({key: name, value: `${rows > 0 ? formatCount(rows) : "sparse"} rows × ${dim}`}));
  return panel("settings", "Settings", written.length === 0 && "All settings have their defaults.",
    written.length > 0 && settingList(written),
    others.length > 0 &&
      foldout("other-settings", plural(others.length, "other setting"), settingList(others)),
    tables.length > 0 &&
      foldout("tables", plural(tables.length, "parameter table"), settingList(tables)));
}

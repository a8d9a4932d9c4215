/** `column` is sqlite3's name for `table`. */
export const OUTPUT_MODES = [
  "table",
  "csv",
  "spreadsheet",
  "json",
  "line",
  "list",
  "column",
  "box",
  "markdown",
  "tabs",
  "insert",
  "quote",
  "html",
] as const;
export type OutputMode = typeof OUTPUT_MODES[number];

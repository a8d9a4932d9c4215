/** A line of a diff. `-` marks a removed line and `+` an added one. */
type MarkedLine = readonly [sign: " " | "-" | "+", line: string];

/**
 * Returns a line diff of the two statements in a `SchemaDiff`. Leading and trailing lines that are the same
 * in both statements appear only once.
 */
export function changedLines(before: string | null, after: string | null): MarkedLine[] {
  const [old = [], now = []] = [before, after].map((sql) => sql?.split(/\r?\n/));
  const shorter = Math.min(old.length, now.length);
  let [head, tail] = [0, 0];
  while (head < shorter && old[head] === now[head]) head++;
  while (head + tail < shorter && old.at(-1 - tail) === now.at(-1 - tail)) tail++;
  const marked = (sign: MarkedLine[0], lines: readonly string[]) =>
    lines.map((line): MarkedLine => [sign, line]);
  return [
    ...marked(" ", old.slice(0, head)),
    ...marked("-", old.slice(head, old.length - tail)),
    ...marked("+", now.slice(head, now.length - tail)),
    ...marked(" ", old.slice(old.length - tail)),
  ];
}

/** Strips leading whitespace, semicolons and comments. */
export function withoutBlank(sql: string): string {
  let rest = sql;
  for (;;) {
    rest = rest.replace(/^[\s;]+/, "");
    const end = rest.startsWith("--") ? "\n" : rest.startsWith("/*") ? "*/" : undefined;
    if (end === undefined) return rest;
    const found = rest.indexOf(end, 2);
    rest = found < 0 ? "" : rest.slice(found + end.length);
  }
}

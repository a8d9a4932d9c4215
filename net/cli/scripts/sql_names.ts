/** Reads identifiers and string literals from SQL text. */

const NAME = /"((?:[^"]|"")*)"|'((?:[^']|'')*)'|`((?:[^`]|``)*)`|\[([^\]]*)\]|([\w$\u0080-\uffff]+)/y;
const TEXT = /'((?:[^']|'')*)'/y;

/** Returns the identifier at `position`, without its quotes. */
export function nameAt(sql: string, position: number | undefined): string | undefined {
  if (position === undefined) return undefined;
  NAME.lastIndex = position;
  const [, double, single, back, bracket, plain] = NAME.exec(sql) ?? [];
  return double?.replaceAll('""', '"') ?? single?.replaceAll("''", "'") ?? back?.replaceAll("``", "`") ??
    bracket ?? plain;
}

/** Returns the value of the string literal at `position`. */
export function textAt(sql: string, position: number): string | undefined {
  TEXT.lastIndex = Math.max(0, position);
  return TEXT.exec(sql)?.[1]?.replaceAll("''", "'");
}

/**
 * Matches a name against a `*` pattern. A regular expression is not used, because a pattern from a token
 * could cause catastrophic backtracking.
 */
export function matches(pattern: string, name: string): boolean {
  if (!pattern.includes("*")) return pattern === name;
  const [first = "", ...others] = pattern.split("*");
  const last = others.pop()!;
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - last.length >= at && name.endsWith(last);
}

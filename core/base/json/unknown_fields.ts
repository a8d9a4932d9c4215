/** Suggestions for misspelled field names. Nodes, the client and stored modules share this file. */

/** A name longer than this is not treated as a misspelling and is truncated in messages. */
export const FIELD_LENGTH_MAX = 100;

/**
 * Returns the known name that is most similar to the misspelled `name`. The comparison ignores case, `_`, `-`
 * and a missing `ms` suffix.
 * @param typosMax returns how many typos are allowed in a known name of the given length
 */
export function closestName(
  name: string,
  known: readonly string[],
  typosMax: (length: number) => number,
): string | undefined {
  if (name.length > FIELD_LENGTH_MAX) return undefined;
  const given = normalize(name);
  let best: { readonly name: string; readonly typos: number } | undefined;
  for (const candidate of known) {
    const wanted = normalize(candidate);
    const typos = `${given}ms` === wanted ? 0 : editDistance(given, wanted);
    if (typos <= typosMax(wanted.length) && typos < (best?.typos ?? Infinity)) {
      best = { name: candidate, typos };
    }
  }
  return best?.name;
}

/** Returns the suggestion to append to an error message about an unknown name. */
export function suggestName(name: string, known: readonly string[]): string {
  if (known.length === 0) return "this call has no fields";
  const closest = closestName(name, known, (length) => Math.ceil(length / 3));
  const valid = `names: ${known.join(", ")}`;
  return closest === undefined ? `valid ${valid}` : `did you mean "${closest}"? Valid ${valid}`;
}

function normalize(name: string): string {
  return name.toLowerCase().replace(/[-_]/g, "");
}

/** Counts insertions, deletions, substitutions and swaps of adjacent letters. */
function editDistance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const above = rows[i - 1]!;
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const replaced = above[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      row.push(
        Math.min(above[j]! + 1, row[j - 1]! + 1, replaced, isSwap ? rows[i - 2]![j - 2]! + 1 : Infinity),
      );
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}

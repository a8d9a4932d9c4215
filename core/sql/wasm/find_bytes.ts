/**
 * Returns the first position of `pattern`, or -1 if it is not found. Runs in linear time and constant space.
 *
 * This is the Two-Way algorithm of Crochemore and Perrin (see Charras and Lecroq, "Handbook of Exact String
 * Matching Algorithms"). The pattern is split into a left and a right part. The position of a mismatch in the
 * right part determines how far the search advances.
 * @param pattern must not be empty
 */
export function findBytes(text: Uint8Array, pattern: Uint8Array): number {
  const [ascending, descending] = [largestSuffix(pattern, 1), largestSuffix(pattern, -1)];
  const { cut, period } = ascending.cut > descending.cut ? ascending : descending;
  let same = 0;
  while (same < cut && pattern[same] === pattern[same + period]) same++;
  // In a periodic pattern, the part that already matched need not be compared again.
  const isPeriodic = same === cut;
  const step = isPeriodic ? period : Math.max(cut, pattern.length - cut) + 1;
  let known = 0;
  for (let start = 0; start <= text.length - pattern.length;) {
    let right = Math.max(cut, known);
    while (right < pattern.length && pattern[right] === text[start + right]) right++;
    if (right < pattern.length) {
      start += right - cut + 1;
      known = 0;
      continue;
    }
    let left = cut;
    while (left > known && pattern[left - 1] === text[start + left - 1]) left--;
    if (left <= known) return start;
    start += step;
    if (isPeriodic) known = pattern.length - period;
  }
  return -1;
}

/** Returns the start and period of the maximal suffix, in ascending or descending byte order. */
function largestSuffix(bytes: Uint8Array, order: 1 | -1): { cut: number; period: number } {
  let [cut, next, offset, period] = [0, 1, 0, 1];
  while (next + offset < bytes.length) {
    const difference = (bytes[next + offset]! - bytes[cut + offset]!) * order;
    if (difference < 0) {
      next += offset + 1;
      offset = 0;
      period = next - cut;
    } else if (difference > 0) {
      cut = next;
      next = cut + 1;
      offset = 0;
      period = 1;
    } else if (offset + 1 === period) {
      next += period;
      offset = 0;
    } else offset++;
  }
  return { cut, period };
}

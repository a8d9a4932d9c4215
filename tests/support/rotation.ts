/**
 * Selects the part of an expensive test matrix that one run covers. `deno task test --rotation HASH` passes the
 * hash in `TEST_ROTATION`, and CI uses the commit's hash. Without a hash, the whole matrix runs.
 */
import { createHash } from "node:crypto";

const ROTATION = Deno.env.get("TEST_ROTATION") || undefined;

/** Whether this run covers only a part of each matrix. */
export const isRotating = ROTATION !== undefined;

/**
 * Returns `count` of the items, in their original order, or all items if this run does not rotate.
 * @param matrix a name, so that two matrices of the same size do not always select the same positions
 */
export function rotating<T>(matrix: string, items: readonly T[], count: number, rotation = ROTATION): T[] {
  if (rotation === undefined) return [...items];
  const draws = items.map((_, at) => ({ at, draw: drawOf(rotation, `${matrix} ${at}`) }));
  const chosen = new Set(draws.sort((a, b) => a.draw - b.draw).slice(0, count).map(({ at }) => at));
  return items.filter((_, at) => chosen.has(at));
}

/** Returns `count` consecutive seeds that depend on the hash, or the fixed seeds if this run does not rotate. */
export function rotatingSeeds(
  matrix: string,
  fixed: readonly number[],
  count: number,
  rotation = ROTATION,
): number[] {
  if (rotation === undefined) return [...fixed];
  // Seeds stay below 2^31, which every generator accepts.
  const first = drawOf(rotation, matrix) >>> 2;
  return Array.from({ length: count }, (_, i) => first + i);
}

function drawOf(rotation: string, name: string): number {
  return createHash("sha256").update(`${rotation} ${name}`).digest().readUInt32BE(0);
}

/** Returns the number of seeds or rounds for a test of the first tier. `.ci/run --full` sets `TEST_SIZES=full`. */
export function sized(usual: number, full: number): number {
  return Deno.env.get("TEST_SIZES") === "full" ? full : usual;
}

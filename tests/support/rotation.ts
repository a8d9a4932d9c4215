/**
 * Selects the part of an expensive test matrix that one run covers. `deno task test --rotation HASH` passes the
 * hash in `TEST_ROTATION`, and CI uses the commit's hash. Without a hash, the whole matrix runs, but the soak
 * divides it among several jobs with `TEST_PART`, as in `TEST_PART=2/5`.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";

const ROTATION = Deno.env.get("TEST_ROTATION") || undefined;
const [PART = 1, PART_COUNT = 1] = (Deno.env.get("TEST_PART") || "1/1").split("/").map(Number);

/** A test outside the matrices needs to run in only one part. */
export const isLaterPart = PART > 1;

/** Whether this run covers only a part of each matrix. */
export const isRotating = ROTATION !== undefined;

/** Returns the items that belong to this job's part of a matrix. */
export function inPart<T>(items: readonly T[], part = PART, partCount = PART_COUNT): T[] {
  return items.filter((_, at) => at % partCount === part - 1);
}

/**
 * Returns the counts of a whole matrix, given this part's counts. Each part stores its counts in the soak's record,
 * so only the last part to finish gets a result. A rotating run gets none.
 */
export function totalOfParts(
  matrix: string,
  counts: Iterable<readonly [string, number]>,
): Map<string, number> | undefined {
  if (isRotating) return undefined;
  if (PART_COUNT === 1) return new Map(counts);
  const directory = Deno.env.get("TEST_RECORD");
  if (!directory) return undefined;
  const paths = Array.from({ length: PART_COUNT }, (_, at) => `${directory}/${matrix}-${at + 1}.json`);
  // Another part may be reading the files.
  Deno.writeTextFileSync(`${paths[PART - 1]}.tmp`, JSON.stringify([...counts]));
  Deno.renameSync(`${paths[PART - 1]}.tmp`, paths[PART - 1]!);
  if (!paths.every((path) => existsSync(path))) return undefined;
  const total = new Map<string, number>();
  for (const [name, count] of paths.flatMap((path) => JSON.parse(Deno.readTextFileSync(path)))) {
    total.set(name, (total.get(name) ?? 0) + count);
  }
  return total;
}

/**
 * Returns `count` of the items, in their original order, or all items if this run does not rotate.
 * @param matrix a name, so that two matrices of the same size do not always select the same positions
 */
export function rotating<T>(matrix: string, items: readonly T[], count: number, rotation = ROTATION): T[] {
  if (rotation === undefined) return inPart(items);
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
  if (rotation === undefined) return inPart(fixed);
  // Seeds stay below 2^31, which every generator accepts.
  const first = drawOf(rotation, matrix) >>> 2;
  return Array.from({ length: count }, (_, i) => first + i);
}

function drawOf(rotation: string, name: string): number {
  return createHash("sha256").update(`${rotation} ${name}`).digest().readUInt32BE(0);
}

/** Returns the number of seeds or rounds for a test of the first tier. The soak sets `TEST_SIZES=full`. */
export function sized(usual: number, full: number): number {
  return Deno.env.get("TEST_SIZES") === "full" ? full : usual;
}

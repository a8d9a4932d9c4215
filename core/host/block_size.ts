import { outputOfSync } from "./optional_program.ts";

const USUAL_BLOCK_BYTES = 4_096;

/**
 * Returns the unit of the block counts from `statfs`. Linux counts in `f_frsize`, but Deno reports only
 * `f_bsize`, which is 256 times as large on virtiofs. A large value is therefore checked against `df`.
 */
export function blockBytesOf(path: string, { bsize, blocks }: { bsize: number; blocks: number }): number {
  if (bsize <= USUAL_BLOCK_BYTES) return bsize;
  const totalKib = Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(outputOfSync("df", ["-kP", path]))?.[1]);
  // Rounding allows for a pool, as in ZFS, whose size changes between the two measurements.
  const factor = 2 ** Math.round(Math.log2(bsize * blocks / (1024 * totalKib)));
  return factor > 1 && factor < Infinity ? bsize / factor : bsize;
}

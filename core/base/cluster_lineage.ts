/**
 * The id of a recovered cluster tells which cluster it comes from: the first half is drawn anew, the second half counts up. So every
 * member knows it, also one that joins later, and nothing else has to be stored.
 */
import type { Random } from "./ports.ts";

const HALF_BYTES = 8;
/** Recoveries in a row, interrupted ones included. Two founded clusters pass for related once in 2^54 times. */
const GENERATIONS_MAX = 1_024n;

export function drawSuccessorId(clusterId: string, random: Random): string {
  const drawn = Array.from(random.bytes(HALF_BYTES), (byte) => toHex(byte, 1));
  return drawn.join("") + toHex(BigInt.asUintN(64, generationOf(clusterId) + 1n), HALF_BYTES);
}

/** Whether a cluster was recovered from the other one, in one step or in several. */
export function isSuccessor(clusterId: string, formerId: string): boolean {
  if (![clusterId, formerId].every((id) => /^[0-9a-f]{32}$/.test(id))) return false;
  const steps = BigInt.asUintN(64, generationOf(clusterId) - generationOf(formerId));
  return steps > 0n && steps <= GENERATIONS_MAX;
}

function generationOf(clusterId: string): bigint {
  return BigInt(`0x${clusterId.slice(-2 * HALF_BYTES)}`);
}

function toHex(value: number | bigint, bytes: number): string {
  return value.toString(16).padStart(2 * bytes, "0");
}

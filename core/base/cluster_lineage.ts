/**
 * A cluster ID encodes the cluster's ancestry. The first half of the ID is random, and each recovery
 * increments the second half. Any node can therefore recognize a predecessor cluster from the two IDs alone.
 */
import type { Random } from "./ports.ts";

const HALF_BYTES = 8;
/**
 * Maximum number of consecutive recoveries, including interrupted ones. With this limit, the probability of
 * mistaking an unrelated cluster for a successor is 2^-54.
 */
const GENERATIONS_MAX = 1_024n;

export function drawSuccessorId(clusterId: string, random: Random): string {
  const drawn = Array.from(random.bytes(HALF_BYTES), (byte) => toHex(byte, 1));
  return drawn.join("") + toHex(BigInt.asUintN(64, generationOf(clusterId) + 1n), HALF_BYTES);
}

/** Whether `clusterId` descends from `formerId` through one or more recoveries. */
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

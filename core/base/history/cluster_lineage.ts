/**
 * A cluster ID encodes the cluster's ancestry. The first half of the ID is random, and each recovery
 * increments the second half. Any node can therefore recognize a predecessor cluster from the two IDs alone.
 * Since version 0.5, the first half ends with a tag, so that every node knows that the cluster never had the
 * behavior of an earlier release.
 */
import type { Random } from "../ports.ts";

const HALF_BYTES = 8;
/**
 * Maximum number of consecutive recoveries, including interrupted ones. With this limit, the probability of
 * mistaking an unrelated cluster for a successor is 2^-54.
 */
const GENERATIONS_MAX = 1_024n;

/** An arbitrary value. The ID of an older cluster has it with a probability of 2^-32. */
const TAG = "c1a50005";
const TAG_END = 2 * HALF_BYTES;

export function drawClusterId(random: Random): string {
  return tagged(drawHex(random, 2 * HALF_BYTES));
}

export function drawSuccessorId(clusterId: string, random: Random): string {
  const id = drawHex(random, HALF_BYTES) +
    toHex(BigInt.asUintN(64, generationOf(clusterId) + 1n), HALF_BYTES);
  return isSince05(clusterId) ? tagged(id) : id;
}

/** Whether version 0.5 or later bootstrapped the cluster, or the cluster that it was recovered from. */
export function isSince05(clusterId: string): boolean {
  return clusterId.endsWith(TAG, TAG_END);
}

/** Whether `clusterId` descends from `formerId` through one or more recoveries. */
export function isSuccessor(clusterId: string, formerId: string): boolean {
  if (![clusterId, formerId].every((id) => /^[0-9a-f]{32}$/.test(id))) return false;
  const steps = BigInt.asUintN(64, generationOf(clusterId) - generationOf(formerId));
  return steps > 0n && steps <= GENERATIONS_MAX;
}

function tagged(id: string): string {
  return id.slice(0, TAG_END - TAG.length) + TAG + id.slice(TAG_END);
}

function drawHex(random: Random, bytes: number): string {
  return Array.from(random.bytes(bytes), (byte) => toHex(byte, 1)).join("");
}

function generationOf(clusterId: string): bigint {
  return BigInt(`0x${clusterId.slice(-2 * HALF_BYTES)}`);
}

function toHex(value: number | bigint, bytes: number): string {
  return value.toString(16).padStart(2 * bytes, "0");
}

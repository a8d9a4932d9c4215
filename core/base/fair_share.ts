/**
 * Whether a client may take more of a resource that all clients share. It may do so only while the free
 * capacity exceeds the amount that it already holds, so no client gets more than half.
 * @param used the amount that all clients hold together
 * @param own the part of `used` that this client holds
 */
export function isWithinFairShare(capacity: number, used: number, own: number): boolean {
  return capacity - used > own;
}

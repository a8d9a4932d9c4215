/**
 * Whether a client may take more of a shared resource. The client must hold less than the amount that is
 * still free, so no client gets more than half.
 * @param used the amount that all clients hold together
 * @param own the part of `used` that this client holds
 */
export function isWithinFairShare(capacity: number, used: number, own: number): boolean {
  return capacity - used > own;
}

/**
 * Whether a client may take more of a resource that all clients share. Each must leave as much free as it holds, so one client
 * gets at most half.
 *
 * @param used by all clients
 * @param own the part of `used` that this client holds
 */
export function isWithinFairShare(capacity: number, used: number, own: number): boolean {
  return capacity - used > own;
}

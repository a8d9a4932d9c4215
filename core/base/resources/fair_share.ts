/**
 * Whether a client may take more of a shared resource. The client must hold less than the amount that is
 * still free, so no client gets more than half.
 * @param used the amount that all clients hold together
 * @param own the part of `used` that this client holds
 */
export function isWithinFairShare(capacity: number, used: number, own: number): boolean {
  return capacity - used > own;
}

/** With this weight, one database gets at most four fifths of what the other databases leave. */
export const DATABASE_WEIGHT = 1 / 4;

/** Like `isWithinFairShare`, for all clients of one database together. */
export function isWithinDatabaseShare(capacity: number, used: number, own: number): boolean {
  return isWithinFairShare(capacity, used, own * DATABASE_WEIGHT);
}

/** The user of one unit of a resource. */
export interface Holder {
  readonly database: string;
  /** Undefined for the admin token, and on a node without tokens. */
  readonly tokenId: string | undefined;
}

/**
 * Counts a client's units for `isWithinFairShare`. The units of its token in other databases, and of other tokens in
 * its database, count in part. One token therefore gets half of the resource for one database, and neither a token nor
 * a database gets more than four fifths.
 */
export function countOwn(holders: Iterable<Holder>, { database, tokenId }: Holder): number {
  let count = 0;
  for (const other of holders) {
    const hasSameToken = other.tokenId === tokenId;
    if (other.database === database) count += hasSameToken ? 1 : DATABASE_WEIGHT;
    else if (hasSameToken && tokenId !== undefined) count += DATABASE_WEIGHT;
  }
  return count;
}

/** One cluster's knowledge of a name that has taken part in a move. */
export interface MovedName {
  readonly name: string;
  readonly epoch?: number | undefined;
  /** The cluster that the name has moved away to. */
  readonly to?: string | undefined;
  /** Set if the reporting cluster owns the name, and has no database with it. */
  readonly vacant?: boolean | undefined;
}

/**
 * Returns the moved names that may have a database. If no cluster has listed such a name, it has moved during the
 * listing or is lost, and must be looked up.
 * @param moved the reports of all clusters
 * @param left the clusters that had left before the listing began, which they can do only without databases
 */
export function mayHaveDatabases(moved: readonly MovedName[], left: readonly string[]): string[] {
  const highest = new Map<string, number>();
  for (const { name, epoch = Infinity } of moved) highest.set(name, Math.max(epoch, highest.get(name) ?? 0));
  for (const { name, epoch, to, vacant } of moved) {
    const isGone = vacant === true || (to !== undefined && left.includes(to));
    // A cluster that has started from old disks can be wrong about an earlier epoch.
    if (isGone && epoch === highest.get(name)) highest.delete(name);
  }
  return [...highest.keys()];
}

/**
 * An owner ID lists its databases, so that any node can authorize a call without knowing the lease.
 * Remove after 0.15 the word `+files`, without which 0.14.0 does not record the owner's directory.
 */
export function ownerId(unique: string, databases: readonly string[]): string {
  return `${unique}+files:${databases.join(",")}`;
}

/** Returns at least one name, even for an invalid ID. */
export function databasesOf(owner: string): string[] {
  return owner.slice(owner.indexOf(":") + 1).split(",");
}

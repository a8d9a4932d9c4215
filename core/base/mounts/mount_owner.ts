const WITH_FILES = "+files:";

/** An owner ID lists its databases, so that any node can authorize a call without knowing the lease. */
export function ownerId(unique: string, databases: readonly string[], withFiles: boolean): string {
  return `${unique}${withFiles ? WITH_FILES : ":"}${databases.join(",")}`;
}

/** Whether the owner replicates its whole directory. */
export function replicatesFiles(owner: string): boolean {
  return owner.includes(WITH_FILES);
}

/** Returns at least one name, even for an invalid ID. */
export function databasesOf(owner: string): string[] {
  return owner.slice(owner.indexOf(":") + 1).split(",");
}

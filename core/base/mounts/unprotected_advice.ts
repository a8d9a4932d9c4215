/** The warning of a mount's log, of `walraft status` and of the console about databases whose commits cannot wait. */
export function unprotectedAdvice(paths: readonly string[]): string {
  return `commits to ${
    paths.join(", ")
  } do not wait for the cluster, so a takeover can lose them or corrupt the ` +
    "database. Set PRAGMA synchronous = FULL, or PRAGMA journal_mode = WAL if the database is not encrypted";
}

/**
 * The tables of the settings database whose rows expire, or are written again by their connections. They are not an operator's
 * data, so a restore may replace them. Each name includes its format version.
 */
export const TRANSIENT_TABLES = {
  namedLocks: "named_locks_1",
  readLocks: "read_locks_1",
  /** Releases up to 0.13.0 created this table. */
  foreignKeySwitches: "foreign_key_switches_1",
  mountLeases: "mount_leases_1",
  mountAccess: "mount_access_1",
} as const;

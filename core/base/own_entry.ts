/**
 * A write whose idempotency key has this prefix shares its log entry with no other write, so that it can be undone
 * alone. The key carries this request because every kind of connection and every node passes it on unchanged.
 */
export const OWN_ENTRY_PREFIX = "own-entry-";

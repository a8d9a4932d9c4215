/**
 * Basic numeric types. Their values are safe integers and are checked on input. Each takes eight bytes on
 * disk and on the wire.
 */

/** Index of an entry in the Raft log. The first entry is 1, and 0 means none. */
export type LogIndex = number;

/** Raft term. It is 0 before the first election. */
export type Term = number;

/** Identifies a node in the cluster. The leader assigns IDs and never reuses them. */
export type NodeId = number;

/** The index of the log entry that created the database. Unlike the name, it is never reused. */
export type DatabaseId = number;

/** One-based SQLite page number. */
export type PageNumber = number;

/** Byte offset in the Raft log as a whole. It keeps growing across segment files. */
export type LogPosition = number;

/** A duration or time in milliseconds. Times are monotonic unless the name contains `wall`. */
export type Milliseconds = number;

/** An unsigned 64-bit integer. It is a bigint only if it is too large for a number to hold exactly. */
export type Unsigned64 = number | bigint;

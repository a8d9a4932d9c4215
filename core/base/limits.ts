import { assert } from "./assert.ts";
import { CLUSTER_LIMITS } from "./limits/cluster.ts";
import { PROCEDURE_LIMITS } from "./limits/procedures.ts";
import { PROTOCOL_LIMITS } from "./limits/protocols.ts";
import { REQUEST_LIMITS } from "./limits/requests.ts";
import { SQL_LIMITS } from "./limits/sql.ts";
import { KIB } from "./limits/units.ts";

/**
 * All limits of the system. They are defined by area in `limits/`, with their rationale. Where an option
 * overrides a limit, the value is its default. The limits reference in the manual is generated from the
 * comments, so each one must make sense alone.
 */
export const LIMITS = {
  ...REQUEST_LIMITS,
  ...SQL_LIMITS,
  ...CLUSTER_LIMITS,
  ...PROCEDURE_LIMITS,
  ...PROTOCOL_LIMITS,
} as const;

assert(
  LIMITS.entryBytesMax + 64 * KIB <= LIMITS.peerFrameBytesMax,
  "The largest entry must fit into a peer frame",
);
assert(
  LIMITS.requestBodyBytesMax + 64 * KIB <= LIMITS.peerFrameBytesMax,
  "The largest forwarded write must fit into a peer frame",
);
assert(LIMITS.peerFrameBytesMax <= LIMITS.peerQueueBytesMax, "One frame must fit into the queue of a peer");
assert(
  LIMITS.transactionBytesMax <= LIMITS.uncommittedBytesMax,
  "The largest transaction must fit within the limit on uncommitted bytes",
);

assert(
  LIMITS.idempotencyAnswerBytesMax < LIMITS.valueBytesMax,
  "A stored response must fit in an SQLite value",
);

assert(
  LIMITS.idempotencyWritesPerRemoval < LIMITS.idempotencyKeysPerRemoval,
  "Expired idempotency keys must be removed faster than new ones are added",
);

/**
 * Valid database names. A name is also used in file names and URLs, so it contains no characters that are
 * special there.
 */
export const DATABASE_NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,63}$/;

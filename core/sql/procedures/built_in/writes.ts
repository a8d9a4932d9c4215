import { NodeError } from "../../../base/errors.ts";
import type { BuiltInModule } from "./built_in.ts";
import { fieldsOf } from "./job_input.ts";

/**
 * Selects the idempotency tables. There are two possible table names, and a database may have both tables
 * (see `writer/key_table.ts`).
 */
export const KEY_TABLES = `SELECT name FROM sqlite_schema
  WHERE type = 'table' AND name IN ('sqlite_walraft_idempotency', 'walraft_idempotency')`;

/** Looks up the outcome of a write by its idempotency key. */
export const WRITES: BuiltInModule = {
  /** @returns the original response as base64-encoded msgpack, or null if the key is unknown */
  answer: {
    reads: true,
    run(tables, input) {
      const { key } = fieldsOf(input, ["key"]);
      if (typeof key !== "string") {
        throw new NodeError("bad_request", 'Cannot look up a write without its key: {"key": "…"}');
      }
      for (const { name } of tables.all(KEY_TABLES)) {
        const [row] = tables.all(`SELECT answer FROM ${name} WHERE key = ?`, key);
        if (row !== undefined) return { answer: (row.answer as Uint8Array).toBase64() };
      }
      return { answer: null };
    },
  },
};

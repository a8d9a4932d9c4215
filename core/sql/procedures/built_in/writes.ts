import { NodeError } from "../../../base/errors.ts";
import type { BuiltInModule } from "./built_in.ts";
import { fieldsOf } from "./job_input.ts";

/** The table of idempotency keys has one of two names, or both (`writer/key_table.ts`). */
const KEY_TABLES = `SELECT name FROM sqlite_schema
  WHERE type = 'table' AND name IN ('sqlite_walraft_idempotency', 'walraft_idempotency')`;

/** What became of writes, by their idempotency keys. */
export const WRITES: BuiltInModule = {
  /** @returns the first answer as msgpack in base64; null for a key that is not known */
  answer: {
    reads: true,
    run(tables, input) {
      const { key } = fieldsOf(input, ["key"]);
      if (typeof key !== "string") {
        throw new NodeError("bad_request", 'Cannot look for a write without its key: {"key": "…"}');
      }
      for (const { name } of tables.all(KEY_TABLES)) {
        const [row] = tables.all(`SELECT answer FROM ${name} WHERE key = ?`, key);
        // The npm package is compiled without this method, and has no such table.
        if (row !== undefined) {
          return { answer: (row.answer as unknown as { toBase64(): string }).toBase64() };
        }
      }
      return { answer: null };
    },
  },
};

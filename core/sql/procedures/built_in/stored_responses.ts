/** The leader's calls that remove old responses from the idempotency keys, because they can hold deleted rows. */
import { LIMITS } from "../../../base/limits.ts";
import type { BuiltInProcedure, OwnRow, SystemTables } from "./built_in.ts";
import { type Fields, fieldsOf, numberOf } from "./job_input.ts";
import { KEY_TABLES } from "./writes.ts";
import { omittedResponse } from "../../writer/omitted_response.ts";

/** Only a response with the msgpack key `rows` holds values. The others have counts, and stay. */
const HAS_ROWS = "instr(answer, x'a4726f7773') > 0";

/** Selects the responses with values, from the key time `from_ms` on, oldest first. */
function responses(tables: SystemTables, table: unknown, fields: Fields, count: number): readonly OwnRow[] {
  return tables.all(
    `SELECT key, request_hash, created_at_ms, length(answer) AS bytes FROM ${table}
      WHERE created_at_ms >= ? AND ${HAS_ROWS} ORDER BY created_at_ms LIMIT ?`,
    numberOf(fields, "from_ms", 0, 0, Number.MAX_SAFE_INTEGER),
    count,
  );
}

function oldestOf(tables: SystemTables, fields: Fields): { readonly oldest_ms: number | null } {
  const times = tables.all(KEY_TABLES).flatMap(({ name }) => responses(tables, name, fields, 1))
    .map((row) => Number(row.created_at_ms));
  return { oldest_ms: times.length === 0 ? null : times.reduce((a, b) => Math.min(a, b)) };
}

/** Returns the key time of the oldest response with values, or null. */
export const OLDEST_RESPONSE: BuiltInProcedure = {
  reads: true,
  run: (tables, input) => oldestOf(tables, fieldsOf(input, ["from_ms"])),
};

/**
 * Omits some of the responses whose key time is at most `until_ms`, and returns the same as `OLDEST_RESPONSE`. The keys
 * and their times stay, so a retry fails with `response_not_stored` instead of running twice.
 */
export const OMIT_RESPONSES: BuiltInProcedure = {
  drains: () => true,
  run(tables, input) {
    const fields = fieldsOf(input, ["from_ms", "until_ms"]);
    const untilMs = numberOf(fields, "until_ms", undefined, 0, Number.MAX_SAFE_INTEGER);
    for (const { name } of tables.all(KEY_TABLES)) {
      let bytes = 0;
      for (const row of responses(tables, name, fields, LIMITS.omittedResponsesPerWriteMax)) {
        if (Number(row.created_at_ms) > untilMs || bytes > LIMITS.idempotencyAnswerBytesMax) break;
        bytes += Number(row.bytes);
        const [hash, response] = omittedResponse(row.request_hash as Uint8Array);
        tables.run(
          `UPDATE ${name} SET request_hash = ?, answer = ? WHERE key = ?`,
          hash,
          response,
          row.key as string,
        );
      }
      // This makes a size quota count the keys' pages again. See `writer/key_pages.ts`.
      if (bytes > 0) tables.run(`UPDATE ${name} SET request_hash = '' WHERE key = x'01'`);
    }
    return oldestOf(tables, fields);
  },
};

import assert from "node:assert/strict";
import { ERROR_CODES, type ErrorCode, NodeError } from "../../core/base/errors.ts";
import { HTTP_STATUS, toErrorBody } from "./error_body.ts";

Deno.test("an error body contains the code, message, retry advice and details", () => {
  const error = new NodeError("commit_unknown", "Lost the leader", { leader: "h:1", statement_index: 0 });
  assert.deepEqual(toErrorBody(error), {
    error: {
      code: "commit_unknown",
      message: "Lost the leader",
      retry: "with_key",
      may_have_committed: true,
      leader: "h:1",
      statement_index: 0,
    },
  });
});

const CLIENT_SPECIFIC_CODES = new Set([
  "request_timeout",
  "database_mounted",
  "database_moved",
  "view_expired",
  "transaction_conflict",
  "rate_limited",
]);

Deno.test("errors that are safe to retry have a 5xx status unless they affect only one client", () => {
  for (const [code, info] of Object.entries(ERROR_CODES)) {
    const status = HTTP_STATUS[code as ErrorCode];
    assert(status >= 400 && status < 600, code);
    if (info.mayHaveCommitted) assert(status >= 500, code);
    if (info.retry === "safe" && status < 500) {
      assert(CLIENT_SPECIFIC_CODES.has(code), code);
    }
  }
});

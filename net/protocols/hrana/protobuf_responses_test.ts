import { strictEqual } from "node:assert/strict";
import { writeCursorResponse, writePipelineResponse, writeSocketResponse } from "./protobuf_responses.ts";

const cols = [{ name: "a", decltype: null }];
const row = [{ type: "null" }, { type: "integer", value: "-1" }, { type: "text", value: "b" }];
const error = { message: "m", code: "C" };
const outcome = { affected_row_count: 0, last_insert_rowid: null };
const result = { cols, rows: [row], ...outcome };

Deno.test("a protobuf pipeline response omits nulls and keeps zeros", async () => {
  const results = [{ type: "ok", response: { type: "execute", result } }, { type: "error", error }];
  const bytes = await writePipelineResponse(JSON.stringify({ baton: "x", base_url: null, results }));
  strictEqual(
    bytes.toHex(),
    "0a01781a1c0a1a12180a160a030a0161120d0a020a000a0210010a0322016218001a0812060a016d120143",
  );
});

Deno.test("a protobuf batch response keys results and errors by step number", async () => {
  const response = { type: "batch", result: { step_results: [result, null], step_errors: [null, error] } };
  const bytes = await writeSocketResponse(JSON.stringify({ type: "response_ok", request_id: 7, response }));
  strictEqual(
    bytes.toHex(),
    "1a2e08072a2a0a280a1a080012160a030a0161120d0a020a000a0210010a032201621800120a080112060a016d120143",
  );
});

Deno.test("a protobuf cursor response prefixes each entry with its length", async () => {
  const lines = [
    { baton: null, base_url: null },
    { type: "step_begin", step: 0, cols },
    { type: "row", row },
    { type: "step_end", ...outcome },
  ];
  const bytes = await writeCursorResponse(lines.map((line) => JSON.stringify(line)));
  strictEqual(bytes.toHex(), "00090a07080012030a01610f220d0a020a000a0210010a032201620412020800");
});

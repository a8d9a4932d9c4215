import { strictEqual } from "node:assert/strict";
import { formatActivity } from "./activity_text.ts";

Deno.test("formatActivity() shows blocked statements and unreachable nodes", () => {
  const entries = [
    {
      id: "1-7",
      kind: "transaction",
      state: "idle",
      waitsFor: undefined,
      tokenId: "0123456789ab",
      ms: 9_040,
      stateMs: 8_000,
      sql: "INSERT INTO t VALUES (?)",
    },
    {
      id: "1-8",
      kind: "write",
      state: "waits_for_writer",
      waitsFor: "1-7",
      tokenId: undefined,
      ms: 20,
      stateMs: 20,
      sql: "DELETE\nFROM t",
    },
  ] as const;
  strictEqual(
    formatActivity({ entries, silentMembers: [3] }, undefined),
    `node 3 is unreachable, so its activity is not shown
id     for  what         state          token         sql
---  -----  -----------  -------------  ------------  ------------------------
1-7  9.0 s  transaction  idle           0123456789ab  INSERT INTO t VALUES (?)
1-8  0.0 s  write        waits for 1-7  -             DELETE␊FROM t
`,
  );
  strictEqual(
    formatActivity({ entries: [], silentMembers: [] }, undefined),
    "no running or waiting statements\n",
  );
});

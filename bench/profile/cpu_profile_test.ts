import { deepStrictEqual, ok } from "node:assert/strict";
import { type CpuProfile, hottestFunctions, timeByStage } from "./cpu_profile.ts";

const frame = (functionName: string, url = "") => ({ functionName, url, lineNumber: 9 });

/** Contains a socket write inside the HTTP layer, a standalone socket write, Raft work and idle time. */
const PROFILE: CpuProfile = {
  nodes: [
    { id: 1, callFrame: frame("(root)"), children: [2, 4, 5, 6] },
    {
      id: 2,
      callFrame: frame("send", "file:///x/net/server/http/transport/response_writer.ts"),
      children: [3],
    },
    { id: 3, callFrame: frame("op_write", "ext:core/01_core.js") },
    { id: 4, callFrame: frame("op_write", "ext:core/01_core.js") },
    { id: 5, callFrame: frame("step", "file:///x/core/raft/raft.ts") },
    { id: 6, callFrame: frame("(idle)") },
  ],
  samples: [2, 3, 4, 5, 6],
  timeDeltas: [0, 10, 20, 30, 40, 50],
};

Deno.test("timeByStage: attributes each interval to the preceding sample, and Deno's time to its caller", () => {
  deepStrictEqual(
    [...timeByStage(PROFILE)],
    [["answer", 30], ["Deno and system calls", 30], ["Raft", 40], ["idle", 50]],
  );
});

Deno.test("hottestFunctions: ranks by self time and excludes idle time", () => {
  deepStrictEqual(hottestFunctions(PROFILE, 2), [
    { name: "op_write ext:core/01_core.js:10", us: 50 },
    { name: "step core/raft/raft.ts:10", us: 40 },
  ]);
});

Deno.test("timeByStage: recognizes source files at their current paths", () => {
  const stages = {
    "net/server/http/app.ts": "parse",
    "core/executor/pool/pool.ts": "messages to and from SQL",
    "core/sql/writer/writer_session.ts": "SQLite",
    "core/pages/database.ts": "page index",
    "core/raft/raft.ts": "Raft",
    "core/log/log.ts": "log",
    "net/peer/wire/frame.ts": "network",
    "net/server/http/transport/response_writer.ts": "answer",
  };
  for (const [path, stage] of Object.entries(stages)) {
    const url = new URL(`../../${path}`, import.meta.url);
    ok(Deno.statSync(url).isFile);
    const nodes = [{ id: 1, callFrame: frame("run", url.href) }];
    deepStrictEqual([...timeByStage({ nodes, samples: [1], timeDeltas: [0, 1] })], [[stage, 1]], path);
  }
});

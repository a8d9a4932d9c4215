/** The golden file has one frame per line: the calls of a relaying node, and then the owner's messages. */
import { deepStrictEqual, equal } from "node:assert/strict";
import { toErrorRecord } from "../../core/base/errors.ts";
import { databaseMoved } from "../../core/base/failures/move_errors.ts";
import { AS_ROWS } from "../../core/base/settings.ts";
import { decodeExactly } from "../../core/node/calls/peer_calls.ts";
import {
  type NamePage,
  type OwnerMessage,
  RELAY_PROTOCOL,
  type RelayMessage,
  type RelayMethods,
} from "../../net/server/relay/relay_protocol.ts";
import { RelaySocket } from "../../net/server/relay/relay_socket.ts";
import { ManualClock } from "../support/manual_clock.ts";

const timeoutMs = 30_000;
const database = "shop";
const statement = { sql: "SELECT ?", parameters: [1n << 60n] };
const request = { database, timeoutMs, ...AS_ROWS };
const MESSAGES: readonly (RelayMessage | OwnerMessage)[] = [
  null,
  "abort",
  {
    method: "query",
    request: { ...request, ...statement, level: "linearizable" },
    timeoutMs,
    credential: { kind: "token", token: "secret" },
  },
  {
    method: "write",
    request: { ...request, kind: "execute", statements: [statement] },
    timeoutMs,
    credential: { kind: "password", id: "app@%", hash: "00ff" },
  },
  {
    method: "transaction",
    request: { step: "begin", database, options: { isDeferred: true }, key: 1 },
    timeoutMs,
    credential: { kind: "certificate", chain: "PEM" },
  },
  {
    method: "describe",
    request: { database },
    timeoutMs,
    credential: { kind: "none", protocol: "dqlite", isLocal: true },
  },
  ["state", "leader"],
  ["result", { fields: { format: "json", count: 0, bytes: new Uint8Array([1]) }, index: 7, ageMs: 0 }],
  ["error", {
    ...toErrorRecord(databaseMoved(database, { name: "c", urls: ["http://c"] })),
    message: "moved",
  }],
  ["rejected", "reason"],
  ["unserved"],
];

const ACCOUNT = ["app@%", "00ff", "client", "[]", "note", 1_700_000_000_000, null] as const;
const ADDED_MESSAGES: typeof MESSAGES = [
  { method: "has", request: { database }, timeoutMs },
  { method: "index", request: {}, timeoutMs },
  { method: "list", request: { after: "" }, timeoutMs },
  { method: "account", request: { id: "app@%" }, timeoutMs },
  { method: "swap_account", request: { before: null, after: ACCOUNT }, timeoutMs },
  [
    "result",
    {
      names: [database],
      moved: [{ name: "blog", epoch: 1, to: "b" }, { name: "wiki", epoch: 2, vacant: true }],
      next: null,
    } satisfies NamePage,
  ],
  { method: "activity", request: { database, waiterId: "mysql-7.a" }, timeoutMs },
  // A 0.14.0 node also sends `defersLockCalls`, which is ignored.
  ["result", { ...{ release: "0.5" } satisfies RelayMethods["settings"]["response"], defersLockCalls: true }],
];

Deno.test("the relay's frames keep their format", async () => {
  equal(RELAY_PROTOCOL, "walraft-relay/1");
  await compare("v10/relay_frames.hex", MESSAGES);
  await compare("v12/relay_frames.hex", ADDED_MESSAGES);
});

async function compare(file: string, messages: typeof MESSAGES): Promise<void> {
  const golden = (await Deno.readTextFile(new URL(file, import.meta.url))).trim().split("\n");
  const [written, read, chunks]: [string[], unknown[], Uint8Array[]] = [
    [],
    [],
    golden.map((line) => Uint8Array.fromHex(line)),
  ];
  const socket = new RelaySocket({
    read: () => chunks.length > 0 ? Promise.resolve(chunks.shift()!) : new Promise(() => {}),
    write: (bytes) => Promise.resolve(void written.push(new Uint8Array(bytes).toHex())),
    close: () => {},
  }, {
    clock: new ManualClock(),
    onFrame: (id, body) => read[id] = decodeExactly(body),
    onTick: () => {},
    onClose: () => {},
  });
  for (const [id, message] of messages.entries()) socket.send(id, message);
  await new Promise((resolve) => setTimeout(resolve));
  equal(written.join(""), golden.join(""));
  deepStrictEqual(read, messages);
}

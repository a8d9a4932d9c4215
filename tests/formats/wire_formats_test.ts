/**
 * Golden frames of the peer protocol. As long as a version is supported, nodes must encode and decode exactly
 * the bytes in `tests/formats/v<version>/wire_*.hex`; any change requires a new version. Each version has
 * files only for the layouts that it changed.
 * `deno test -A tests/formats/wire_formats_test.ts -- --update` adds lines for new frames.
 */
import { deepEqual, equal } from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { assertDefined } from "../../core/base/assert.ts";
import { encodeFailure, encodeRequest, encodeResponse } from "../../net/peer/wire/call_codec.ts";
import { decodeRequest, decodeResponse, GOODBYE_ID } from "../../net/peer/wire/call_codec.ts";
import { encodeControl } from "../../net/peer/wire/control.ts";
import {
  type EncodedFrame,
  encodeFrame,
  type Frame,
  frameBytes,
  FrameKind,
} from "../../net/peer/wire/frame.ts";
import { feed, readFrames } from "../../net/peer/wire/frame_reader.ts";
import {
  decodeAccept,
  decodeChallenge,
  decodeHello,
  decodeProof,
  decodeRejection,
  encodeAccept,
  encodeChallenge,
  encodeHello,
  encodeProof,
  encodeRejection,
} from "../../net/peer/wire/hello.ts";
import { decodeMessage, encodeMessage } from "../../net/peer/wire/message_codec.ts";
import { makeProof } from "../../net/peer/wire/proof.ts";
import { SealedReader, Sealer } from "../../net/peer/wire/sealing.ts";
import { deriveKeys } from "../../net/peer/wire/session_keys.ts";
import {
  decodeResponse as decodeBody,
  encodeRequest as encodeCall,
  type OwnTraffic,
  type PeerMethods,
} from "../../core/node/calls/peer_calls.ts";
import type { GroupMethods } from "../../core/group/group_calls.ts";
import { FITNESS } from "../../core/group/call_types.ts";
import type { Message } from "../../core/raft/message.ts";
import { addTally, newTally } from "../../core/sql/statistics/tally.ts";
import type { StatementOptions } from "../../core/sql_text/statement_options.ts";

interface Golden {
  readonly name: string;
  readonly frame: EncodedFrame;
  /** Decodes the frame. Returns undefined for frames without a payload. */
  readonly decode: (frame: Frame) => unknown;
  readonly value: unknown;
}

function golden<T>(
  name: string,
  value: T,
  encode: (value: T) => EncodedFrame,
  decode: (frame: Frame) => unknown,
): Golden {
  return { name, frame: encode(value), decode, value };
}

const nonce = Uint8Array.from({ length: 32 }, (_, index) => index);
const proof = makeProof("golden secret", "dialler", [nonce, new Uint8Array([1, 2, 3])]);
const nothing = () => undefined;

const OPENING: readonly Golden[] = [
  golden(
    "hello",
    {
      versions: { min: 1, max: 3 },
      clusterId: "blue",
      nodeId: 1,
      targetId: 2,
      channel: "raft",
      hasSecret: true,
      nonce,
    } as const,
    encodeHello,
    decodeHello,
  ),
  golden(
    "hello_join",
    {
      versions: { min: 1, max: 1 },
      clusterId: "",
      nodeId: 0,
      targetId: 0,
      channel: "join",
      hasSecret: false,
      nonce,
    } as const,
    encodeHello,
    decodeHello,
  ),
  golden("challenge", { version: 1, hasSecret: true, nonce }, encodeChallenge, decodeChallenge),
  golden("proof", { proof }, encodeProof, decodeProof),
  golden("proof_without_secret", { proof: new Uint8Array(0) }, encodeProof, decodeProof),
  golden("accept", { clusterId: "blue", nodeId: 2, proof }, encodeAccept, decodeAccept),
  golden(
    "refuse",
    { code: "cluster", text: "Cannot connect" } as const,
    encodeRejection,
    decodeRejection,
  ),
  golden("ping", undefined, () => encodeFrame(FrameKind.ping, encodeControl([])), nothing),
  golden("pong", undefined, () => encodeFrame(FrameKind.pong, encodeControl([])), nothing),
];

const to = { from: 1, to: 2, term: 7 };
const data = new Uint8Array([0xde, 0xad, 0xbe, 0xef]);
const leaseMs = 200;
const MESSAGES: readonly Message[] = [
  {
    ...to,
    kind: "append",
    previousIndex: 41,
    previousTerm: 6,
    previousHash: 0xffff_ffff,
    commitIndex: 40,
    entries: [
      { index: 42, term: 7, type: 0, hash: 1, data: new Uint8Array(0) },
      { index: 43, term: 7, type: 2, hash: 0x8000_0000, data },
      { index: 44, term: 7, type: 1, hash: 3, data: new Uint8Array([5]) },
    ],
  },
  { ...to, kind: "append_reply", index: 44, rejected: true, hintIndex: 30, hintTerm: 5 },
  { ...to, kind: "heartbeat", commitIndex: 2 ** 32, readRound: 3, leaseMs },
  { ...to, kind: "heartbeat_reply", readRound: 3, leaseMs },
  { ...to, kind: "vote", preVote: true, lastIndex: 44, lastTerm: 7, transfer: false },
  { ...to, kind: "vote_reply", preVote: false, granted: true },
  { ...to, kind: "timeout_now" },
  { ...to, kind: "read_index", context: Number.MAX_SAFE_INTEGER },
  { ...to, kind: "read_index_reply", context: 5, index: 300, rejected: false },
  { ...to, kind: "snapshot", snapshot: { index: 44, term: 7, hash: 17, membership: data } },
];

const CALLS: readonly Golden[] = [
  golden("request", { id: 300, method: "write", body: data }, encodeRequest, decodeRequest),
  golden(
    "response",
    { id: 300, kind: "response", body: data } as const,
    ({ id, body }) => encodeResponse(id, body),
    decodeResponse,
  ),
  golden(
    "raise_format",
    { timeoutMs: 250, request: { version: 5 }, hasOptions: true },
    ({ request, timeoutMs }) =>
      encodeRequest({
        id: 306,
        method: "raise_format",
        body: encodeCall<"raise_format">(request, timeoutMs),
      }),
    (frame) => decodeBody(decodeRequest(frame).body),
  ),
];

const DETAILED_FAILURE = golden(
  "detailed_failure",
  {
    id: 300,
    kind: "failure",
    error: { code: "procedure_failed", message: "Sold out", details: { thrown: { code: 7 }, printed: "é" } },
  } as const,
  ({ id, error }) => encodeFailure(id, error),
  decodeResponse,
);

const GOODBYE = golden(
  "goodbye",
  {
    id: GOODBYE_ID,
    kind: "failure",
    error: { code: "stopping", message: "The node is stopping", details: {} },
  } as const,
  ({ id, error }) => encodeFailure(id, error),
  decodeResponse,
);

const COUNTED_FAILURE = golden(
  "counted_failure",
  {
    id: 300,
    kind: "failure",
    error: {
      code: "constraint_failed",
      message: "UNIQUE",
      details: { counters: { changes: 0, rowid: "23" } },
    },
  } as const,
  ({ id, error }) => encodeFailure(id, error),
  decodeResponse,
);

const TRAFFIC = golden(
  "traffic",
  {
    id: 301,
    kind: "response",
    body: {
      ageMs: 1,
      reads: { rates: [0.5], medianMs: [2], p99Ms: [3] },
      writes: { rates: [0], medianMs: [null], p99Ms: [null] },
      dataBytes: 4,
      disk: {
        fileBytes: 5,
        logBytes: 6,
        temporaryBytes: 7,
        otherBytes: 8,
        totalBytes: 2 ** 40,
        databaseBytes: 9,
        largest: [{ name: "shop", bytes: 9 }],
      },
      freeBytes: 2 ** 39,
      memoryBytes: 10,
      dataAgeMs: 11,
      databases: [{ name: "shop", reads: 0.5, writes: 0 }],
    } satisfies OwnTraffic,
  },
  ({ id, body }) => encodeResponse(id, encode(body)),
  decodeWithBody,
);

const HEALTH = Object.entries(FITNESS).map(([name, fitness]) =>
  golden(
    name,
    {
      id: 302,
      kind: "response",
      body: { fitness, wallMs: 1_800_000_000_000 } satisfies GroupMethods["health"]["response"],
    },
    ({ id, body }) => encodeResponse(id, encode(body)),
    decodeWithBody,
  )
);

const STATISTICS = Object.entries(
  {
    statistics: {
      period: "recent",
      hasMysqlTexts: true,
      statements: [],
      databases: [],
      slow: [],
      failed: [],
    },
    mysql_texts: [["shop bf9cf968", "SELECT NOW()"]],
  } satisfies { [M in "statistics" | "mysql_texts"]: PeerMethods[M]["response"] },
).map(([name, body]) =>
  golden(
    name,
    { id: 303, kind: "response", body },
    ({ id }) => encodeResponse(id, encode(body)),
    decodeWithBody,
  )
);

function decodeWithBody(frame: Frame): unknown {
  const response = decodeResponse(frame);
  return "body" in response && { ...response, body: decodeBody(response.body) };
}

const HELLO_WITH_ADDRESS = golden(
  "hello",
  {
    versions: { min: 1, max: 4 },
    clusterId: "blue",
    nodeId: 1,
    targetId: 2,
    channel: "raft",
    hasSecret: true,
    nonce,
    raftAddress: "db-1.example:4001",
  } as const,
  encodeHello,
  decodeHello,
);

const URGENT_HELLO = golden(
  "hello_urgent",
  {
    versions: { min: 1, max: 9 },
    clusterId: "blue",
    nodeId: 1,
    targetId: 2,
    channel: "urgent",
    hasSecret: true,
    nonce,
    raftAddress: "db-1.example:4001",
  } as const,
  encodeHello,
  decodeHello,
);

/**
 * Returns the first encrypted frame that one side sends. The frame is a ping, and its keys come from a fixed
 * handshake.
 */
function sealedPing(side: "dialler" | "listener"): Golden {
  const key = deriveKeys(nonce, "golden secret", proof)[side];
  const ping = frameBytes(encodeFrame(FrameKind.ping, encodeControl([])));
  const encode = () => {
    const [chunk] = new Sealer(key).seal(ping);
    const head = assertDefined(chunk, "piece");
    return { head, bodies: [], byteLength: head.byteLength };
  };
  const decode = ({ kind, control, body }: Frame) => {
    const sealed = frameBytes(encodeFrame(kind as FrameKind, control, [body]));
    return feed(new SealedReader(key, 10_000), sealed).map((frame) => frame.kind);
  };
  return golden(`sealed_ping_of_${side}`, [FrameKind.ping], encode, decode);
}

const ROUTE = { from: 1, to: 2, term: 3 };
const PATCH_MESSAGES = ([
  {
    ...ROUTE,
    kind: "append",
    previousIndex: 4,
    previousTerm: 3,
    previousHash: 5,
    commitIndex: 4,
    entries: [
      { index: 5, term: 3, type: 2, hash: 6, data: new Uint8Array([1, 2]) },
      { index: 6, term: 3, type: 2, hash: 7, data: new Uint8Array() },
    ],
    patches: [undefined, new Uint8Array([3, 4, 5])],
  },
  { ...ROUTE, kind: "patch_rejected", index: 6 },
  { ...ROUTE, kind: "link_probe", id: 7 },
  { ...ROUTE, kind: "link_echo", id: 7 },
] satisfies Message[]).map((message: Message) => golden(message.kind, message, encodeMessage, decodeMessage));

/** The golden frame also has four options that no supported release sends. */
const OPTIONS:
  & Required<Omit<StatementOptions, "hasConnection">>
  & Record<"isUntyped" | "looksRebuilt" | "evidence" | "requiresSettled", unknown> = {
    hasMysqlRules: true,
    isUntyped: true,
    columnTypes: "date|",
    definitions: [["t", "e467dda6815c"]],
    readsDefinitions: true,
    dqliteSettings: ["quoted_strings", "ignore_check_constraints", "case_sensitive_like"],
    looksRebuilt: true,
    evidence: [{ filled: ["a"], copies: ["b"], hasFilledAll: true }],
    requiresSettled: true,
  };
const STEP = {
  step: "run",
  id: 1,
  statement: { sql: "SELECT 1", options: OPTIONS, parameters: [] },
  options: { format: "json", rowShape: "arrays" },
} as const;
const CALL_WITH_OPTIONS = golden(
  "statement_options",
  { timeoutMs: 250, request: STEP, hasOptions: true },
  () => encodeRequest({ id: 304, method: "transaction", body: encodeCall<"transaction">(STEP, 250) }),
  (frame) => decodeBody(decodeRequest(frame).body),
);
const CONNECTED_STEP = {
  ...STEP,
  statement: { ...STEP.statement, options: { hasConnection: true } satisfies StatementOptions },
};
const CALL_OF_CONNECTION = golden(
  "statement_of_connection",
  { timeoutMs: 250, request: CONNECTED_STEP, hasOptions: true },
  () =>
    encodeRequest({ id: 304, method: "transaction", body: encodeCall<"transaction">(CONNECTED_STEP, 250) }),
  (frame) => decodeBody(decodeRequest(frame).body),
);

const MOVED_NAMES = [{ name: "t1", epoch: 1, to: "b" }, { name: "t2", epoch: 2, vacant: true }];
const DESCRIBED_MOVES = [
  golden(
    "fleet_describe_moved",
    { timeoutMs: 250, request: { prefix: "t", after: "t0", limit: 2 }, hasOptions: true },
    ({ request, timeoutMs }) =>
      encodeRequest({
        id: 305,
        method: "fleet_describe_moved",
        body: encodeCall<"fleet_describe_moved">(request, timeoutMs),
      }),
    (frame) => decodeBody(decodeRequest(frame).body),
  ),
  golden(
    "moved_names",
    { id: 305, kind: "response", body: MOVED_NAMES },
    ({ id, body }) => encodeResponse(id, encode(body)),
    decodeWithBody,
  ),
];

const FILES: Readonly<Record<string, readonly Golden[]>> = {
  "v1/wire_opening.hex": OPENING,
  "v2/wire_messages.hex": MESSAGES.map((message) =>
    golden(message.kind, message, encodeMessage, decodeMessage)
  ),
  "v3/wire_sealed.hex": [sealedPing("dialler"), sealedPing("listener")],
  "v4/wire_opening.hex": [HELLO_WITH_ADDRESS],
  "v8/wire_counters.hex": [COUNTED_FAILURE],
  "v8/wire_traffic.hex": [TRAFFIC],
  "v8/wire_calls.hex": [DETAILED_FAILURE],
  "v9/wire_opening.hex": [URGENT_HELLO],
  "v9/wire_health.hex": HEALTH,
  "v9/wire_statistics.hex": STATISTICS,
  "v9/wire_calls.hex": [GOODBYE],
  "v9/wire_messages.hex": PATCH_MESSAGES,
  "v12/wire_calls.hex": [CALL_WITH_OPTIONS, ...DESCRIBED_MOVES],
  "v15/wire_calls.hex": [...CALLS, CALL_OF_CONNECTION],
};

const urlOf = (file: string) => new URL(file, import.meta.url);
const hexOf = (frame: EncodedFrame) => frameBytes(frame).toHex();

/** Parses a file of `name hex` lines. */
function readGolden(file: string): Map<string, string> {
  const lines = Deno.readTextFileSync(urlOf(file)).trim().split("\n");
  return new Map(lines.map((line) => {
    const [name, hex] = line.split(" ");
    return [assertDefined(name, "name"), assertDefined(hex, "hex")];
  }));
}

/** Appends missing lines and never changes existing ones. */
function addMissing(file: string, frames: readonly Golden[]): void {
  let lines = new Map<string, string>();
  try {
    lines = readGolden(file);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
  for (const { name, frame } of frames) if (!lines.has(name)) lines.set(name, hexOf(frame));
  Deno.writeTextFileSync(urlOf(file), [...lines].map(([name, hex]) => `${name} ${hex}\n`).join(""));
}

for (const [file, frames] of Object.entries(FILES)) {
  if (Deno.args.includes("--update")) addMissing(file, frames);

  Deno.test(`wire: encoding matches ${file}`, () => {
    const lines = readGolden(file);
    deepEqual(frames.map(({ name }) => name), [...lines.keys()]);
    for (const { name, frame } of frames) equal(hexOf(frame), lines.get(name), name);
  });

  Deno.test(`wire: ${file} can be decoded`, () => {
    for (const [name, hex] of readGolden(file)) {
      const [frame] = readFrames(Uint8Array.fromHex(hex), 10_000);
      const known = assertDefined(frames.find((each) => each.name === name), name);
      deepEqual(
        structuredClone(known.decode(assertDefined(frame, name))),
        structuredClone(known.value),
        name,
      );
    }
  });
}

Deno.test("wire: every frame kind has a golden frame", () => {
  const kinds = new Set<number>();
  for (const file of Object.keys(FILES)) {
    for (const hex of readGolden(file).values()) {
      for (const { kind } of readFrames(Uint8Array.fromHex(hex), 10_000)) kinds.add(kind);
    }
  }
  deepEqual(
    [...kinds].sort((left, right) => left - right),
    Object.values(FrameKind).sort((left, right) => left - right),
  );
});

Deno.test("wire: a statement's tally matches v8/statistics.json", () => {
  const tally = newTally("desk.list SELECT ?", 1, 1);
  addTally(tally, newTally(tally.key, 1, 10, { code: "sql_error", message: "malformed JSON" }));
  deepEqual(tally, JSON.parse(Deno.readTextFileSync(urlOf("v8/statistics.json"))));
});

/**
 * Serializes nodes and messages canonically. The output contains only the state that can affect future
 * behavior.
 */
import { assert } from "../../core/base/assert.ts";
import { OPENED } from "./core_copy.ts";

/** Maps each node ID to its new ID. ID 0 means "none" and maps to itself. */
export type Renaming = readonly number[];

/** All permutations of the IDs of the three initial voters, starting with the identity. */
export const RENAMINGS: readonly Renaming[] = [
  [0, 1, 2, 3, 4],
  [0, 1, 3, 2, 4],
  [0, 2, 1, 3, 4],
  [0, 2, 3, 1, 4],
  [0, 3, 1, 2, 4],
  [0, 3, 2, 1, 4],
];

const named = (plain: readonly string[], priv: readonly string[]): ReadonlySet<string> =>
  new Set([...plain, ...priv.map((name) => OPENED + name)]);

/** The fields that hold a node ID, and the maps that are keyed by node ID. */
const NODE_IDS = named(
  ["id", "from", "to", "vote", "leader", "leaderId", "transferTarget", "durableVote"],
  ["leader"],
);
const NODE_KEYS = named(["votes"], ["progress"]);

/** Log ranges, whose `from` and `to` fields are indexes rather than node IDs. */
const INDEX_RANGES = named([], ["unsearched"]);

/** Fields to omit: constants, duplicate references, caches and diagnostics. */
const SKIPPED = named(
  ["options", "alive", "life", "lastContactTick", "responseCount"],
  ["random", "hooks", "options", "log", "state", "shared"],
);

/**
 * The fields that hold the sequence number of a Raft output. Absolute numbers do not matter, so each is
 * serialized relative to the last durable output's number.
 */
const SEQUENCES = named(["sequence"], ["sequence", "persisted"]);

type Fields = Readonly<Record<string, unknown>>;

interface Frame {
  readonly renaming: Renaming;
  readonly sequence: number;
}

/** Serializes a `RaftNode` from the instrumented copy of the core. */
export function nodeText(node: unknown, renaming: Renaming): string {
  const { raft } = node as { readonly raft: Fields };
  const state = raft[`${OPENED}state`] as Fields;
  const durability = state["durability"] as Fields;
  const frame: Frame = { renaming, sequence: durability[`${OPENED}persisted`] as number };
  assert(
    Number.isInteger(frame.sequence),
    "The core's output counter was moved or renamed; update canonical_text.ts",
  );
  // Serialize the node's state separately, because `textOf` skips every field named `state`. That rule avoids
  // following the leader's back-reference to the state.
  return textOf(node, frame) + textOf(withoutPassedReadIndex(state), frame);
}

/** A read index has no further effect once the commit index has reached it. */
function withoutPassedReadIndex(state: Fields): Fields {
  const isPassed = Number(state["readIndexReceived"]) <= Number(state["commitIndex"]);
  return isPassed ? { ...state, readIndexReceived: 0 } : state;
}

export function messageText(message: unknown, renaming: Renaming): string {
  return textOf(message, { renaming, sequence: 0 });
}

function textOf(value: unknown, frame: Frame): string {
  if (typeof value !== "object" || value === null) return value === undefined ? "-" : String(value);
  if (value instanceof Uint8Array) return `x${value.join(".")}`;
  if (Array.isArray(value)) return `[${value.map((each) => textOf(each, frame)).join(",")}]`;
  if (value instanceof Map) return mapText(value, frame, (key) => key);
  return objectText(value as Fields, frame);
}

function mapText(map: ReadonlyMap<number, unknown>, frame: Frame, keyOf: (key: number) => number): string {
  const pairs = [...map].map(([key, value]) => [keyOf(key), textOf(value, frame)] as const);
  return `{${pairs.sort(([a], [b]) => a - b).map(([key, text]) => `${key}:${text}`).join(",")}}`;
}

function objectText(object: Fields, frame: Frame): string {
  const special = specialText(object, frame);
  if (special !== undefined) return special;
  const parts: string[] = [];
  for (const [name, value] of Object.entries(object)) {
    if (SKIPPED.has(name)) continue;
    parts.push(fieldText(name, value, frame));
  }
  return `(${parts.join(" ")})`;
}

function fieldText(name: string, value: unknown, frame: Frame): string {
  if (typeof value === "number") {
    if (NODE_IDS.has(name)) return String(renameId(value, frame.renaming));
    if (SEQUENCES.has(name)) return `s${value - frame.sequence}`;
  }
  if (INDEX_RANGES.has(name)) return JSON.stringify(value) ?? "-";
  if (NODE_KEYS.has(name)) {
    return mapText(value as Map<number, unknown>, frame, (id) => renameId(id, frame.renaming));
  }
  return textOf(value, frame);
}

function renameId(id: number, renaming: Renaming): number {
  const renamed = renaming[id];
  assert(renamed !== undefined, () => `No node ${id}`);
  return renamed;
}

/** Serializes an object if only some of its fields matter. Returns undefined for all other objects. */
function specialText(object: Fields, frame: Frame): string | undefined {
  // The running hash covers the entry's data and type, as well as all earlier entries.
  if ("hash" in object && "type" in object) return `${object["index"]}/${object["term"]}/${object["hash"]}`;
  if ("votersOutgoing" in object) return membershipText(object, frame);
  if (`${OPENED}indexes` in object && `${OPENED}start` in object) return windowText(object);
  if (`${OPENED}sendNow` in object) {
    assert((object as { isEmpty?: boolean }).isEmpty === true, "A node at rest has nothing to send");
    return "";
  }
  if ("sendAfterSync" in object) return outstandingText(object, frame);
  return undefined;
}

function membershipText(membership: Fields, { renaming }: Frame): string {
  const list = (name: string) =>
    (membership[name] as readonly number[]).map((id) => renameId(id, renaming)).sort().join(".");
  const names = ["voters", "votersOutgoing", "learners", "standBys", "spares"];
  return `M${names.map(list).join(";")}`;
}

/**
 * Serializes the pending part of a Raft output that is waiting for its sync. The messages are sorted so that
 * their order does not depend on node IDs. The original order does not matter, because the network reorders
 * messages anyway.
 */
function outstandingText(output: Fields, frame: Frame): string {
  const { sequence, hardState, entries, sendAfterSync, commitIndex } = output;
  const messages = (sendAfterSync as readonly unknown[]).map((message) => textOf(message, frame)).sort();
  return `${objectText({ sequence, hardState, entries, commitIndex }, frame)}>${messages.join(",")}`;
}

/** Serializes a ring buffer independently of its start offset. */
function windowText(window: Fields): string {
  const indexes = window[`${OPENED}indexes`] as readonly number[];
  const sizes = window[`${OPENED}sizes`] as readonly number[];
  const start = window[`${OPENED}start`] as number;
  const count = window[`${OPENED}count`] as number;
  const live = Array.from({ length: count }, (_, at) => (start + at) % indexes.length);
  return `W${live.map((at) => `${indexes[at]}+${sizes[at]}`).join(",")}`;
}

/** A V8 CPU profile of one thread. */

export interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  /** The ID of the profile node for each sample. */
  readonly samples: readonly number[];
  /** Microseconds between each sample and the previous one. */
  readonly timeDeltas: readonly number[];
}

export interface ProfileNode {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number };
  readonly children?: readonly number[];
}

/** The stages, in the order in which a write passes through them. */
export const STAGES = [
  "idle",
  "parse",
  "queue",
  "messages to and from SQL",
  "SQLite",
  "page index",
  "Raft",
  "log",
  "network",
  "answer",
  "garbage collection",
  "Deno and system calls",
] as const;
export type Stage = typeof STAGES[number];

/** Maps source paths to stages. The first match wins. */
const STAGE_OF_PATH: readonly (readonly [RegExp, Stage])[] = [
  [/net\/server\/http\/(transport\/)?(response_writer|response_encoding|connection_io)\.ts/, "answer"],
  [/net\/server\/(http|api)\//, "parse"],
  [/core\/(log|codec)\/|core\/host\/deno_disk\.ts/, "log"],
  [/net\/peer\//, "network"],
  [
    /core\/(executor\/(pool\/(pool|reader_pool|writer_pool|slots)|messages)|host\/executor)/,
    "messages to and from SQL",
  ],
  [/core\/sql\/|^wasm:|wa-sqlite|sqlite3/, "SQLite"],
  [/core\/pages\//, "page index"],
  [/core\/raft\//, "Raft"],
  [/core\//, "queue"],
];

export interface FunctionTime {
  /** Formatted as `function file.ts:line`. */
  readonly name: string;
  readonly us: number;
}

/**
 * Returns the microseconds spent in each stage. Time spent inside Deno is attributed to the stage that called
 * Deno.
 */
export function timeByStage(profile: CpuProfile): Map<Stage, number> {
  const parents = new Map<number, ProfileNode>();
  for (const node of profile.nodes) for (const child of node.children ?? []) parents.set(child, node);
  return sumBy(profile, (node) => stageOf(node, parents));
}

/** Returns the functions with the most self time, in descending order. */
export function hottestFunctions(profile: CpuProfile, count: number): FunctionTime[] {
  const times = sumBy(profile, ({ callFrame: { functionName, url, lineNumber } }) => {
    const file = url.split("/").slice(-3).join("/");
    return `${functionName || "(anonymous)"} ${file === "" ? "" : `${file}:${lineNumber + 1}`}`.trim();
  });
  const sorted = [...times].map(([name, us]) => ({ name, us })).sort((a, b) => b.us - a.us);
  return sorted.filter(({ name }) => name !== "(idle)").slice(0, count);
}

function sumBy<Key>(profile: CpuProfile, keyOf: (node: ProfileNode) => Key): Map<Key, number> {
  const keys = new Map(profile.nodes.map((node) => [node.id, keyOf(node)]));
  const times = new Map<Key, number>();
  profile.samples.forEach((id, at) => {
    const key = keys.get(id);
    if (key === undefined) return;
    // The interval after a sample is attributed to that sample.
    times.set(key, (times.get(key) ?? 0) + (profile.timeDeltas[at + 1] ?? 0));
  });
  return times;
}

function stageOf(node: ProfileNode, parents: ReadonlyMap<number, ProfileNode>): Stage {
  if (node.callFrame.functionName === "(idle)") return "idle";
  if (node.callFrame.functionName === "(garbage collector)") return "garbage collection";
  for (let at: ProfileNode | undefined = node; at !== undefined; at = parents.get(at.id)) {
    const { url } = at.callFrame;
    if (url.startsWith("ext:")) continue;
    const found = STAGE_OF_PATH.find(([pattern]) => pattern.test(url));
    if (found !== undefined) return found[1];
  }
  return "Deno and system calls";
}

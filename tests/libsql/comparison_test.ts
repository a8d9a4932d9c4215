/** Compares a follower with the recorded responses of the libSQL server 0.24.33. */
import { deepStrictEqual } from "node:assert/strict";
import { type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { ACCEPTED, type Accepted } from "./accepted.ts";
import { type Json, responsesOf, TRANSPORTS } from "./transports.ts";

const read = (path: string): string => Deno.readTextFileSync(new URL(path, import.meta.url));
const RECORDED: Record<string, Record<string, Json[]>> = JSON.parse(read("recorded.json"));

/** The server starts to send a cursor's step before it fails. walraft sends only the error. */
function withoutFailedRows(response: Json): Json {
  if (response.entries === undefined) return response;
  const entries: Json[] = [];
  for (const entry of response.entries) {
    if (entry.type === "step_error") {
      while (/^(?:row|step_begin)$/.test(entries.at(-1)?.type)) entries.pop();
    }
    entries.push(entry);
  }
  return { entries };
}

function* differences(expected: Json, actual: Json, path = ""): Generator<string> {
  const shapeOf = (value: Json) =>
    value instanceof Object ? ["error" in value, "fatal" in value].join() : undefined;
  if (shapeOf(expected) !== undefined && shapeOf(expected) === shapeOf(actual)) {
    for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
      yield* differences(expected[key], actual[key], `${path}.${key}`);
    }
  } else if (expected !== actual) {
    yield `${path}: expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`;
  }
}

/** Fails if a difference is not accepted, and returns the entries that applied. */
async function compare(
  node: NodeProcess,
  database: string,
  transport: string,
  accepted: readonly Accepted[],
) {
  const responses = await responsesOf(`${node.url}/v1/databases/${database}/`, transport);
  const [used, unexpected]: [Accepted[], string[]] = [[], []];
  for (const [name, groups] of Object.entries(RECORDED)) {
    const recorded = Object.entries(groups).find(([names]) => names.split(",").includes(transport))?.[1];
    for (const text of differences(recorded?.map(withoutFailedRows), responses[name])) {
      const entry = accepted.find(({ cases, line }) =>
        cases?.test(name) !== false && line?.test(text) !== false
      );
      if (entry === undefined) unexpected.push(`${name} ${text.slice(0, 300)}`);
      else used.push(entry);
    }
  }
  deepStrictEqual(Object.keys(responses).filter((name) => !(name in RECORDED)), [], "record the new cases");
  deepStrictEqual(unexpected, []);
  return used;
}

Deno.test("a follower responds like the libSQL server, except for the accepted differences", async (test) => {
  await using cluster = await ProcessCluster.start(2, ["--exit-with-parent"]);
  const follower = (await cluster.followers())[0]!;
  const used: Accepted[] = [];
  for (const transport of TRANSPORTS) {
    await test.step(
      transport,
      async () => void used.push(...await compare(follower, "app", transport, ACCEPTED)),
    );
  }
  deepStrictEqual(
    ACCEPTED.filter((entry) => !used.includes(entry)),
    [],
    "remove the entries that no longer apply",
  );
});

Deno.test("the manual lists each difference that an application can notice", () => {
  const page = read("../../docs/libsql.md").replace(/\s+/g, " ");
  deepStrictEqual(ACCEPTED.filter(({ manual = "" }) => !page.includes(manual)), []);
});

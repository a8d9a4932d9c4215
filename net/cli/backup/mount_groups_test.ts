/** Runs `backup --all` against scripted nodes that report a mount with two databases. */
import { deepStrictEqual, equal, match } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { setImmediate } from "node:timers/promises";
import { runCommand } from "../../../tests/support/run_command.ts";
import { answer, clusterResponse, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";

const NAMES = ["a", "b", "c", "d"];
const MOUNTS = ["a", "b"].map((database) => ({ database, owner: "one" }));

/** Returns the command's result, the databases that each node served, and the most downloads that began together. */
async function backUpAll(words: readonly string[], failsFirst = false) {
  const directory = Deno.makeTempDirSync();
  using _ = { [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }) };
  const source = new DatabaseSync(`${directory}/source`);
  source.exec("CREATE TABLE t (a)");
  source.close();
  const starting = { count: 0, most: 0 };
  const script: ScriptedNode["script"] = async ({ path }) => {
    if (path.includes("/backup")) {
      starting.most = Math.max(starting.most, ++starting.count);
      for (let turn = 0; turn < 50; turn++) await setImmediate();
      starting.count--;
      return new Response(Deno.readFileSync(`${directory}/source`), { headers: { "walraft-index": "7" } });
    }
    if (/^\/v1\/databases(\?|$)/.test(path)) return answer({ databases: NAMES.map((name) => ({ name })) });
    if (path.startsWith("/v1/fleet")) return answer({ fleet: null });
    if (path !== "/v1/cluster") return failure("forbidden", {}, 403);
    if (failsFirst && starting.most === 0) return failure("internal", {}, 500);
    return answer({ ...await clusterResponse([first, second], first).json(), mounts: MOUNTS });
  };
  await using first = new ScriptedNode(script);
  await using second = new ScriptedNode(script);
  const result = await runCommand("backup", "--all", `${directory}/out`, "--url", first.url, ...words);
  const served = [first, second].map(({ requests }) =>
    requests.flatMap(({ path }) => /(\w+)\/backup/.exec(path)?.[1] ?? []).join("")
  );
  return { ...result, served, together: starting.most };
}

Deno.test("a stale backup --all reads only the node that it was given", async () => {
  const { code, served } = await backUpAll(["--level", "stale"]);
  deepStrictEqual([code, served], [0, ["abcd", ""]]);
});

Deno.test("a mount's databases come from the node that chose their index, because another may lack it", async () => {
  const { code, served, out } = await backUpAll([]);
  deepStrictEqual([code, served.some((names) => names.includes("ab"))], [0, true]);
  match(out, /at index 7 with b/);
});

Deno.test("backup --all --as-of fetches a mount's databases in turn, unless it has files", async () => {
  const { code, together } = await backUpAll(["--as-of", "7"]);
  deepStrictEqual([code, together], [0, 1]);
});

Deno.test("backup --all succeeds with a warning if it cannot look for mounts", async () => {
  const { code, err } = await backUpAll(["--level", "stale"], true);
  equal(code, 0);
  match(err, /Cannot look for mounts/);
});

import { deepStrictEqual, equal, rejects, throws } from "node:assert/strict";
import { answer, clusterResponse, failure, ScriptedNode } from "../../../tests/support/scripted_node.ts";
import { runCommand } from "../../../tests/support/run_command.ts";
import { connect } from "../../client/mod.ts";
import { backUpJointly, describeJointResult } from "./joint_backup.ts";

/** @param replies the index or the error of each download of `b`. The index of `a` starts at 10, and rises. */
async function backUp(
  replies: (number | "view_expired" | "forbidden")[],
  asOf?: number,
  isAllOrNothing = false,
  names = ["a", "b"],
) {
  let index = 10;
  await using node = new ScriptedNode(({ path }, self) => {
    if (!path.includes("/backup")) return clusterResponse([self], self);
    const reply = path.includes("/a/") ? index++ : replies.shift()!;
    if (typeof reply === "string") return failure(reply, {}, 400);
    const asked = new URL(path, self.url).searchParams.get("as_of");
    return new Response(`${reply} for ${asked}`, { headers: { "walraft-index": `${reply}` } });
  });
  const save = (_: string, chunks: AsyncIterable<Uint8Array>) =>
    new Response(ReadableStream.from(chunks)).text();
  const backup = await backUpJointly(connect(node.url), names, {
    isAllOrNothing,
    ...asOf !== undefined && { asOf },
  }, save);
  return (name: string) => describeJointResult(backup, name);
}

Deno.test("backUpJointly() starts again if the index has expired, or the archive has replaced it", async () => {
  const describe = await backUp(["view_expired", 7, 12]);
  deepStrictEqual(
    [describe("a"), describe("b")],
    ["12 for null, at index 12 with b", "12 for 12, at index 12 with a"],
  );
  await rejects(backUp([7, 7, 7, 7, 7]), /Cannot save a, b at one log index/);
});

Deno.test("backUpJointly() reports an archive's differing states, and fails only the database with an error", async () => {
  equal((await backUp([7], 11))("b"), "7 for 11, from the archive, which may have a at another time");
  const describe = await backUp(["forbidden"]);
  equal(describe("a"), "10 for null");
  throws(() => describe("b"), { code: "forbidden" });
});

Deno.test("backUpJointly() saves the others if the first fails, unless they would replace half of a set", async () => {
  equal((await backUp(["forbidden"], undefined, false, ["b", "a"]))("a"), "10 for null");
  const describe = await backUp(["forbidden"], undefined, true);
  throws(() => describe("a"), /b failed, and belongs to the same mount/);
  equal((await backUp([10], undefined, true))("a"), "10 for null, at index 10 with b");
});

Deno.test("rollback --with uses one index, shows how to finish after a failure, and warns about the archive", async () => {
  let isInLog = true;
  await using node = new ScriptedNode(({ path, json }, self) => {
    if (String(json?.sql).startsWith("CALL timers")) {
      return answer({ columns: ["result"], types: [null], rows: [["[]"]], index: 7 });
    }
    if (path.includes("_walraft") || path.endsWith("/b/rollback")) return failure("forbidden", {}, 403);
    if (path.endsWith("/query")) {
      return isInLog
        ? answer({ columns: [], types: [], rows: [], index: 7 })
        : failure("view_expired", {}, 410);
    }
    if (path.endsWith("/rollback")) {
      const shows = { time: null, index: 5, source: isInLog ? "log" : "archive" };
      return answer({ index: 12, kept_as: "kept", shows, damaged_files: [] });
    }
    const described = {
      name: "a",
      id: 1,
      page_size: 512,
      pages: 1,
      bytes: 512,
      index: 1,
      tip: 1,
      checkpoint_index: 0,
    };
    return path.startsWith("/v1/databases/") ? answer(described) : clusterResponse([self], self);
  });
  const time = "2025-12-20T10:00:00.000Z";
  const rollBack = (...words: string[]) =>
    runCommand("rollback", "a", "--as-of", time, "--url", node.url, ...words);
  const { code, err } = await rollBack("--with", "b", "--with", "c");
  deepStrictEqual([code, /run: (.*) --url/.exec(err)?.[1]], [1, "walraft rollback b --with c --as-of 7"]);
  isInLog = false;
  const warned = (await rollBack("--with", "c")).err.match(/\w(?= is from the archive)/g);
  deepStrictEqual([warned, (await rollBack()).err], [["a", "c"], ""]);
  deepStrictEqual(node.seen("/v1/databases/a/rollback").map(({ json }) => json!.as_of), [7, time, time]);
  equal((await rollBack("--with", "b", "--keep-as", "k")).code, 2);
  equal((await rollBack("--with", "b=k")).code, 2);
  const undo = (...words: string[]) => runCommand("rollback", "a", "--to", "k", "--url", node.url, ...words);
  for (const wrong of ["b", "b=", "a=l"]) equal((await undo("--with", wrong)).code, 2);
  const unfinished = await undo("--with", "b=l", "--with", "c=m");
  equal(/run: (.*) --url/.exec(unfinished.err)?.[1], "walraft rollback b --with c=m --to l");
  equal(/To undo.*: (.*) --url/.exec(unfinished.out)?.[1], "walraft rollback a --to kept");
});

import { deepStrictEqual, strictEqual } from "node:assert/strict";
import {
  ArchiveObjects,
  CLUSTER_HASH,
  CLUSTER_ID,
  FORMER_ID,
  OTHER_ID,
} from "../../../tests/support/scripted_archive.ts";
import { clusterHashOf } from "../owners.ts";
import { foreignFiles } from "./foreign_files.ts";

const TAKEOVER = { reach: { index: 1, epoch: 2, hash: 3 }, writer: { nodeId: 4 } };
const IDS: Record<string, string> = {
  own: CLUSTER_ID,
  former: FORMER_ID,
  other: OTHER_ID,
  first: "d".repeat(32),
};

Deno.test("foreignFiles() excludes later owners, and the owners that a takeover discarded", async () => {
  for (
    const [owners, writer, owner, isForeign] of [
      ["former other", "other", 2, false],
      ["other own", "other", 1, false],
      ["other own", "first", 9, false],
      ["other own other", "other", 2, false],
      ["other own other", "other", 3, true],
      ["own other", "other", 0, true],
      ["first former other own", "other", 3, false],
      ["first former other own!", "other", 3, true],
      ["first former other own!", "former", 2, false],
      ["first former other own!", "first", 1, false],
      ["first other first! own", "other", 2, true],
      ["former first former other own!", "first", 2, false],
      ["other own!", "other", 1, false],
    ] as const
  ) {
    const store = new ArchiveObjects();
    for (const [at, name] of owners.split(" ").entries()) {
      store.setOwner(at + 1, IDS[name.replace("!", "")], name.endsWith("!") ? TAKEOVER : {});
    }
    const judge = await foreignFiles(store, CLUSTER_ID, { judge: () => "foreign" });
    const origin = {
      clusterHash: clusterHashOf(IDS[writer]!),
      index: 1,
      stamp: { owner, epoch: 0, hash: 0 },
    };
    strictEqual(judge(origin), isForeign, `${owners}: ${writer} ${owner}`);
  }
});

Deno.test("foreignFiles() judges a file with this cluster's ID by its mark", async () => {
  for (const verdict of ["own", "unknown", "foreign"] as const) {
    const marks: unknown[] = [];
    const judge = await foreignFiles(new ArchiveObjects(), CLUSTER_ID, {
      judge: (mark) => (marks.push(mark), verdict),
    });
    const isForeign = judge({ clusterHash: CLUSTER_HASH, index: 1, stamp: { owner: 9, epoch: 2, hash: 3 } });
    deepStrictEqual([isForeign, marks], [verdict === "foreign", [TAKEOVER.reach]]);
  }
});

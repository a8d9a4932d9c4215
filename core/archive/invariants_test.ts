import { throws } from "node:assert/strict";
import { fileOf, headerOf } from "../../tests/support/scripted_archive.ts";
import { AssertionError } from "../base/assert.ts";
import { assertKeepsNewest, assertNextFiles, assertNextState, assertReaches } from "./invariants.ts";

const filesOf = (files: string, base = 0) => files.split(" ").map((file) => ({ ...fileOf(file), base }));

Deno.test("the archive's assertions reject an older state, a gap, and the expiry of the newest files", () => {
  const files = filesOf("9:1-1 9:1-2 1:3-4 4");
  for (
    const check of [
      () => assertNextState(headerOf("2"), headerOf("3", { index: 1 }), true),
      () => assertNextState(headerOf("2"), headerOf("3", { timeMs: 2_000 }), false),
      () => assertNextFiles(1, true, filesOf("2 9:1-3")),
      () => assertNextFiles(1, true, filesOf("9:1-2")),
      () => assertNextFiles(1, false, filesOf("2", 7)),
      ...files.slice(1).map((file) => () => assertKeepsNewest(files, [file])),
      ...["2 3", "9:1-1 3", "9:1-1 2"].map((chosen) => () => assertReaches(filesOf(chosen), 3)),
    ]
  ) throws(check, AssertionError, String(check));
});

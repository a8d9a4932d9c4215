import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { databaseMoved } from "../../../core/base/failures/move_errors.ts";
import { databaseMoving } from "../../../core/pages/placements.ts";
import { afterCommits } from "./partial_scripts.ts";

Deno.test("afterCommits() never tells the user that a partly committed request had no effect", () => {
  for (const error of [databaseMoved("shop", { name: "b", urls: ["http://b"] }), databaseMoving("shop")]) {
    const { code, details, message } = afterCommits(error) as NodeError;
    deepStrictEqual([code, details], [error.code, error.details]);
    match(message, /earlier statements were committed; .*only the statements after the last commit/);
    doesNotMatch(message, /no effect/);
  }
});

Deno.test("afterCommits() names the new cluster, and leaves other errors unchanged", () => {
  const moved = afterCommits(databaseMoved("shop", { name: "b", urls: ["http://b"] })) as NodeError;
  match(moved.message, /^Database shop moved to cluster b .* at http:\/\/b$/);
  const other = new NodeError("timeout", "late");
  strictEqual(afterCommits(other), other);
});

import { searchOperatorSteps } from "../../../../tests/mount/operator/search.ts";
import { sized } from "../../../../tests/support/rotation.ts";

for (let seed = 1; seed <= sized(2, 40); seed++) {
  Deno.test(`no order of an operator's steps loses a file, seed ${seed}`, () =>
    searchOperatorSteps(seed, 60));
}

import { equal } from "node:assert/strict";
import { routingPlanOf } from "./statement_plan.ts";

Deno.test("routingPlanOf() recognizes every random function", () => {
  for (const call of ["random()", "randomblob(4)", "uuid()", "UUID7()"]) {
    equal(routingPlanOf(`SELECT ${call}`).isRandom, true, call);
  }
  equal(routingPlanOf("SELECT uuid, random FROM t").isRandom, false);
});

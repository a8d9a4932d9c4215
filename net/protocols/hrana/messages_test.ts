import { deepStrictEqual, throws } from "node:assert/strict";
import { z } from "zod";
import { validate } from "../../server/api/validate.ts";
import { PipelineRequest } from "./messages.ts";

Deno.test("PipelineRequest can be compiled, and still validates nested conditions", () => {
  z.compile(PipelineRequest, { strict: true });
  const conditionOf = (condition: unknown): unknown => {
    const steps = [{ condition, stmt: { sql: "SELECT 1" } }];
    const [request] = validate(PipelineRequest, { requests: [{ type: "batch", batch: { steps } }] }).requests;
    return request?.type === "batch" && request.batch.steps[0]?.condition;
  };
  const nested = (step: unknown) => ({ type: "and", conds: [{ type: "not", cond: { type: "ok", step } }] });
  deepStrictEqual([conditionOf({ ...nested(0), unknown: 1 }), conditionOf(null)], [nested(0), undefined]);
  throws(() => conditionOf(nested(-1)), {
    message:
      'Field "requests[0].batch.steps[0].condition.conds[0].cond.step" must be at least 0, found number -1',
  });
});

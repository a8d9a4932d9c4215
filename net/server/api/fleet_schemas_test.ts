import { throws } from "node:assert/strict";
import { FleetStepRequestBody } from "./fleet_schemas.ts";
import { validate } from "./validate.ts";

Deno.test("the error for an unknown step lists the steps", () => {
  throws(() => validate(FleetStepRequestBody, { step: "sael" }), {
    code: "bad_request",
    message: /^Field "step" must be one of "survey", .*"seal", .*, found a string/,
  });
});

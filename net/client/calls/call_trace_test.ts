import { doesNotMatch, match } from "node:assert/strict";
import { invalidArgument } from "../walraft_error.ts";
import { CallTrace } from "./call_trace.ts";

Deno.test("an error that several calls share keeps the stack of the first one", () => {
  const firstCaller = () => new CallTrace();
  const secondCaller = () => new CallTrace();
  const error = invalidArgument("shared");
  firstCaller().place(error);
  secondCaller().place(error);
  match(error.stack!, /firstCaller/);
  doesNotMatch(error.stack!, /secondCaller/);
});

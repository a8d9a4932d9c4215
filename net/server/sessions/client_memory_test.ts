import { doesNotMatch, equal, match, throws } from "node:assert/strict";
import { bufferLimits } from "../../../core/base/resources/buffer_limits.ts";
import { divideMemory } from "../../../core/base/resources/memory_budget.ts";
import { ClientMemory, Kept } from "./client_memory.ts";

const MIB = 1024 * 1024;
const LOWERED = bufferLimits(divideMemory(512 * MIB, 2));

Deno.test("under --memory, a result that can never fit is too large, and one that fits later can be retried", () => {
  const { responses } = new ClientMemory(LOWERED);
  const largest = LOWERED.responsesBytesMax / 2;
  equal(responses.queryRejection(largest), undefined);
  equal(responses.queryRejection(largest + 1)?.code, "result_too_large");
  responses.bytes = 1;
  equal(responses.queryRejection(largest)?.code, "queue_full");
  match(String(responses.queryRejection(largest)), /raise --memory/);
});

Deno.test("without --memory, the largest result fits and errors do not name the option", () => {
  const { responses } = new ClientMemory(bufferLimits(undefined));
  equal(responses.queryRejection(64 * MIB), undefined);
  responses.bytes = 2 ** 30;
  doesNotMatch(responses.refusal()!.message, /--memory/);
});

Deno.test("under --memory, the prepared statements of all connections share a smaller budget", () => {
  const memory = new ClientMemory(LOWERED);
  new Kept(memory).take(LOWERED.keptBytesMax);
  throws(() => new Kept(memory).take(1), /close some, or raise --memory/);
});

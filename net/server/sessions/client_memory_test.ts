import { deepEqual, doesNotMatch, equal, match, throws } from "node:assert/strict";
import { bufferLimits } from "../../../core/base/resources/buffer_limits.ts";
import { divideMemory } from "../../../core/base/resources/memory_budget.ts";
import { SharedBudget } from "../../../core/base/resources/shared_budget.ts";
import { ClientMemory, Kept } from "./client_memory.ts";

const MIB = 1024 * 1024;
const LOWERED = bufferLimits(divideMemory(512 * MIB, 2));

Deno.test("under --memory, a result that can never fit is too large, and one that fits later can be retried", () => {
  const { responses } = new ClientMemory(LOWERED);
  const largest = LOWERED.responsesBytesMax / 2;
  equal(responses.queryRejection("main", largest), undefined);
  equal(responses.queryRejection("main", largest + 1)?.code, "result_too_large");
  responses.bytes = 1;
  equal(responses.queryRejection("main", largest)?.code, "queue_full");
  match(String(responses.queryRejection("main", largest)), /raise --memory/);
});

Deno.test("without --memory, the largest result fits and errors do not name the option", () => {
  const { responses } = new ClientMemory(bufferLimits(undefined));
  equal(responses.queryRejection("main", 64 * MIB), undefined);
  responses.bytes = 2 ** 30;
  doesNotMatch(responses.refusal()!.message, /--memory/);
});

Deno.test("under --memory, the prepared statements of all connections share a smaller budget", () => {
  const memory = new ClientMemory(LOWERED);
  new Kept(memory, () => "main").take(LOWERED.keptBytesMax);
  throws(() => new Kept(memory, () => "main").take(1), /close some, or raise --memory/);
});

Deno.test("ClientMemory has a separate budget for each use, and collects garbage only after large requests", () => {
  let collections = 0;
  const limits = {
    ...LOWERED,
    strangersBytesMax: 1,
    requestBodiesBytesMax: 2,
    keptBytesMax: 3,
    responsesBytesMax: 4,
  };
  const { unauthenticated, requests, kept, responses } = new ClientMemory(limits, () => collections++);
  deepEqual([unauthenticated, requests, kept, responses].map(({ bytesMax }) => bytesMax), [1, 2, 3, 4]);
  requests.bytes += 64 * MIB - 1;
  equal(collections, 0);
  requests.bytes += 1;
  deepEqual([requests.bytes, collections], [64 * MIB, 1]);
});

Deno.test("Kept returns exactly its own bytes to the budget", () => {
  const kept = new SharedBudget({ bytesMax: 10 });
  kept.bytes = 3;
  const own = new Kept({ kept }, () => "main");
  own.take(5);
  own.give(2);
  throws(() => own.take(5), { code: "queue_full", details: { limit: { name: "keptBytesMax", value: 10 } } });
  own.take(4);
  equal(kept.bytes, 10);
  for (let i = 0; i < 2; i++) own.clear();
  equal(kept.bytes, 3);
});

Deno.test("one database's prepared statements leave memory for another's, and follow a connection's database", () => {
  const kept = new SharedBudget({ bytesMax: 100 });
  let database = "busy";
  const busy = new Kept({ kept }, () => database);
  throws(() => {
    for (let i = 0; i < 100; i++) busy.take(1);
  }, { code: "queue_full" });
  equal(kept.bytes, 80);
  new Kept({ kept }, () => "quiet").take(10);
  database = "other";
  throws(() => busy.take(1), { code: "queue_full" });
  busy.clear();
  deepEqual([...kept.byDatabase], [["quiet", 10]]);
});

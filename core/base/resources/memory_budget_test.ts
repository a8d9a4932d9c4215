import { deepStrictEqual, ok, throws } from "node:assert/strict";
import { divideMemory, MEMORY_BYTES_MIN } from "./memory_budget.ts";

const MIB = 1024 * 1024;

Deno.test("divideMemory() never hands out more than the budget, and leaves no share empty", () => {
  for (let total = MEMORY_BYTES_MIN; total < 2 ** 40; total = Math.ceil(total * 1.07)) {
    for (const wanted of [2, 19, 273]) {
      const shares = divideMemory(total, wanted);
      const sum = shares.runtimeBytes + shares.replicationBytes + shares.clientBufferBytes +
        shares.openDatabaseBytes + shares.executorCount * (shares.executorBytes + shares.statementBytes);
      ok(sum <= total, `${sum} of ${total} bytes`);
      ok(shares.executorCount >= 2 && shares.executorCount <= wanted);
      ok(shares.statementBytes >= 24 * MIB, `${shares.statementBytes} of ${total} bytes`);
    }
  }
});

Deno.test("divideMemory() adds executors as the budget grows, and rejects a budget below the minimum", () => {
  const counts = [512, 1024, 2048, 16_384].map((mib) => divideMemory(mib * MIB, 19).executorCount);
  deepStrictEqual(counts, [2, 2, 4, 12]);
  throws(() => divideMemory(MEMORY_BYTES_MIN - 1, 19), /too small/);
});

Deno.test("divideMemory() never gives a statement less memory when the budget grows", () => {
  let before = 0;
  for (let total = MEMORY_BYTES_MIN; total < 2 ** 36; total += 16 * MIB) {
    const { statementBytes } = divideMemory(total, 19);
    ok(statementBytes >= before, `${statementBytes} of ${total} bytes`);
    before = statementBytes;
  }
});

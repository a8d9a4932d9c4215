import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { PoolFixture } from "../../../tests/support/pool_fixture.ts";
import { WriterFixture } from "../../../tests/support/writer_fixture.ts";
import { SpillQuotaError } from "./spilled_bytes.ts";

const MIB = 2 ** 20;

Deno.test("a size quota limits the total temporary files of a database's statements", async () => {
  const bench = await PoolFixture.withAll();
  bench.sizeQuota = 500 * MIB;
  const { results } = bench.step(1, { kind: "commit", runMsMax: 1_000 });
  const read = bench.read("sort");
  const [writer, reader] = [bench.executorOf("transaction"), bench.executorOf("read")];
  const writeId = writer.messages.find((message) => message.kind === "transaction")!.jobId;
  const readId = reader.reads[0]!.jobs[0]!.jobId;
  writer.answer({ kind: "spilled", jobId: writeId, bytes: 1_900 * MIB });
  // This much would also fit in memory.
  reader.answer({ kind: "spilled", jobId: readId, bytes: 500 * MIB });
  deepStrictEqual([writer.stoppedJobId, reader.stoppedJobId], [0, 0]);
  reader.answer({ kind: "spilled", jobId: readId, bytes: 800 * MIB });
  strictEqual(reader.stoppedJobId, readId);
  reader.finish();
  await rejects(read, /main needs at least 2831155200 bytes .* allows 2097152000/);
  writer.answer({ kind: "spilled", jobId: writeId, bytes: 2_001 * MIB });
  strictEqual(writer.stoppedJobId, writeId);
  await rejects(Promise.resolve(results), SpillQuotaError);
});

Deno.test("a write that exceeds that limit does not fail the rest of its batch", async () => {
  const bench = new WriterFixture();
  const [first, large, small] = [bench.write("first"), bench.write("large"), bench.write("small")];
  await bench.answer();
  const error = new SpillQuotaError("sql_error", "Too many temporary files");
  const failed = rejects(large, error);
  // The large write is retried alone, and then without overwriting deleted data.
  for (let attempt = 0; attempt < 3; attempt++) await bench.failJob(error);
  await bench.answer();
  bench.commit();
  await Promise.all([first, failed, small]);
  deepStrictEqual([1, 2, 3, 4].map((at) => bench.names(at).join()), [
    "large,small",
    "large",
    "large",
    "small",
  ]);
});

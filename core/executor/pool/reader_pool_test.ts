import { deepStrictEqual } from "node:assert/strict";
import type { Statement } from "../../sql/values.ts";
import type { ReadLane } from "../scheduling/costs.ts";
import { ReadQueue } from "./reader_pool.ts";

interface WaitingRead {
  readonly lane: ReadLane;
  readonly job: { readonly jobId: number } & Statement;
  readonly view: { readonly database: { readonly groupId: number } };
}

Deno.test("ReadQueue keeps each lane in order and requeues at the front", () => {
  const queue = new ReadQueue<WaitingRead>();
  const read = (jobId: number, lane: ReadLane, sql = "", groupId = 0): WaitingRead => ({
    lane,
    job: { jobId, sql, parameters: [] },
    view: { database: { groupId } },
  });
  for (let i = 1; i <= 3; i++) {
    queue.push(read(i, "short"));
    queue.push(read(10 + i, "long"));
  }
  const taken = queue.take("short", 2);
  queue.putBack(taken);
  deepStrictEqual(
    queue.takeWhere(({ job }) => job.jobId === 12 || job.jobId === 3).map(({ job }) => job.jobId),
    [3, 12],
  );
  deepStrictEqual(queue.take("short", 9).map(({ job }) => job.jobId), [1, 2]);
  deepStrictEqual([queue.length, queue.lengthOf("long")], [2, 2]);
  for (let i = 21; i <= 23; i++) queue.push(read(i, "unknown", "x".repeat(2 ** 20)));
  deepStrictEqual(queue.take("unknown", 9).map(({ job }) => job.jobId), [21]);
  for (let i = 31; i <= 33; i++) queue.push(read(i, "short", "", i === 33 ? 1 : 0));
  deepStrictEqual(
    queue.take("short", 9).map(({ job }) => job.jobId),
    [31, 32],
    "a message has queries for only one group",
  );
});

import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { WriterFixture } from "../../../tests/support/writer_fixture.ts";
import { NodeError } from "../../base/errors.ts";
import type { PageWriter } from "../../service/pages.ts";
import { emptyDatabasePage } from "../../pages/database_header.ts";

const PAGES = [{ pageNumber: 1, bytes: emptyDatabasePage(512) }];
const HOLD_MS = 15_000;

function wait(bench: WriterFixture): Promise<PageWriter> {
  return new Promise((resolve, reject) =>
    bench.writer.add({
      holder: "a program",
      holdMs: HOLD_MS,
      deadlineMs: 1_000,
      queuedMs: bench.nowMs,
      resolve,
      reject,
    })
  );
}

async function mounted(): Promise<{ bench: WriterFixture; writer: PageWriter }> {
  const bench = new WriterFixture();
  const waiting = wait(bench);
  bench.commit();
  return { bench, writer: await waiting };
}

Deno.test("ClaimedWriter immediately rejects other writes, naming the holder, until it is closed", async () => {
  const bench = new WriterFixture();
  const before = bench.write("before");
  const waiting = wait(bench);
  const behind = bench.write("behind");
  await bench.answer();
  const rejected = { code: "database_mounted", message: /to main: a program has mounted it .* for 15 s/ };
  await rejects(behind, rejected);
  await rejects(bench.write("later"), rejected);
  bench.commit();
  await before;
  const writer = await waiting;
  equal(bench.closedSessions, 1, "an open session would miss the mount's pages");

  const { index, term, committed } = await writer.commit(writer.index, PAGES, 1_000);
  deepStrictEqual([index, term], [2, 1]);
  await rejects(async () => await writer.commit(writer.index, PAGES, 1_000), /another commit is in progress/);
  bench.commit();
  await committed;
  equal(writer.index, 2);
  await rejects(async () => await writer.commit(1, PAGES, 1_000), /made at index 1: the database is at 2/);

  writer.close();
  await rejects(async () => await writer.commit(2, PAGES, 1_000), {
    code: "not_found",
    message: /no longer mounted/,
  });
  void bench.write("after");
  deepStrictEqual(bench.names(1), ["after"]);
});

Deno.test("ClaimedWriter ends a mount that is not renewed and rejects its late commit", async () => {
  const { bench, writer } = await mounted();
  bench.nowMs = HOLD_MS - 1;
  bench.writer.expire(bench.nowMs);
  writer.renew(HOLD_MS);
  bench.nowMs = HOLD_MS * 2 - 2;
  bench.writer.expire(bench.nowMs);
  equal(writer.isOpen, true);
  bench.nowMs++;
  bench.writer.expire(bench.nowMs);
  equal(writer.isOpen, false);
  void bench.write("a");
  equal(bench.sent.length, 1);
  await rejects(async () => await writer.commit(writer.index, PAGES, 1_000), { code: "not_found" });
  equal(bench.proposed.length, 0);
});

Deno.test("ClaimedWriter keeps the write lock past its expiry while its commit waits for a majority", async () => {
  const { bench, writer } = await mounted();
  const { committed } = await writer.commit(writer.index, PAGES, 2 * HOLD_MS);
  bench.writer.expire(bench.nowMs = HOLD_MS);
  await rejects(bench.write("early"), { code: "database_mounted" });
  bench.commit();
  await committed;
  bench.writer.expire(bench.nowMs);
  equal(writer.isOpen, false);
});

Deno.test("ClaimedWriter ends the mount after a commit with an unknown outcome", async () => {
  const { bench, writer } = await mounted();
  const { committed } = await writer.commit(writer.index, PAGES, 1_000);
  bench.commit(new NodeError("commit_unknown", "No majority"));
  await rejects(committed, { code: "commit_unknown" });
  equal(writer.isOpen, false);
  void bench.write("a");
  equal(bench.sent.length, 1);
});

Deno.test("ClaimedWriter reports a retryable timeout if the claim expires before it begins", async () => {
  const bench = new WriterFixture();
  const waiting = wait(bench);
  bench.nowMs = HOLD_MS;
  bench.writer.expire(bench.nowMs);
  bench.commit();
  await rejects(waiting, { code: "timeout", retry: "safe" });
});

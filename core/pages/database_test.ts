import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { newestAt, pageIndexOf } from "../../tests/support/page_index_of.ts";
import { NodeError } from "../base/errors.ts";
import { Database } from "./database.ts";
import { decodeEntryBody, encodePages, type PagesBody } from "./entry_body.ts";

const PAGE = 512;

function body(pageNumbers: readonly number[], pageCount: number): PagesBody {
  const frames = pageNumbers.map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(PAGE) }));
  const [bytes] = encodePages(frames, {
    databaseId: 1,
    pageSize: PAGE,
    pageCount,
    wallMs: 0,
    entryBytesMax: 1e6,
  });
  return decodeEntryBody(bytes!) as PagesBody;
}

function append(database: Database, index: number, pageNumbers = [1], pageCount = 1): void {
  database.append(index, body(pageNumbers, pageCount), index * 1_000);
}

Deno.test("Database: changes that an open view kept out of a checkpoint count toward the next one", () => {
  const database = new Database(1, "main", PAGE, true);
  append(database, 2, [1, 2], 2);
  database.publish(2);
  const view = database.openView();
  append(database, 3, [2], 2);
  database.publish(3);
  strictEqual(database.oldestView, 2);
  database.checkpointed({ index: 2, pageCount: 2 });
  strictEqual(database.bytesSinceCheckpoint, PAGE);
  view.close();
  strictEqual(database.oldestView, 3);
  database.checkpointed({ index: 3, pageCount: 2 });
  strictEqual(database.bytesSinceCheckpoint, 0);
});

Deno.test("Database rejects an older checkpoint, and closing a view twice", () => {
  const database = new Database(1, "main", PAGE, true);
  append(database, 2);
  database.publish(2);
  database.checkpointed({ index: 2, pageCount: 1 });
  throws(() => database.checkpointed({ index: 1, pageCount: 1 }), /went back/);
  const view = database.openView();
  view.close();
  throws(() => view.close(), /View of main closed twice/);
});

Deno.test("Database serves retained history and rejects older views", () => {
  const shared = { historyFrom: 3, held: new Set<Database>(), uncopied: new Map() };
  const database = new Database(1, "main", PAGE, true, undefined, shared);
  for (let index = 2; index <= 6; index++) append(database, index);
  database.publish(6);
  strictEqual(database.oldestNeeded, 3);
  strictEqual(database.openView(3).index, 3);
  strictEqual(database.openView(50).index, 6);
  shared.historyFrom = 5;
  strictEqual(database.oldestNeeded, 3, "the open view");
  strictEqual(database.expireBefore(5), 1);
  strictEqual(database.releaseHistory(), 5);
  throws(() => database.openView(4), (error) => error instanceof NodeError && error.code === "view_expired");
});

Deno.test("Database: a view holds the log even after a checkpoint has copied its pages (promise 3)", () => {
  const database = new Database(1, "main", PAGE, true);
  append(database, 2);
  database.publish(2);
  const first = database.oldestPosition!;
  const view = database.openView();
  database.checkpointed({ index: 2, pageCount: 1 });
  strictEqual(database.oldestPosition, undefined);
  strictEqual(database.neededPosition, first);
  view.close();
  strictEqual(database.neededPosition, Infinity);
});

Deno.test("Database: views that hold too much of the log expire, and a new view shows the same state", () => {
  const database = new Database(1, "main", PAGE, true);
  append(database, 2);
  database.publish(2);
  const position = database.oldestPosition!;
  const view = database.openView();
  database.checkpointed({ index: 2, pageCount: 1 });
  const later = database.openView();
  deepStrictEqual([database.expireHolding(position), database.expireHolding(position + 1)], [0, 1]);
  throws(
    () => view.requireRetained(),
    (error) => error instanceof NodeError && error.code === "view_expired",
  );
  view.close();
  later.requireRetained();
  strictEqual(database.neededPosition, Infinity);
  strictEqual(database.openView(2).index, 2);
});

Deno.test("Database: the log may begin in the middle of a checkpointed transaction", () => {
  const database = new Database(1, "main", PAGE, true, { index: 5, pageCount: 2 });
  const continued = { ...body([1], 0), first: false, last: false };
  database.append(4, continued, 400);
  database.append(5, { ...continued, last: true }, 500);
  // The first entry of this transaction is missing. That is harmless if the transaction was abandoned, so the
  // error is thrown only when the transaction's last entry arrives.
  database.append(6, continued, 600);
  strictEqual(database.oldestPosition, undefined);
  throws(() => database.append(7, { ...continued, last: true }, 700), /whose beginning is missing/);
});

Deno.test("Database: a checkpoint in the middle of a multi-entry transaction loses none of its pages", () => {
  const database = new Database(1, "main", PAGE, true, { index: 5, pageCount: 1 });
  const parts = encodePages([1, 2].map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(PAGE) })), {
    wallMs: 0,
    databaseId: 1,
    pageSize: PAGE,
    pageCount: 2,
    entryBytesMax: 1,
  });
  const [first, last] = parts.map((part) => decodeEntryBody(part) as PagesBody);
  database.append(5, first!, 500);
  database.append(6, last!, 600);
  deepStrictEqual(newestAt(pageIndexOf(database), 6).pageNumbers, [1, 2]);
});

Deno.test("Database: truncation restores a transaction that the lost entries completed, replaced or aborted", () => {
  const [first, last] = encodePages(
    [1, 2].map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(PAGE) })),
    { wallMs: 0, databaseId: 1, pageSize: PAGE, pageCount: 2, entryBytesMax: 1 },
  ).map((part) => decodeEntryBody(part) as PagesBody);
  const tails: Record<string, (database: Database) => void> = {
    ended: (database) => void database.append(6, last!, 600),
    replaced: (database) => append(database, 6),
    "made void": (database) => void database.voidOpenTransaction(6),
    "made void, and then others": (database) => {
      database.voidOpenTransaction(6);
      append(database, 7);
      database.append(8, first!, 800);
    },
  };
  for (const [what, tail] of Object.entries(tails)) {
    const database = new Database(1, "main", PAGE, true);
    database.append(5, first!, 500);
    database.publish(5);
    tail(database);
    database.dropFrom(6);
    database.append(6, last!, 650);
    const { positions } = newestAt(pageIndexOf(database), 6);
    deepStrictEqual([...positions], [500, 650].map((at) => at + 40 + 16), what);
    database.publish(6);
  }
});

Deno.test("Database rejects views older than an interrupted checkpoint, whose pages may be in the file", () => {
  const database = new Database(1, "main", PAGE, true, { index: 2, pageCount: 1, copiedThrough: 4 });
  for (const index of [3, 4, 5]) append(database, index);
  database.publish(5);
  for (const index of [2, 3]) throws(() => database.openView(index), { code: "view_expired" });
  strictEqual(database.openView(4).index, 4);
});

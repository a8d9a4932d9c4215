import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ArchiveObjects, siteOf } from "../../tests/support/scripted_archive.ts";
import { decodeDropNote, encodeDropNote } from "./drop_note.ts";
import { decodeProgress, encodeProgress, listProgressNotes, noProgress } from "./progress.ts";

const MARK = { index: 1, epoch: 2, hash: 3 };
const encode = (value: object) => new TextEncoder().encode(JSON.stringify(value));
const withEachFieldNull = (value: object) => Object.keys(value).map((field) => ({ ...value, [field]: null }));

Deno.test("decodeProgress() returns a whole note of this version, and nothing else", () => {
  const { machine: _, ...site } = siteOf("a");
  const full = { ...noProgress("id"), reach: MARK, complete: MARK, writer: { nodeId: 1, site } };
  for (const note of [noProgress("id"), full]) deepStrictEqual(decodeProgress(encodeProgress(note)), note);
  for (
    const change of [
      ...[{ version: 2 }, { index: "1" }, { check: null }, { writer: {} }, { complete: {} }],
      ...withEachFieldNull(full.check).map((check) => ({ check })),
      ...withEachFieldNull(MARK).map((reach) => ({ reach })),
      ...withEachFieldNull(site).map((site) => ({ writer: { nodeId: 1, site } })),
    ]
  ) {
    strictEqual(
      decodeProgress(encode({ version: 1, ...full, ...change })),
      undefined,
      JSON.stringify(change),
    );
  }
});

Deno.test("listProgressNotes() ignores other objects", async () => {
  const store = new ArchiveObjects();
  for (const number of [16, 9]) store.setProgress(number);
  store.set("_walraft/progress/other");
  deepStrictEqual((await listProgressNotes(store)).map(({ number }) => number), [9, 16]);
});

Deno.test("decodeDropNote() returns a whole note of this version, and nothing else", () => {
  const note = { index: 1, timeMs: 2, last: 3 };
  for (const each of [note, { ...note, origin: { clusterHash: 4, index: 1 } }]) {
    deepStrictEqual(decodeDropNote(encodeDropNote(each)), each);
  }
  for (const bytes of [undefined, ...withEachFieldNull({ version: 1, ...note }).map(encode)]) {
    strictEqual(decodeDropNote(bytes), undefined);
  }
});

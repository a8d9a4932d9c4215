import { deepStrictEqual, match, strictEqual, throws } from "node:assert/strict";
import { TracedDisk } from "../../tests/support/traced_disk.ts";
import { crc32 } from "../codec/crc32.ts";
import { UnknownFormatError } from "./corruption.ts";
import { decodeState, encodeState } from "./hard_state.ts";
import { chainHashOfBody, encodeNote, isNote, readRecordHeader, writeRecordHeader } from "./record.ts";
import { decodeSegmentHeader, encodeSegmentHeader, listLogFiles, segmentPath } from "./segment_header.ts";

const RECORD = {
  type: 2,
  bodyLength: 3,
  bodyCrc: 4,
  index: 2 ** 32 + 5,
  term: 6,
  syncedIndex: 7,
  commitIndex: 8,
  hash: 9,
  position: 16,
} as const;
const RECORD_HEX =
  "77524c72 0100 02 00 03000000 04000000 0500000001000000 0600000000000000 0700000000000000" +
  "0800000000000000 09000000 1000000000000000";
const SEGMENT_HEX =
  `77524c73 0100 0100 ${"aa".repeat(16)} 0300000000000000 0400000000000000 0500000000000000` +
  "06000000 0700000000000000";

const hex = (text: string) => Uint8Array.fromHex(text.replaceAll(" ", ""));

/** Returns a header with a correct checksum, after the bytes at `offset` are replaced. */
function checked(text: string, offset = 0, replacement = ""): Uint8Array {
  const bytes = hex(`${text} 00000000`);
  bytes.set(hex(replacement), offset);
  new DataView(bytes.buffer).setUint32(60, crc32(bytes.subarray(0, 60)), true);
  return bytes;
}

const readRecord = (bytes: Uint8Array) => readRecordHeader(bytes, new DataView(bytes.buffer), 0, 16);

Deno.test("a record header has the documented layout, and invalid values fail despite its checksum", () => {
  const bytes = new Uint8Array(64).fill(0xff);
  writeRecordHeader(bytes, new DataView(bytes.buffer), 0, RECORD);
  deepStrictEqual([bytes, readRecord(bytes)], [checked(RECORD_HEX), RECORD]);
  strictEqual(typeof readRecord(checked(RECORD_HEX, 8, "00000004")), "object");
  for (
    const [offset, value] of [
      [0, "00"],
      [8, "01000004"],
      [16, "0000000000"],
      [24, "00"],
      [39, "01"],
      [47, "01"],
      [52, "18"],
    ] as const
  ) {
    strictEqual(typeof readRecord(checked(RECORD_HEX, offset, value)), "string", `${offset}`);
  }
  match(String(readRecord(bytes.slice(0, 63))), /ends inside/);
  for (const [offset, value] of [[4, "02"], [6, "03"], [7, "01"]] as const) {
    throws(() => readRecord(checked(RECORD_HEX, offset, value)), UnknownFormatError);
  }
  const chained = hex("01000000 02000000 0300000000000000 0400000000000000 05000000 06000000");
  strictEqual(chainHashOfBody(1, 3, 4, 2, 5, 6), crc32(chained));
});

Deno.test("an end note is an empty record with index 1, after the first entry", () => {
  const note = { ...RECORD, type: 0, bodyLength: 0, bodyCrc: 0, index: 1, commitIndex: 0 } as const;
  deepStrictEqual(readRecord(encodeNote({ index: 7, term: 6, hash: 9 }, 16)), note);
  const results = [
    isNote(note, 2),
    isNote(note, 1),
    isNote({ ...note, index: 2 }, 3),
    isNote({ ...note, bodyLength: 1 }, 2),
  ];
  deepStrictEqual(results, [true, false, false, false]);
});

Deno.test("a segment header has the documented layout, and a newer version is not corruption", () => {
  const base = { index: 2, term: 4, hash: 6 };
  const header = { base, startPosition: 5, syncedIndex: 7, beginsLog: true, clusterId: hex("aa".repeat(16)) };
  const bytes = encodeSegmentHeader(header);
  deepStrictEqual([bytes, decodeSegmentHeader(bytes)], [checked(SEGMENT_HEX), header]);
  for (const invalid of [bytes.slice(0, 63), checked(SEGMENT_HEX, 0, "00"), bytes.with(24, 9)]) {
    strictEqual(typeof decodeSegmentHeader(invalid), "string");
  }
  for (const offset of [4, 6]) {
    throws(() => decodeSegmentHeader(checked(SEGMENT_HEX, offset, "02")), UnknownFormatError);
  }
});

Deno.test("the hard state has the documented layout, and a newer version is not corruption", () => {
  const state = {
    hardState: { term: 1, vote: 2 },
    base: { index: 3, term: 4, hash: 5, membership: hex("06") },
  };
  const file = (head: string, trailer = "") => {
    const body = hex(
      `0100000000000000 0200000000000000 0300000000000000 0400000000000000 05000000 01000000 06${trailer}`,
    );
    const checksum = new Uint32Array([crc32(body, crc32(hex(head)))]);
    return new Uint8Array([...hex(head), ...new Uint8Array(checksum.buffer), ...body]);
  };
  deepStrictEqual(
    [encodeState(state), decodeState(file("77527374 0100 0000", "ff"))],
    [file("77527374 0100 0000"), state],
  );
  throws(() => decodeState(file("77527374 0200 0000")), UnknownFormatError);
  throws(() => decodeState(file("00527374 0100 0000")), { name: "DamageError" });
});

Deno.test("listLogFiles() leaves out the files that the log did not write", () => {
  const disk = new TracedDisk();
  const own = [segmentPath(1, 2), "raft/log/tail.tmp"];
  for (
    const path of [
      ...own,
      `${own[0]}.bak`,
      "raft/log/1-2.seg",
      segmentPath(2 ** 53, 1),
      segmentPath(1, 2 ** 53),
    ]
  ) {
    disk.putFile(path, new Uint8Array(0));
  }
  deepStrictEqual(listLogFiles(disk), own);
});

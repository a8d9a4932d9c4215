import { deepStrictEqual } from "node:assert/strict";
import { UnreplicatedDatabases } from "./unreplicated_databases.ts";

const WAL_HEADER = Uint8Array.fromHex("377f0682002de218");

Deno.test("UnreplicatedDatabases names ten databases per hour, and each of them once", () => {
  let nowMs = 0;
  const named: string[] = [];
  const databases = new UnreplicatedDatabases(
    (message) => named.push(/\d+|more/.exec(message)![0]),
    () => nowMs,
  );
  const writeAll = () => {
    for (let i = 0; i < 13; i++) databases.noteWrite(WAL_HEADER, () => `${i}-wal`);
  };
  databases.noteWrite(WAL_HEADER, () => undefined);
  databases.noteWrite(WAL_HEADER, () => "99-wal.copy");
  writeAll();
  nowMs = 3_599_999;
  writeAll();
  deepStrictEqual(named.splice(0).join(" "), "0 1 2 3 4 5 6 7 8 9 more");
  nowMs++;
  writeAll();
  deepStrictEqual(named, ["10", "11", "12"]);
});

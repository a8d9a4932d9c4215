/** The stored forms of a paused database. */
import { deepStrictEqual } from "node:assert/strict";
import { decodeHeader, encodeHeader } from "../../core/archive/ltx/header.ts";
import { decodeCatalog, encodeCatalog } from "../../core/pages/catalog.ts";
import {
  decodeEntryBody,
  encodeActivate,
  encodeResume,
  encodeRollback,
} from "../../core/pages/entry_body.ts";

const reference = { wallMs: 1_795_219_200_123, databaseId: 2 };
const rollback = { ...reference, name: "main", keepAs: "old", isPaused: true } as const;
const names = [{ name: "copy", from: 40, isPaused: true, resumedAt: 41 }] as const;
const catalog = { index: 50, databases: [{ id: 2, name: "copy", pageSize: 4096, visibleFrom: 40, names }] };
const file = { pageSize: 4096, pageCount: 3, first: 1, last: 1, timeMs: reference.wallMs };
const header = { ...file, index: 40, clusterHash: 7, databaseId: 2, isPaused: true } as const;

const FORMS = {
  activate_body: [
    encodeActivate({ ...reference, isPaused: true }),
    decodeEntryBody,
    { kind: "activate", ...reference, isPaused: true },
  ],
  rollback_body: [encodeRollback(rollback), decodeEntryBody, { kind: "rollback", ...rollback }],
  resume_body: [encodeResume(reference), decodeEntryBody, { kind: "resume", ...reference }],
  catalog: [encodeCatalog(catalog), decodeCatalog, catalog],
  archive_header: [encodeHeader(header), decodeHeader, header],
} as const;

for (const [name, [encoded, decode, value]] of Object.entries(FORMS)) {
  Deno.test(`the ${name} of a paused database matches its golden file`, () => {
    const kept = Uint8Array.fromHex(
      Deno.readTextFileSync(new URL(`paused/${name}.hex`, import.meta.url)).trim(),
    );
    deepStrictEqual(encoded, kept);
    deepStrictEqual(decode(kept), value);
  });
}

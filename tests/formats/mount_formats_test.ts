/** Golden files for the mount protocol, the peer calls that carry it, the tables of leases and records, and the mark. */
import { deepEqual, equal } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { ownerId } from "../../core/base/mounts/mount_owner.ts";
import { saveAccess } from "../../core/group/mounts/access_table.ts";
import { saveLeases } from "../../core/group/mounts/lease_table.ts";
import { encodeRecord, saveRecords } from "../../core/group/mounts/record_table.ts";
import { encodeRequest } from "../../core/node/calls/peer_calls.ts";
import { mountCalls } from "../../core/node/mount_calls.ts";
import { emptyDatabasePage } from "../../core/pages/database_header.ts";
import { addMark, presentToMount } from "../../core/pages/external_mark.ts";
import type { Mounts } from "../../core/service/mounts.ts";
import { encodeMessage } from "../../net/common/mount_messages.ts";
import { TRANSIENT_TABLES } from "../../core/base/tables/transient_tables.ts";
import { MountRoutes } from "../../net/protocols/mount/mount_routes.ts";
import { appFixture, bodyBytes, request } from "../support/http_fixture.ts";
import { directoryRequest, RECORD } from "../support/mounted_file.ts";

const OWNED = { owner: "2.ab:shop", database: "shop" };
const STATE = { fence: "2.1", version: 7, pageSize: 512, pageCount: 3 };
const PAGES = Uint8Array.of(1, 2, 3);
/** Each method's fields, and the leader's response. */
const CALLS: Record<string, readonly [object, unknown]> = {
  nodes: [{}, null],
  renew: [{ owner: OWNED.owner }, null],
  release: [{ owner: OWNED.owner }, null],
  fence: [OWNED, STATE],
  read: [{ ...OWNED, version: 7, first: 2, count: 1 }, PAGES],
  commit: [{ ...OWNED, ...STATE, number: 0, isLast: false, pageNumbers: [2] }, 7],
};

const REPORT = { position: 5, setAside: 2 };
const DIRECTORY_CALLS: typeof CALLS = {
  "acquire-directory": [
    { ...directoryRequest("web1"), changesRecord: true, ...REPORT },
    { owner: OWNED.owner, leaseMs: 10_000 },
  ],
  record: [{ owner: OWNED.owner, record: RECORD }, null],
  renew: [{ owner: OWNED.owner, ...REPORT }, null],
};

const ACCESS = { path: "/srv/data.db", mode: 0o640, uid: 1000, gid: 100 };
const ACCESS_CALLS: typeof CALLS = { access: [{ ...OWNED, access: ACCESS }, ACCESS] };

async function exchange(
  method: string,
  body: Uint8Array,
  type = "application/vnd.walraft.mount",
  result?: unknown,
) {
  const peerCalls: string[] = [];
  const atLeader = (name: string, fields: never, timeoutMs: number): unknown => {
    peerCalls.push(`${name} ${encodeRequest(fields, timeoutMs).toHex()}`);
    return result ?? (CALLS[method] ?? DIRECTORY_CALLS[method] ?? ACCESS_CALLS[method])![1];
  };
  const calls = mountCalls(
    { calls: { atLeader }, ticker: { watch() {} }, options: { clock: { nowMs: () => 0 } } } as never,
  );
  const node = { ...calls, clusterId: "c", runsHere: () => true, httpAddresses: () => ["db1:4001"] };
  const { app } = appFixture({ extensions: [new MountRoutes({ nodeFor: () => node as never })] });
  const response = await app(
    request({ target: `/mount/1/${method}`, headers: { "content-type": type }, body }),
  );
  const { status, headers } = response;
  return { request: body.toHex(), peerCalls, status, headers, response: (await bodyBytes(response)).toHex() };
}

Deno.test("the formats of mounts match v12/mount.json", async () => {
  // Only mounts without `--files` sent `acquire`, and wrote version 1 of the mark.
  const { acquire: _, markedHeader, ...golden } = JSON.parse(
    Deno.readTextFileSync(new URL("v12/mount.json", import.meta.url)),
  );
  const header = Uint8Array.fromHex(markedHeader);
  presentToMount(header);
  equal(header.toHex(), emptyDatabasePage(512).fill(1, 18, 20).subarray(0, 100).toHex());
  const leaseTable = saveLeases([], "")[0]!.sql.replace(/\s+/g, " ");
  equal(leaseTable.split(" ")[5], TRANSIENT_TABLES.mountLeases);
  const formats: Record<string, unknown> = { leaseTable };
  for (const [method, [fields]] of Object.entries(CALLS)) {
    const parts = encodeMessage({ ...fields, timeoutMs: 900 }, method === "commit" ? PAGES : undefined);
    formats[method] = await exchange(method, Buffer.concat(parts));
  }
  deepEqual(formats, golden);
});

Deno.test("the formats of mounts with --files match v13/mount_record.json", async () => {
  const header = emptyDatabasePage(512).fill(1, 18, 20).subarray(0, 100);
  addMark(header);
  const formats: Record<string, unknown> = {
    markedHeader: header.toHex(),
    recordTable: saveRecords([])[0]!.sql.replace(/\s+/g, " "),
    storedRecord: encodeRecord({ ...RECORD, excludes: RECORD.excludes.toReversed() }),
    owner: ownerId("2.ab", ["files", "shop"]),
  };
  for (const [method, [fields]] of Object.entries(DIRECTORY_CALLS)) {
    formats[method] = await exchange(method, encodeMessage({ ...fields, timeoutMs: 900 })[0]!);
  }
  deepEqual(formats, JSON.parse(Deno.readTextFileSync(new URL("v13/mount_record.json", import.meta.url))));
});

Deno.test("the formats of a named database's mode match v13/mount_access.json", async () => {
  const [create, insert] = saveAccess("shop", ACCESS);
  equal(create!.sql.split(" ")[5], TRANSIENT_TABLES.mountAccess);
  const call = (fields: object) => exchange("access", encodeMessage({ ...fields, timeoutMs: 900 })[0]!);
  const formats = {
    table: create!.sql.replace(/\s+/g, " "),
    row: insert!.parameters,
    read: await call(OWNED),
    write: await call(ACCESS_CALLS.access![0]),
  };
  deepEqual(formats, JSON.parse(Deno.readTextFileSync(new URL("v13/mount_access.json", import.meta.url))));
  for (const wrong of [{ mode: 0o4755 }, { uid: -1 }, { path: 1 }, { path: "x".repeat(5_000) }]) {
    equal((await call({ ...OWNED, access: { ...ACCESS, ...wrong } })).status, 400);
  }
});

Deno.test("the report of unprotected databases matches v15/mount_report.json", async () => {
  const renew = (unprotected: unknown) =>
    exchange("renew", encodeMessage({ owner: OWNED.owner, ...REPORT, unprotected, timeoutMs: 900 })[0]!);
  const golden = new URL("v15/mount_report.json", import.meta.url);
  deepEqual(await renew(["a.db", "b/c.db"]), JSON.parse(Deno.readTextFileSync(golden)));
  for (const wrong of ["a.db", [1], ["x".repeat(5_000)], Array(11).fill("a.db")]) {
    equal((await renew(wrong)).status, 400);
  }
});

Deno.test("a lease that follows an expired one matches v16/mount_lease.json", async () => {
  const granted: Awaited<ReturnType<Mounts["acquireMount"]>> = {
    owner: OWNED.owner,
    leaseMs: 10_000,
    followsExpiry: true,
  };
  const body = encodeMessage({ ...directoryRequest("web1"), timeoutMs: 900 })[0]!;
  const { response } = await exchange("acquire-directory", body, undefined, granted);
  deepEqual(
    { response },
    JSON.parse(Deno.readTextFileSync(new URL("v16/mount_lease.json", import.meta.url))),
  );
});

Deno.test("a malformed mount call is rejected", async () => {
  const valid = encodeMessage({ ...OWNED, timeoutMs: 900 })[0]!;
  for (
    const body of [
      valid.subarray(0, 2),
      valid.subarray(0, 9),
      valid.with(1, 9),
      encodeMessage(null as never)[0]!,
    ]
  ) {
    equal((await exchange("fence", body)).status, 400);
  }
  equal((await exchange("acquire-directory", valid)).status, 400);
  for (
    const wrong of [
      null,
      { ...RECORD, excludes: [1] },
      { ...RECORD, named: [null] },
      { ...RECORD, database: 1 },
    ]
  ) {
    const body = encodeMessage({ ...directoryRequest("web1"), directory: wrong, timeoutMs: 900 })[0]!;
    equal((await exchange("acquire-directory", body)).status, 400);
  }
  equal((await exchange("fence", valid, "text/plain")).status, 415);
  equal((await exchange("unknown", valid)).status, 404);
});

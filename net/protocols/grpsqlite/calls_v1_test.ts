import { deepStrictEqual, rejects } from "node:assert/strict";
import { xxhash3 } from "hash-wasm";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { CallsV1 } from "./calls_v1.ts";
import { GrpcStatus } from "./grpc_status.ts";
import { PageWriters } from "./page_writers.ts";

const CALLER = { address: "here", isAdmitted: false };

Deno.test("CallsV1 handles missing files, reads past the end and PRAGMAs as the VFS expects", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock);
  const calls = new CallsV1({ clock, writers: new PageWriters(cluster.node(1), access) }, access);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const { context } = await calls.GetCapabilities({ clientToken: "", readonly: true });
  const fileOf = (fileName: string) => ({ context, leaseId: "", database: "main", fileName });
  const sizeOf = async (name: string) => (await cluster.finish(calls.GetFileSize(fileOf(name), CALLER))).size;
  const read = async (name: string, offset: number, checksum = 0n) => {
    const request = { ...fileOf(name), offset, length: 4_096, timeMillis: 0, checksum };
    return (await cluster.finish(calls.Read(request, CALLER))).data;
  };

  const size = await sizeOf("folder/main");
  deepStrictEqual(size, 8_192);
  const zeros = new Uint8Array(4_096);
  deepStrictEqual(await read("folder/main", size), zeros, "a short read would look like a corrupt file");
  const page = await read("folder/main", 0);
  const known = BigInt(`0x${await xxhash3(page)}`);
  deepStrictEqual(
    await read("folder/main", 0, known),
    new Uint8Array(0),
    "a page that the client has cached is not resent",
  );
  deepStrictEqual(await read("folder/main", 0, known + 1n), page);
  for (const missing of ["folder/main-journal", "folder/main-wal", ""]) {
    deepStrictEqual([await sizeOf(missing), await read(missing, 0)], [0, zeros], missing);
  }
  // Deleting a missing journal must succeed, or SQLite fails the commit.
  await calls.Delete(fileOf("folder/main-journal"));
  await calls.Delete(fileOf("folder/main-journal"));
  await rejects(calls.Delete(fileOf("folder/main")), { status: GrpcStatus.invalidArgument });
  // After VACUUM, the client sends Truncate with the size that the database already has.
  await cluster.finish(calls.Truncate({ ...fileOf("folder/main"), size }, CALLER));
  await rejects(cluster.finish(calls.Truncate({ ...fileOf("folder/main"), size: 4_096 }, CALLER)));
  // SQLite skips a PRAGMA if the server returns any result, even an empty one.
  const pragma = { ...fileOf("folder/main"), pragmaName: "user_version", pragmaValue: "" };
  await rejects(calls.Pragma(pragma), { status: GrpcStatus.notFound });
  calls.clients.close();
  await cluster.close();
});

/** Tests encryption, Object Lock and virtual-hosted addresses against MinIO with a self-signed certificate. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { AwsV4Signer } from "aws4fetch";
import { LIMITS } from "../../core/base/limits.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import { SystemRandom } from "../../core/host/system_random.ts";
import type { ArchiveEncryption } from "../../net/common/object_stores/archive_encryption.ts";
import { openStore } from "../../net/common/object_stores/open_store.ts";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";
import { selfSigned } from "../support/self_signed.ts";
import { addItem, archived, clientOf, items } from "./restore_command.ts";

const [OLD_KEY, NEW_KEY] = [1, 2].map((byte) => new Uint8Array(32).fill(byte).toBase64()) as [string, string];
const SMALL = [new Uint8Array([1, 2, 3])];
const LARGE = [new Uint8Array(LIMITS.archivePieceBytesMax), ...SMALL];
const customer = (...keys: string[]): ArchiveEncryption => ({ kind: "customer", keys });
const KMS: ArchiveEncryption = { kind: "kms", keyId: "archive-key" };
const ignore = isMinioMissing;

const minio = ignore ? undefined! : await Minio.start({
  tls: await selfSigned(),
  variables: { MINIO_KMS_SECRET_KEY: `archive-key:${OLD_KEY}` },
});
addEventListener("unload", () => minio?.[Symbol.dispose]());

function open(url: string, encryption?: ArchiveEncryption, environment = minio.environment) {
  return openStore(
    url,
    { clock: new SystemClock(), random: new SystemRandom(), encryption },
    {
      variable: (name) => environment[name],
      readFile: (path) => path === environment.AWS_CA_BUNDLE ? Deno.readTextFileSync(path) : undefined,
    },
  );
}

/** Sends a request that walraft itself never sends, and returns the response headers. */
async function send(method: string, path: string, headers: Record<string, string> = {}, body = "") {
  const { AWS_ENDPOINT_URL_S3, AWS_ACCESS_KEY_ID = "", AWS_SECRET_ACCESS_KEY = "" } = minio.environment;
  const keys = { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY, service: "s3" };
  const signed = await new AwsV4Signer({ ...keys, method, url: AWS_ENDPOINT_URL_S3 + path, headers }).sign();
  const response = await minio.fetch(signed.url, { method, headers: signed.headers, body });
  assert.equal(response.status, 200, await response.text());
  return response.headers;
}

Deno.test("SSE-C objects need their key, and stay readable after a key rotation", { ignore }, async () => {
  const url = `${minio.url}/keys`;
  await open(url).put("plain", SMALL, 0);
  await open(url, customer(OLD_KEY)).put("old", SMALL, 0);
  const store = open(url, customer(NEW_KEY, OLD_KEY));
  assert.equal(await store.put("new", LARGE, 0), true);
  for (const name of ["plain", "old", "new"]) {
    assert.equal(await store.put(name, [new Uint8Array(5)], 0), false, name);
    assert.deepEqual(await store.get(name, { last: 3 }), SMALL[0], name);
  }
  assert.equal(await store.get("missing"), undefined);
  await assert.rejects(open(url).get("old"), /pass the archive's key with --archive-key-file/);
  await assert.rejects(open(url, customer(OLD_KEY)).get("new"), /check that --archive-key-file contains/);
});

Deno.test("SSE-KMS encrypts small and large objects, which need no key to read", { ignore }, async () => {
  for (const [name, chunks] of Object.entries({ small: SMALL, large: LARGE })) {
    await open(`${minio.url}/kms`, KMS).put(name, chunks, 0);
    assert.equal((await send("HEAD", `/archive/kms/${name}`)).get("x-amz-server-side-encryption"), "aws:kms");
    assert.deepEqual(await open(`${minio.url}/kms`).get(name, { last: 3 }), SMALL[0]);
  }
});

Deno.test(
  "S3Store writes and removes objects in a versioned bucket with Object Lock",
  { ignore },
  async () => {
    await send("PUT", "/locked", { "x-amz-bucket-object-lock-enabled": "true" });
    const rule =
      "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
      "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    await send("PUT", "/locked?object-lock", {}, rule);
    const store = open("s3://locked");
    assert.deepEqual([await store.put("a", LARGE, 0), await store.put("a", SMALL, 0)], [true, false]);
    assert.equal((await send("HEAD", "/locked/a")).get("x-amz-object-lock-mode"), "COMPLIANCE");
    await store.remove(["a"]);
    assert.deepEqual([await store.get("a"), await Array.fromAsync(store.list(""))], [undefined, []]);
    assert.equal(await store.put("a", SMALL, 0), true);
  },
);

Deno.test("S3Store uses virtual-hosted addresses at a custom endpoint", { ignore }, async () => {
  using plain = await Minio.start({ variables: { MINIO_DOMAIN: "localhost" } });
  const { port } = new URL(plain.environment.AWS_ENDPOINT_URL_S3!);
  // Not every system resolves subdomains of localhost, so connect every request directly to MinIO.
  using client = Deno.createHttpClient({ proxy: { transport: "tcp", hostname: "127.0.0.1", port: +port } });
  const [original, hosts] = [globalThis.fetch, new Set<string>()];
  globalThis.fetch = (url: RequestInfo | URL, init?: RequestInit) => {
    hosts.add(new URL(String(url)).hostname);
    return original(url, { ...init, client });
  };
  try {
    const store = open(plain.url, undefined, {
      ...plain.environment,
      AWS_ENDPOINT_URL_S3: `http://localhost:${port}`,
      AWS_S3_ADDRESSING_STYLE: "virtual",
    });
    await store.put("a/b", SMALL, 0);
    assert.deepEqual(await Array.fromAsync(store.listDirectories("")), ["a"]);
    assert.deepEqual([await store.get("a/b"), [...hosts]], [SMALL[0], ["archive.localhost"]]);
  } finally {
    globalThis.fetch = original;
  }
});

for (const encryption of [customer(NEW_KEY), KMS]) {
  const name = `walraft and Litestream restore an archive that is encrypted with a ${encryption.kind} key`;
  Deno.test(name, { ignore: ignore || isLitestreamMissing }, async () => {
    const { environment, directory } = minio;
    const url = `${minio.url}/restore-${encryption.kind}`;
    const [keyFile, config, file] = ["key", "yml", "db"].map((end) =>
      `${directory}/${encryption.kind}.${end}`
    );
    Deno.writeTextFileSync(keyFile!, `${NEW_KEY}\n`);
    const keyFlags = encryption.kind === "kms" ? [] : ["--archive-key-file", keyFile!];
    const kmsFlags = encryption.kind === "kms" ? ["--archive-kms-key", encryption.keyId] : [];
    const flags = ["--archive", url, "--archive-every", "1s", ...keyFlags, ...kmsFlags];
    await using cluster = await ProcessCluster.start(1, flags, undefined, environment);
    const client = clientOf(cluster);
    await addItem(client, "shop", "secret");
    await archived(client, open(url, encryption));
    const words = ["restore", "--url", cluster.nodes[0]!.url, "copy", `${url}/shop`];
    const [first] = await Array.fromAsync(open(url).list("shop/"));
    if (encryption.kind === "customer") {
      await assert.rejects(open(url).get(first!.name), /--archive-key-file/);
    } else {
      const headers = await send("HEAD", `/archive/restore-kms/${first!.name}`);
      assert.equal(headers.get("x-amz-server-side-encryption"), "aws:kms");
    }
    const { code, stderr } = await walraft([...words, ...keyFlags], { env: environment });
    assert.equal(code, 0, stderr);
    assert.deepEqual(await items(client, "copy"), ["secret"]);

    const replica = {
      url: `${url}/shop`,
      endpoint: environment.AWS_ENDPOINT_URL_S3,
      region: environment.AWS_REGION,
      ...(encryption.kind === "customer" ? { "sse-customer-key-path": keyFile } : {}),
    };
    Deno.writeTextFileSync(config!, JSON.stringify({ dbs: [{ path: file, replica }] }));
    const trust = { AWS_CA_BUNDLE: "", SSL_CERT_FILE: environment.AWS_CA_BUNDLE! };
    await litestream(["restore", "-config", config!, file!], { ...environment, ...trust });
    using restored = new DatabaseSync(file!);
    assert.equal(restored.prepare("SELECT value FROM item").get()?.value, "secret");
  });
}

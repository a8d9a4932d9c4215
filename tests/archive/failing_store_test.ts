/**
 * Injects network and storage faults between a real node and MinIO. Writes must continue, and the archive
 * must catch up.
 */
import { deepStrictEqual, match, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { isLitestreamMissing, litestream } from "../support/litestream.ts";
import { isMinioMissing, Minio } from "../support/minio.ts";

type Fault = "none" | "slow" | "503" | "full" | "cut after the body";

const rejection = (status: string, code: string): Uint8Array => {
  const body = `<Error><Code>${code}</Code><Message>${code}</Message></Error>`;
  return new TextEncoder().encode(
    `HTTP/1.1 ${status}\r\ncontent-length: ${body.length}\r\nconnection: close\r\n\r\n${body}`,
  );
};

/** A TCP proxy to the object store that injects faults into LTX file uploads. */
class FaultyProxy implements Disposable {
  fault: Fault = "none";
  struckCount = 0;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #open = new Set<Deno.Conn>();

  constructor(storePort: number) {
    (async () => {
      for await (const client of this.#listener) void this.#serve(client, storePort);
    })().catch(() => {});
  }

  get url(): string {
    return `http://127.0.0.1:${this.#listener.addr.port}`;
  }

  async #serve(client: Deno.Conn, port: number): Promise<void> {
    const ends = [client];
    let fault: Fault = "none";
    const pass = async (
      from: Deno.Conn,
      to: Deno.Conn,
      change: (bytes: Uint8Array) => Promise<Uint8Array>,
    ) => {
      const writer = to.writable.getWriter();
      for await (const bytes of from.readable) await writer.write(await change(bytes));
    };
    try {
      const store = await Deno.connect({ hostname: "127.0.0.1", port });
      ends.push(store);
      for (const end of ends) this.#open.add(end);
      await Promise.race([
        pass(client, store, (bytes) => {
          const head = new TextDecoder("latin1").decode(bytes.subarray(0, 200));
          if (!/^[A-Z]+ \//.test(head)) return Promise.resolve(bytes);
          fault = /^PUT \S+\.ltx/.test(head) ? this.fault : "none";
          // Alter the object name so that the store rejects the upload. The code below replaces the store's
          // error with the injected one.
          if (fault === "503" || fault === "full") bytes[head.indexOf(".ltx") + 1] = "X".charCodeAt(0);
          return Promise.resolve(bytes);
        }),
        pass(store, client, async (bytes) => {
          if (fault !== "none") this.struckCount++;
          if (fault === "cut after the body") throw new Error("cut");
          if (fault === "slow") await sleep(1_500);
          if (fault === "503") return rejection("503 Service Unavailable", "SlowDown");
          return fault === "full" ? rejection("507 Insufficient Storage", "XMinioStorageFull") : bytes;
        }),
      ]);
    } catch {
      // One side disconnected.
    }
    for (const end of ends) this.#close(end);
  }

  #close(end: Deno.Conn): void {
    this.#open.delete(end);
    try {
      end.close();
    } catch {
      // The connection was already closed when its stream ended.
    }
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    for (const end of this.#open) this.#close(end);
  }
}

Deno.test({
  name: "the archive catches up after slow responses, 503s, a full store, dropped connections and an outage",
  ignore: isLitestreamMissing || isMinioMissing,
  async fn() {
    using minio = await Minio.start();
    const endpoint = minio.environment.AWS_ENDPOINT_URL_S3!;
    using way = new FaultyProxy(Number(new URL(endpoint).port));
    const flags = ["--archive", `${minio.url}/all`, "--archive-every", "1s"];
    await using cluster = await ProcessCluster.start(1, flags, undefined, {
      ...minio.environment,
      AWS_ENDPOINT_URL_S3: way.url,
    });
    const node = await cluster.leader();
    const client = connect(node.url);
    const db = client.database("main");
    const archive = async () => (await client.cluster()).archive!;
    const caughtUp = (after: string) =>
      eventually(`the archive is up to date after ${after}`, async () => {
        const { behindMs, problem } = await archive();
        return behindMs === 0 && problem === undefined;
      });
    const write = () => db.execute("INSERT INTO item (value) VALUES (randomblob(20000))");
    await db.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, value)");
    await caughtUp("the start");

    for (const fault of ["slow", "503", "cut after the body", "full"] as const) {
      way.fault = fault;
      way.struckCount = 0;
      await write();
      await eventually(`the store is ${fault}`, () => Promise.resolve(way.struckCount > 0));
      await write();
      if (fault === "full") {
        await eventually(
          "status names the full store",
          async () => (await archive()).problem !== undefined,
        );
        match(
          (await client.health()).trouble[0]?.text ?? "",
          /^changes are not being archived: .*XMinioStorageFull/,
        );
      }
      way.fault = "none";
      await caughtUp(fault);
    }
    await minio.kill();
    await write();
    await eventually("the archive falls behind", async () => (await archive()).behindMs > 2_000);
    await minio.restart();
    await caughtUp("the store's restart");

    const path = `${cluster.directory}/restored.db`;
    await litestream([
      "restore",
      "-o",
      path,
      `${minio.url}/all/main?endpoint=${endpoint}&region=us-east-1&forcePathStyle=true`,
    ], minio.environment);
    const live = await (await fetch(`${node.url}/v1/databases/main/backup`)).bytes();
    ok(live.length > 9 * 20_000);
    deepStrictEqual(await Deno.readFile(path), live);
  },
});

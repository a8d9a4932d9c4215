import type { ServiceError } from "@grpc/grpc-js";
import { GrpcClient } from "./grpc_client.ts";
import { HEAD_BYTES, type Order, type Report, SHARED_BYTES } from "./sqlite_worker.ts";

export interface RemoteOptions {
  readonly port: number;
  /** The version of the protocol and VFS. */
  readonly version: 1 | 2;
  readonly token?: string;
}

/** Runs SQLite in a worker, with a VFS that the server cannot distinguish from gRPSQLite's VFS. */
export class RemoteSqlite {
  /** The names of the gRPC methods called so far. */
  readonly calls: string[] = [];
  readonly #worker = new Worker(new URL("./sqlite_worker.ts", import.meta.url), { type: "module" });
  readonly #shared = new SharedArrayBuffer(SHARED_BYTES);
  readonly #client: GrpcClient;
  #settle: ((report: Report) => void) | undefined;
  #isDead = false;

  constructor(port: number) {
    this.#client = new GrpcClient(port);
    this.#worker.onerror = (event) => {
      event.preventDefault();
      this.#settle?.({ error: event.message });
    };
    this.#worker.onmessage = ({ data }: MessageEvent<Report>) => {
      if ("path" in data) void this.#forward(data.path, data.message);
      else this.#settle?.(data);
    };
  }

  static async start({ port, version, token = "" }: RemoteOptions): Promise<RemoteSqlite> {
    const mounted = new RemoteSqlite(port);
    const wasm = await Deno.readFile(new URL(import.meta.resolve("wa-sqlite/dist/wa-sqlite.wasm")));
    await mounted.#order({ kind: "start", shared: mounted.#shared, version, token, wasm });
    return mounted;
  }

  static async open(path: string, mode: "ro" | "rw", options: RemoteOptions): Promise<RemoteSqlite> {
    const mounted = await RemoteSqlite.start(options);
    try {
      await mounted.open(path, mode);
      return mounted;
    } catch (error) {
      mounted.kill();
      throw error;
    }
  }

  async open(path: string, mode: "ro" | "rw"): Promise<void> {
    await this.#order({ kind: "open", path, readOnly: mode === "ro" });
    if (mode === "rw") await this.run("PRAGMA journal_mode = memory; PRAGMA cache_spill = off");
  }

  /** @returns the rows of all statements */
  run(sql: string): Promise<readonly (readonly unknown[])[]> {
    return this.#order({ kind: "run", sql });
  }

  /** Returns the first column of the first row. */
  async value(sql: string): Promise<unknown> {
    return (await this.run(sql))[0]?.[0];
  }

  async heartbeat(): Promise<void> {
    await this.#order({ kind: "heartbeat" });
  }

  /** Closes the database. Another database can be opened afterward. */
  async close(): Promise<void> {
    await this.#order({ kind: "close" });
  }

  /** Simulates a crash. No further calls are sent, but calls in flight may still arrive. */
  kill(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#worker.terminate();
    this.#client.close();
    this.#settle?.({ error: "killed" });
  }

  [Symbol.dispose](): void {
    this.kill();
  }

  #order(order: Order): Promise<readonly (readonly unknown[])[]> {
    return new Promise((resolve, reject) => {
      this.#settle = (report) => {
        this.#settle = undefined;
        if ("rows" in report) resolve(report.rows);
        else if ("error" in report) reject(new Error(report.error));
      };
      this.#worker.postMessage(order);
    });
  }

  async #forward(path: string, message: Uint8Array): Promise<void> {
    this.calls.push(path.slice(path.lastIndexOf("/") + 1));
    let status = 0;
    let response: Uint8Array;
    try {
      response = await this.#client.call(path, message);
    } catch (error) {
      const { code, details } = error as ServiceError;
      status = code;
      response = new TextEncoder().encode(details);
    }
    if (this.#isDead) return;
    const head = new Int32Array(this.#shared, 0, 3);
    new Uint8Array(this.#shared, HEAD_BYTES).set(response);
    head[1] = status;
    head[2] = response.length;
    Atomics.store(head, 0, 1);
    Atomics.notify(head, 0);
  }
}

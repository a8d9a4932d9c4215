/** These tests start real executor processes. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { MessageFromExecutor, ReadJob } from "../../executor/messages.ts";
import { unpackResponses } from "../../executor/packed_results.ts";
import { scriptFile } from "../../sql/procedures/script_file.ts";
import { engineFiles } from "../../sql/wasm/engine_file.ts";
import type { Executor, StartExecutor } from "../../executor/pool/slots.ts";
import { OWN_VERSION } from "../child_version.ts";
import { DataDirLock } from "../data_dir_lock.ts";
import { ExecutorFile } from "./executor_file.ts";
import { type ExecutorOptions, executorProcesses } from "./executor_process.ts";

const COUNT =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) SELECT count(*) FROM n";

/** An executor that reads an empty database. */
class Reader {
  readonly process: Executor;
  readonly death = Promise.withResolvers<string>();
  readonly #responses = new Map<number, (response: string) => void>();
  #jobId = 0;

  constructor(start: StartExecutor) {
    this.process = start({
      name: "reader-1",
      mayWrite: false,
      onMessage: (message) => this.#onMessage(message),
      onDied: (reason) => this.death.resolve(reason),
    });
  }

  /** The IDs of jobs that the executor handed back without running them. */
  readonly returned = Promise.withResolvers<readonly number[]>();

  /** The first report of a running statement's CPU time. */
  readonly cpuUsed = Promise.withResolvers<number>();

  #onMessage(message: MessageFromExecutor): void {
    if (message.kind === "cpu_used") this.cpuUsed.resolve(message.cpuMs);
    if (message.kind === "reads_returned") this.returned.resolve(message.jobIds);
    if (message.kind !== "read_results") return;
    unpackResponses(message.responses).forEach((outcome, i) => {
      const response = outcome.ok ? new TextDecoder().decode(outcome.value.bytes) : outcome.error.code;
      this.#responses.get(message.jobIds[i]!)!(response);
    });
  }

  get lastJobId(): number {
    return this.#jobId;
  }

  /** Sends the queries in one message. The first message also describes the database. */
  read(...queries: [sql: string, ...parameters: ReadJob["parameters"][]][]): Promise<string>[] {
    const viewIndex = 1;
    const file = { path: undefined, pageSize: 4_096, index: 0, pageCount: 0, hasSums: false };
    const versions = new Float64Array();
    const updates = this.#jobId === 0 ? [{ databaseId: 1, file, versions, keepFrom: viewIndex }] : [];
    const rest = { databaseId: 1, viewIndex, format: "json", rowShape: "arrays", runMsMax: 60_000 } as const;
    const jobs = queries.map(([sql, parameters = []]): ReadJob => ({
      jobId: ++this.#jobId,
      sql,
      parameters,
      ...rest,
    }));
    const responses = jobs.map(({ jobId }) =>
      new Promise<string>((resolve) => this.#responses.set(jobId, resolve))
    );
    this.process.post({ kind: "read", jobs, updates, segments: [] });
    return responses;
  }

  /** Resolves just before the executor starts a statement that would take hours. */
  async runForHours(): Promise<void> {
    const [before] = this.read(["SELECT 1"]);
    this.read([COUNT, [1e12]]);
    await before;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.process.terminate();
    await this.death.promise;
  }
}

async function withDirectory(
  body: (directory: string, start: StartExecutor) => Promise<void>,
  { countMax = 2, prefix = "walraft-executor,", ...options }: Partial<ExecutorOptions> & {
    countMax?: number;
    prefix?: string;
  } = {},
): Promise<void> {
  const dataDirectory = await Deno.makeTempDir({ prefix });
  const program = new URL("../../../main.ts", import.meta.url).href;
  try {
    await body(
      dataDirectory,
      executorProcesses({
        program,
        dataDirectory,
        engine: () => "sqlite-wasm",
        engineFiles: engineFiles(),
        scriptFile: scriptFile(),
        log: ["info", "text"],
        limits: {},
        onFatal: () => {},
        file: new ExecutorFile(dataDirectory, 2 * countMax),
        ...options,
      }),
    );
  } finally {
    await Deno.remove(dataDirectory, { recursive: true });
  }
}

Deno.test("an executor returns results, cancels a job on request, and can be killed during a job (promise 7)", async () => {
  await withDirectory(async (_folder, start) => {
    await using executor = new Reader(start);
    match(await executor.read(["SELECT ? + 1", [2n ** 60n]])[0]!, /1152921504606846977/);
    const [quick, stopped] = executor.read(["SELECT 1"], [COUNT, [1e12]], [COUNT, [10]]);
    // A slow query does not delay results that are already complete.
    match(await quick!, /\[\[1\]\]/);
    // Jobs queued behind the slow query are handed back for other executors.
    deepStrictEqual(await executor.returned.promise, [executor.lastJobId]);
    executor.process.stopJob(executor.lastJobId - 1);
    strictEqual(await stopped, "cancelled");
    await executor.runForHours();
    executor.process.terminate();
    match(await executor.death.promise, /SIGKILL/);
  });
});

Deno.test("a SQL executor can spill, but cannot write to the Raft log or a database file", async () => {
  const program = import.meta.resolve("../../../tests/support/writing_executor.ts");
  const limits = { spillAfterBytes: 65_536, temporaryBytesMax: 262_144, cacheKib: 64 };
  const sort = COUNT.replace(/n$/, "(SELECT 1 FROM n GROUP BY format('%-9000d', i))");
  // A permission cannot name a path with a comma, so that case works like a compiled binary.
  for (const prefix of ["walraft-executor-", "walraft-executor,"]) {
    await withDirectory(async (directory, start) => {
      await using executor = new Reader(start);
      match(await executor.read([sort, [500]])[0]!, /\[\[500\]\]/);
      deepStrictEqual([...Deno.readDirSync(`${directory}/tmp`)], []);
      for (const path of ["db/main.db", "raft/log/1", "tmp/upload"]) {
        match(await executor.read(["SELECT try_write(?)", [`${directory}/${path}`]])[0]!, /NotCapable/);
      }
    }, { program, limits, prefix });
  }
});

Deno.test("an executor reports a statement that computes or sleeps for 100 ms", async () => {
  await withDirectory(async (_folder, start) => {
    for (const sql of [COUNT, "SELECT walraft_mysql_sleep(?)"]) {
      await using executor = new Reader(start);
      const [response] = executor.read([sql, [1e12]]);
      const report = await Promise.race([executor.cpuUsed.promise, response]);
      ok(typeof report === "number" && report >= 100, `${sql}: ${report}`);
    }
  });
});

Deno.test("a start without a free record is reported, and succeeds after an executor has exited", async () => {
  await withDirectory(async (_folder, start) => {
    await using _first = new Reader(start);
    {
      await using _second = new Reader(start);
      strictEqual(
        await new Reader(start).death.promise,
        "did not start: 2 executors are running or still exiting",
      );
    }
    await using third = new Reader(start);
    match(await third.read(["SELECT 7"])[0]!, /\[\[7\]\]/);
  }, { countMax: 1 });
});

Deno.test("a process that cannot be created is reported, and its record is reused", async () => {
  // The operating system rejects an argument of this length.
  const scriptFile = "x".repeat(4_000_000);
  await withDirectory(async (_folder, start) => {
    for (let attempt = 0; attempt < 3; attempt++) {
      await using executor = new Reader(start);
      executor.read(["SELECT 1"]);
      match(await executor.death.promise, /^did not start: .*(?:too long|E2BIG)/);
    }
  }, { countMax: 1, scriptFile });
});

Deno.test("a start names a removed program file, and succeeds once the file is back", async () => {
  const scriptFile = Deno.makeTempFileSync();
  await withDirectory(async (_folder, start) => {
    Deno.removeSync(scriptFile);
    strictEqual(
      await new Reader(start).death.promise,
      `did not start: ${scriptFile} was removed or replaced`,
    );
    Deno.writeTextFileSync(scriptFile, "");
    await using executor = new Reader(start);
    match(await executor.read(["SELECT 7"])[0]!, /\[\[7\]\]/);
  }, { scriptFile });
  Deno.removeSync(scriptFile);
});

Deno.test("locking the data directory kills the orphaned executors of a previous node", async () => {
  await withDirectory(async (directory, start) => {
    const executor = new Reader(start);
    await executor.runForHours();
    DataDirLock.take(directory).release();
    match(await executor.death.promise, /SIGKILL/);
  });
});

Deno.test("executors ignore SIGINT, SIGTERM and SIGHUP", async () => {
  await withDirectory(async (directory, start) => {
    await using executor = new Reader(start);
    await executor.read(["SELECT 1"])[0];
    const [, processId = 0] = new Uint32Array(Deno.readFileSync(`${directory}/executors`).buffer);
    ok(processId > 0);
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) Deno.kill(processId, signal);
    deepStrictEqual(
      await executor.read([COUNT, [10_000]])[0]?.then((response) => /10000/.test(response)),
      true,
    );
  });
});

Deno.test("an executor exits silently if its node dies during startup", async () => {
  const dataDirectory = await Deno.makeTempDir({ prefix: "walraft-executor-" });
  try {
    await Deno.writeFile(`${dataDirectory}/executors`, new Uint8Array(8));
    const engine = {
      engine: "sqlite-wasm",
      engineFiles: engineFiles(),
      scriptFile: scriptFile(),
      log: ["info", "text"],
    };
    const node = { record: 0, nodeProcessId: 0, nodeVersion: OWN_VERSION };
    const settings = JSON.stringify({ ...engine, dataDirectory, ...node, limits: {} });
    const main = fileURLToPath(new URL("../../../main.ts", import.meta.url));
    const { stderr } = await new Deno.Command("sh", {
      args: ["-c", '"$0" run --allow-read "$1" executor "$2" | true', Deno.execPath(), main, settings],
      stdin: "null",
    }).output();
    strictEqual(new TextDecoder().decode(stderr), "");
  } finally {
    await Deno.remove(dataDirectory, { recursive: true });
  }
});

Deno.test("an executor that is still starting does not recreate a removed data directory", () =>
  withDirectory(async (directory, start) => {
    const death = Promise.withResolvers<string>();
    start({ name: "writer-1", mayWrite: true, onMessage: () => {}, onDied: death.resolve });
    Deno.renameSync(directory, `${directory}.old`);
    await death.promise;
    const wasRecreated = existsSync(directory);
    Deno.renameSync(`${directory}.old`, directory);
    strictEqual(wasRecreated, false);
  }));

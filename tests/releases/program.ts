/** Defines the small programs in `programs/`, runs one on a version, and compares the results of two versions. */
import { ok } from "node:assert/strict";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Database } from "../../net/client/database.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import type { ClientModules } from "../scripts/client_modules.ts";
import { capturedContext } from "../support/captured_context.ts";
import { FaultyProxy } from "./faulty_proxy.ts";
import type { ReleaseNode } from "./release_node.ts";

/** A subscription that misses a change would wait forever. */
const HANG_MS = 120_000;

export interface Program {
  readonly name: string;
  run(context: ProgramContext): Promise<void>;
}

/** A program's results by label. */
export type Notes = Readonly<Record<string, unknown>>;

/** Everything here belongs to the version that is being run. The members can be destructured. */
export interface ProgramContext {
  /** A database that does not exist yet. Begin the names of further databases with its name. */
  readonly db: Database;
  readonly url: string;
  readonly modules: ClientModules;
  /** Records a result, or the code of the error that a promise rejects with. Any other error fails the test. */
  note(label: string, result: unknown): Promise<void>;
  /** Returns a query's rows as arrays. */
  rows(sql: string, database?: string): Promise<unknown>;
  /** Runs a command against the node, and returns its exit code. */
  exitCode(...words: string[]): Promise<number>;
  /** Like `exitCode`, but also returns standard output. Use it for output that programs read. */
  command(words: readonly string[], input?: string): Promise<{ code: number; out: string }>;
  /** Returns a path in the program's own directory, and writes the text to it if one is given. */
  file(name: string, text?: string): string;
  /** Opens a MySQL connection. It returns the last statement's rows, `"ok"`, or the first error's number. */
  mysql(): Promise<(...statements: string[]) => Promise<unknown>>;
  /** Returns a proxy to the node, and the program's database as a client sees it through that proxy. */
  proxied(): Promise<{ proxy: FaultyProxy; db: Database }>;
}

/** @param database a name that the node has not seen yet */
export async function runProgram(program: Program, node: ReleaseNode, database: string): Promise<Notes> {
  await using stack = new AsyncDisposableStack();
  const directory = await Deno.makeTempDir({ prefix: "walraft-test-" });
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const { url, modules, client } = node;
  const notes: Record<string, unknown> = {};
  const command: ProgramContext["command"] = async (words, input = "") => {
    const context = capturedContext({ input, environment: { WALRAFT_URL: url } });
    return { code: await modules.runCommandLine(words, context), out: context.output.out };
  };
  await program.run({
    db: client.database(database),
    url,
    modules,
    async note(label, result) {
      ok(!(label in notes), `The program already has a result called "${label}"`);
      const hang = Promise.withResolvers<never>();
      const timer = setTimeout(() => hang.reject(new Error(`The result "${label}" never arrived`)), HANG_MS);
      const value = await Promise.race([result, hang.promise]).catch(codeOf).finally(() =>
        clearTimeout(timer)
      );
      // Each version has its own classes, which a clone removes.
      notes[label] = structuredClone(value);
    },
    rows: async (sql, name = database) =>
      (await client.database(name).query(sql, [], { rows: "arrays" })).rows,
    exitCode: async (...words) => (await command(words)).code,
    command,
    file(name, text) {
      const path = `${directory}/${name}`;
      Deno.mkdirSync(dirname(path), { recursive: true });
      if (text !== undefined) Deno.writeTextFileSync(path, text);
      return path;
    },
    async mysql() {
      const connection = await PacketClient.connect(node.mysqlPort);
      stack.defer(() => connection.close());
      await connection.logIn("root");
      await connection.run(`CREATE DATABASE IF NOT EXISTS ${database}`, `USE ${database}`);
      return async (...statements) => {
        let outcome: unknown;
        for (const sql of statements) {
          const result = await connection.query(sql);
          if ("error" in result) return result.error;
          outcome = "rows" in result ? result.rows : "ok";
        }
        return outcome;
      };
    },
    async proxied() {
      const proxy = stack.use(await FaultyProxy.start(url));
      const own = new modules.Client(proxy.url, { discover: false });
      stack.defer(() => own.close());
      return { proxy, db: own.database(database) };
    },
  });
  ok(Object.keys(notes).length > 0, "The program recorded no result");
  return notes;
}

function codeOf(error: unknown): { error: string } {
  if (error instanceof Error && "code" in error && typeof error.code === "string") {
    return { error: error.code };
  }
  throw error;
}

/** Describes each result that differs from the release's, or from the corrected value if the list has one. */
export function differencesOf(before: Notes, now: Notes, corrected: Notes): string[] {
  const show = (value: unknown): string =>
    Deno.inspect(value, { depth: 8, breakLength: Infinity, compact: true });
  return Object.keys({ ...before, ...now, ...corrected }).flatMap((label) => {
    const [was, is] = [before[label], now[label]];
    if (!(label in corrected)) {
      return isDeepStrictEqual(was, is) ? [] : [`${label}: was ${show(was)}, and is now ${show(is)}`];
    }
    const correct = corrected[label];
    if (!isDeepStrictEqual(is, correct)) return [`${label}: is ${show(is)}, but must be ${show(correct)}`];
    return isDeepStrictEqual(was, is) ? [`${label}: is listed as corrected, but has not changed`] : [];
  });
}

/**
 * The child process of `main.ts`. It loads the source with its switches and the tests, and then runs one test
 * for each request. It has its own small test runner, because `deno test` cannot run a test twice.
 */
import { registerHooks } from "node:module";
import process from "node:process";

export interface Setup {
  /** The source to load for each of these file URLs. */
  readonly sources: Readonly<Record<string, string>>;
  readonly testUrls: readonly string[];
}

export interface Request {
  /** A position in the list that the process sends after its setup. */
  readonly test: number;
  readonly edit?: number;
}

export interface Outcome {
  readonly failure?: string;
  /** The edits that would have changed a value or skipped a statement. */
  readonly reached: readonly number[];
}

export interface TestName {
  readonly url: string;
  readonly name: string;
}

type Body = (context: unknown) => unknown;

let active: number | undefined;
let reached = new Set<number>();
let failRun: (error: unknown) => void = () => {};
const tests: (TestName & { readonly body: Body })[] = [];

function isEdited(id: number): boolean {
  reached.add(id);
  return id === active;
}

function forcedValue(id: number, forced: boolean, value: unknown): unknown {
  return Boolean(value) !== forced && isEdited(id) ? forced : value;
}

/** Accepts every form of the arguments of `Deno.test` and `step`. */
function definitionOf(args: readonly unknown[]): { name: string; fn: Body; ignore?: boolean } {
  const parts = args.map((arg) =>
    typeof arg === "object" ? arg : { [typeof arg === "string" ? "name" : "fn"]: arg }
  );
  return Object.assign({}, ...parts);
}

const CONTEXT = {
  async step(...args: unknown[]): Promise<boolean> {
    const { fn, ignore } = definitionOf(args);
    if (ignore !== true) await fn(CONTEXT);
    return true;
  },
};

async function load({ sources, testUrls }: Setup): Promise<TestName[]> {
  registerHooks({
    load: (url, context, next) => {
      const source = sources[url];
      return source === undefined ? next(url, context) : { format: "module", source, shortCircuit: true };
    },
  });
  for (const url of testUrls) {
    const value = (...args: unknown[]): void => {
      const { name, fn, ignore } = definitionOf(args);
      if (ignore !== true) tests.push({ url, name, body: fn });
    };
    Object.defineProperty(Deno, "test", { value });
    await import(url);
  }
  return tests.map(({ url, name }) => ({ url, name }));
}

async function run({ test, edit }: Request): Promise<Outcome> {
  [active, reached] = [edit, new Set()];
  try {
    await new Promise((resolve, reject) => {
      failRun = reject;
      Promise.resolve(tests[test]?.body(CONTEXT)).then(() => setImmediate(resolve), reject);
    });
    return { reached: [...reached] };
  } catch (error) {
    return { failure: String(error), reached: [] };
  } finally {
    active = undefined;
  }
}

Object.assign(globalThis, { isEdited, forcedValue });
process.on("unhandledRejection", (error) => failRun(error));
process.on("uncaughtException", (error) => failRun(error));
process.on("disconnect", () => Deno.exit());
process.on("message", async (message: Setup | Request) => {
  process.send?.("test" in message ? await run(message) : await load(message));
});

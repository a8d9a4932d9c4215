/**
 * The child process of `main.ts`. It loads the source with its switches and the tests, and then runs one test
 * for each request. It has its own small test runner, because `deno test` cannot run a test twice.
 */
import process from "node:process";
import { loadWithSwitches, SHARED_FILES, type Sources, TRIAL_VARIABLE } from "./switches.ts";

export interface Setup {
  readonly sources: Sources;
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

function sharedPath(name: keyof typeof SHARED_FILES): string {
  return `${Deno.env.get(TRIAL_VARIABLE)}/${SHARED_FILES[name]}`;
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
  loadWithSwitches(sources, isEdited);
  Deno.writeTextFileSync(sharedPath("sources"), JSON.stringify(sources));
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
  Deno.writeTextFileSync(sharedPath("active"), String(edit));
  Deno.writeTextFileSync(sharedPath("reached"), "");
  try {
    await new Promise((resolve, reject) => {
      failRun = reject;
      Promise.resolve(tests[test]?.body(CONTEXT)).then(() => setImmediate(resolve), reject);
    });
    const elsewhere = Deno.readTextFileSync(sharedPath("reached")).match(/\d+/g) ?? [];
    return { reached: [...reached, ...elsewhere.map(Number)] };
  } catch (error) {
    return { failure: String(error), reached: [] };
  } finally {
    active = undefined;
  }
}

process.on("unhandledRejection", (error) => failRun(error));
process.on("uncaughtException", (error) => failRun(error));
process.on("disconnect", () => Deno.exit());
process.on("message", async (message: Setup | Request) => {
  process.send?.("test" in message ? await run(message) : await load(message));
});

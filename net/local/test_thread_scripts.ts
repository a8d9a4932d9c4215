/** Runs procedures on the test's thread, which has their functions. The node knows only a stand-in for their code. */
import { createHash } from "node:crypto";
import type {
  Script,
  ScriptEngine,
  ScriptHost,
  ScriptRuntime,
} from "../../core/sql/procedures/script_engine.ts";
import type { Descriptions, ProcedureCall } from "../client/procedures/local/local_messages.ts";

/** Blocks until the call has ended, and returns its output. */
export type RunProcedure = (module: string, call: ProcedureCall, host: ScriptHost) => string;

const NOT_GIVEN = `!${JSON.stringify({ message: "The file has this module, but local() was not given it" })}`;

/** The stand-in changes with the description, so that a file receives a module's new migrations and timers. */
export function codeFor(module: string, description: string): string {
  return `// local() ran ${module} ${createHash("sha256").update(description).digest("hex")}`;
}

export function testThreadScripts(descriptions: Descriptions, runProcedure: RunProcedure): ScriptEngine {
  const modules = new Map(Object.entries(descriptions).map((entry) => [codeFor(...entry), entry]));
  const load = (code: string, host: ScriptHost): Script => ({
    isClosed: () => false,
    close() {},
    run(name, input, caller) {
      const [module, description] = modules.get(code) ?? [];
      if (module === undefined) return NOT_GIVEN;
      return name === "" ? description! : runProcedure(module, [name, input, caller], host);
    },
  });
  const runtime: ScriptRuntime = {
    isOpen: true,
    isReady: true,
    needsUpkeep: false,
    keptBytes: 0,
    load,
    start: () => undefined,
    clear() {},
  };
  return { runtime, open: () => Promise.resolve(runtime) };
}

import { readFileSync } from "node:fs";
import { compileQuickJs } from "../../core/sql/procedures/quickjs_instance.ts";
import type { ScriptEngine } from "../../core/sql/procedures/script_engine.ts";
import { scriptFile } from "../../core/sql/procedures/script_file.ts";

let compiled: WebAssembly.Module | undefined;

/** Returns a preloaded procedure engine, so that later calls never wait in real time for it to load. */
export async function loadedScripts(): Promise<ScriptEngine> {
  const { quickJs } = await import("../../core/sql/procedures/quickjs.ts");
  return {
    open: quickJs(() => compiled ??= compileQuickJs(readFileSync(scriptFile()))),
  };
}

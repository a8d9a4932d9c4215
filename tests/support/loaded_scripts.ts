import type { ScriptEngine } from "../../core/sql/procedures/script_engine.ts";
import { scriptsOf } from "../../core/sql/procedures/script_file.ts";

/** Returns a preloaded procedure engine, so that later calls never wait in real time for it to load. */
export async function loadedScripts(): Promise<ScriptEngine> {
  const engine = scriptsOf();
  await engine.open();
  return engine;
}

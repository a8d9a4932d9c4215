import { TEXT_LENGTH_MAX } from "../../core/executor/inline/inline_candidates.ts";
import type { EngineModule } from "../../core/sql/engine.ts";
import { inlineBinary } from "../../core/sql/wasm/inline_engine.ts";
import { sqliteWasmEngine } from "../../core/sql/wasm/sqlite_wasm_instance.ts";

let wasm: WebAssembly.Module | undefined;
const engines = new Map<number | undefined, EngineModule>();

/** Returns the interruptible SQLite. It is compiled synchronously, because a simulated clock does not wait. */
export function inlineEngine(stepsPerPoll?: number): EngineModule {
  wasm ??= new WebAssembly.Module(inlineBinary());
  return engines.getOrInsertComputed(stepsPerPoll, () => sqliteWasmEngine(wasm!, stepsPerPoll));
}

/** Returns the same statement in a form that only an executor runs. */
export function inExecutor(sql: string): string {
  return sql.padEnd(TEXT_LENGTH_MAX + 1);
}

/** Compiles each SQLite build once per thread. */
import { readFileSync } from "node:fs";
import {
  DEFAULT_ENGINE,
  type EngineFor,
  type EngineModule,
  type EngineName,
  UTF16_ENGINE,
} from "../engine.ts";
import { restoreProgramFiles } from "./asset_url.ts";
import { engineFile, engineFiles } from "./engine_file.ts";
import { letTableGrow } from "./growable_table.ts";
import { exposeStackPointer } from "./own_stack.ts";
import { sqliteWasmEngine } from "./sqlite_wasm_instance.ts";
import { waSqliteEngine } from "./wa_sqlite_instance.ts";

const ENGINES: Readonly<Record<EngineName, (wasm: WebAssembly.Module) => EngineModule>> = {
  "wa-sqlite": waSqliteEngine,
  "sqlite-wasm": sqliteWasmEngine,
};

const loaded = new Map<EngineName, EngineModule>();

/**
 * Returns this thread's compiled copy of an engine.
 *
 * @param path the engine's WebAssembly file
 * @throws Error if the file cannot be read
 */
export function loadEngineModule(name: EngineName = DEFAULT_ENGINE, path = engineFile(name)): EngineModule {
  return loaded.get(name) ?? keep(name, new WebAssembly.Module(patchedFile(path)));
}

/** @param name the build for all databases that are not UTF-16 */
export function enginesOf(name: EngineName = DEFAULT_ENGINE, files = engineFiles()): EngineFor {
  return (isUtf16) => {
    const needed = isUtf16 ? UTF16_ENGINE : name;
    return loadEngineModule(needed, files[needed]);
  };
}

/** Like `loadEngineModule`, but compiles in the background, because compilation takes 50 ms. */
export async function loadEngineAside(name: EngineName): Promise<EngineModule> {
  return loaded.get(name) ??
    keep(name, await WebAssembly.compile(patchedFile(engineFile(name))));
}

export function patchedFile(path: string | URL): Uint8Array<ArrayBuffer> {
  restoreProgramFiles();
  return letTableGrow(exposeStackPointer(readFileSync(path)));
}

function keep(name: EngineName, wasm: WebAssembly.Module): EngineModule {
  const module = ENGINES[name](wasm);
  loaded.set(name, module);
  return module;
}

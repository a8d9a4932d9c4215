/** Loads the interruptible SQLite, on which a node's own thread runs inline statements. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { DEFAULT_ENGINE, type EngineModule } from "../engine.ts";
import { assetUrl, restoreProgramFiles } from "./asset_url.ts";
import { engineFile } from "./engine_file.ts";
import { makeInterruptible } from "./interruptible.ts";
import { patchedFile } from "./load_engine.ts";
import { sqliteWasmEngine } from "./sqlite_wasm_instance.ts";

/** The rewritten binary's file name in a bundled build. */
export const INLINE_ASSET = "sqlite-inline.wasm";

/** Returns the path of the rewritten binary, or in a run from source, of the stock one. */
export function inlineEngineFile(): string {
  const asset = assetUrl(INLINE_ASSET);
  return asset.protocol === "file:" && existsSync(asset) ? fileURLToPath(asset) : engineFile(DEFAULT_ENGINE);
}

/** Rewrites the stock binary, which takes about 50 ms. */
export function inlineBinary(stockPath = engineFile(DEFAULT_ENGINE)): Uint8Array<ArrayBuffer> {
  return makeInterruptible(patchedFile(stockPath));
}

/**
 * Returns a function that compiles the engine in the background. Call this before the thread serves clients, because
 * a run from source rewrites the binary now.
 * @param path see `inlineEngineFile`
 */
export function prepareInlineEngine(path = inlineEngineFile()): () => Promise<EngineModule> {
  const rewritten = path.endsWith(INLINE_ASSET) ? undefined : inlineBinary(path);
  return async () => {
    restoreProgramFiles();
    return sqliteWasmEngine(await WebAssembly.compile(rewritten ?? readFileSync(path)));
  };
}

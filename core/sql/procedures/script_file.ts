import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
// Keep this unused import. `import.meta.resolve` can resolve a package only if the package is imported
// somewhere.
import "@jitl/quickjs-wasmfile-release-sync/package.json" with { type: "json" };
import { LIMITS } from "../../base/limits.ts";
import { assetUrl, restoreProgramFiles } from "../wasm/asset_url.ts";
import { compileQuickJs } from "./quickjs_instance.ts";
import type { ScriptEngine, ScriptLimits } from "./script_engine.ts";
import { ScriptPool } from "./script_pool.ts";

/** The file name in the bundled build. */
const ASSET_NAME = "quickjs.wasm";

let compiled: WebAssembly.Module | undefined;

/**
 * Returns the path of the QuickJS WebAssembly file. A bundled build keeps the file next to the program. Other
 * builds use the file in the npm package.
 */
export function scriptFile(): string {
  const adjacent = assetUrl(ASSET_NAME);
  if (adjacent.protocol === "file:" && existsSync(fileURLToPath(adjacent))) return fileURLToPath(adjacent);
  return fileURLToPath(import.meta.resolve("@jitl/quickjs-wasmfile-release-sync/wasm"));
}

/** Returns the script engine for this process. QuickJS is loaded on first use. */
export function scriptsOf(
  file: string = scriptFile(),
  listeners: Pick<ScriptEngine, "onPrinted" | "onFailed"> = {},
  { memoryBytesMax = LIMITS.procedureMemoryBytesMax, keptBytesMax = LIMITS.procedureKeptBytesMax }:
    ScriptLimits = {},
): ScriptEngine {
  let pool: ScriptPool | undefined;
  return {
    ...listeners,
    isLowered: memoryBytesMax < LIMITS.procedureMemoryBytesMax,
    get runtime() {
      return pool;
    },
    async open() {
      if (pool === undefined) {
        const { openSandbox } = await import("./quickjs.ts");
        if (compiled === undefined) restoreProgramFiles();
        const module = compiled ??= compileQuickJs(readFileSync(file));
        pool ??= new ScriptPool(() => openSandbox(module, memoryBytesMax), keptBytesMax);
      }
      await pool.prepare();
      return pool;
    },
  };
}

import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
// Keep this unused import. `import.meta.resolve` can resolve a package only if the package is imported
// somewhere.
import "@jitl/quickjs-wasmfile-release-sync/package.json" with { type: "json" };
import { LIMITS } from "../../base/limits.ts";
import { compileQuickJs } from "./quickjs_instance.ts";
import type { ScriptEngine, ScriptLimits, ScriptMemory } from "./script_engine.ts";

/** The file name in the bundled build. */
const ASSET_NAME = "quickjs.wasm";

/**
 * Returns the path of the QuickJS WebAssembly file. A bundled build keeps the file next to the program. Other
 * builds use the file in the npm package.
 */
export function scriptFile(): string {
  const adjacent = new URL(`./${ASSET_NAME}`, import.meta.url);
  if (adjacent.protocol === "file:" && existsSync(fileURLToPath(adjacent))) return fileURLToPath(adjacent);
  return fileURLToPath(import.meta.resolve("@jitl/quickjs-wasmfile-release-sync/wasm"));
}

/** Returns the script engine for this process. QuickJS is loaded on first use. */
export function scriptsOf(
  file: string = scriptFile(),
  listeners: Pick<ScriptEngine, "onPrinted" | "onFailed"> = {},
  limits?: ScriptLimits,
): ScriptEngine {
  let open: (() => Promise<ScriptMemory>) | undefined;
  return {
    ...listeners,
    isLowered: limits !== undefined && limits.memoryBytesMax < LIMITS.procedureMemoryBytesMax,
    async open() {
      const { quickJs } = await import("./quickjs.ts");
      open ??= quickJs(() => compileQuickJs(readFileSync(file)), limits);
      return await open();
    },
  };
}

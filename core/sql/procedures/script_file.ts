import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
// Not used: `import.meta.resolve` knows only packages that a module of this process imports.
import "@jitl/quickjs-wasmfile-release-sync/package.json" with { type: "json" };
import { compileQuickJs } from "./quickjs_instance.ts";
import type { ScriptEngine, ScriptMemory } from "./script_engine.ts";

/** As the bundled build calls it. */
const ASSET_NAME = "quickjs.wasm";

/** Path of the WebAssembly file of QuickJS: beside the program, where the bundled build puts it, else in the npm package. */
export function scriptFile(): string {
  const beside = new URL(`./${ASSET_NAME}`, import.meta.url);
  if (beside.protocol === "file:" && existsSync(fileURLToPath(beside))) return fileURLToPath(beside);
  return fileURLToPath(import.meta.resolve("@jitl/quickjs-wasmfile-release-sync/wasm"));
}

/** What runs procedures in this process. It is loaded with the first of them. */
export function scriptsOf(
  file: string = scriptFile(),
  onPrinted?: ScriptEngine["onPrinted"],
): ScriptEngine {
  let open: (() => Promise<ScriptMemory>) | undefined;
  return {
    onPrinted,
    async open() {
      const { quickJs } = await import("./quickjs.ts");
      open ??= quickJs(() => compileQuickJs(readFileSync(file)));
      return await open();
    },
  };
}

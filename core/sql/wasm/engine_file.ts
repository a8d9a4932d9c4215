import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
// Keep these unused imports. `import.meta.resolve` can resolve a package only if the package is imported
// somewhere.
import "@sqlite.org/sqlite-wasm/package.json" with { type: "json" };
import "wa-sqlite/package.json" with { type: "json" };
import { DEFAULT_ENGINE, type EngineName } from "../engine.ts";
import { assetUrl } from "./asset_url.ts";

/** Each engine's file name in the bundled build, and its specifier in the npm package. */
const FILES: Readonly<Record<EngineName, { readonly assetName: string; readonly specifier: string }>> = {
  "wa-sqlite": { assetName: "wa-sqlite.wasm", specifier: "wa-sqlite/dist/wa-sqlite.wasm" },
  "sqlite-wasm": { assetName: "sqlite-wasm.wasm", specifier: "@sqlite.org/sqlite-wasm/sqlite3.wasm" },
};

/**
 * Returns the paths of all engines. All are needed, because a database's engine is chosen only when the
 * database is opened.
 */
export function engineFiles(): Readonly<Record<EngineName, string>> {
  return { "wa-sqlite": engineFile("wa-sqlite"), "sqlite-wasm": engineFile("sqlite-wasm") };
}

/**
 * Returns the path of an engine's WebAssembly file. A bundled build keeps the file next to the program. Other
 * builds use the file in the npm package.
 */
export function engineFile(name: EngineName = DEFAULT_ENGINE): string {
  const { assetName, specifier } = FILES[name];
  const adjacent = assetUrl(assetName);
  if (adjacent.protocol === "file:" && existsSync(fileURLToPath(adjacent))) return fileURLToPath(adjacent);
  return fileURLToPath(import.meta.resolve(specifier));
}

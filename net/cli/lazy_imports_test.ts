import { deepEqual, ok } from "node:assert/strict";

/** Packages that only some commands need. */
const LAZY_PACKAGES = ["string-width", "modern-tar"];
const STATIC_IMPORT = /^(?:import|export) (?!type )(?:[^;"]*from )?"([^"]+)"/gm;

Deno.test("a node does not load the packages that only other commands need", () => {
  const files = new Set(["./program.ts", "../node/start_node.ts"].map((path) => import.meta.resolve(path)));
  const packages = new Set<string>();
  for (const file of files) {
    for (const [, specifier = ""] of Deno.readTextFileSync(new URL(file)).matchAll(STATIC_IMPORT)) {
      if (specifier.startsWith(".")) files.add(new URL(specifier, file).href);
      else packages.add(specifier);
    }
  }
  ok(packages.has("commander"));
  deepEqual(LAZY_PACKAGES.filter((name) => packages.has(name)), []);
});

import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { engineFiles } from "../wasm/engine_file.ts";
import { accessOf, OPCODES } from "./opcodes.ts";

/** Returns a build's memory before any of its code has run. */
function initialMemory(path: string): ArrayBufferLike {
  const module = new WebAssembly.Module(readFileSync(path));
  const imported = new WebAssembly.Memory({ initial: 512, maximum: 512 });
  const imports: WebAssembly.Imports = {};
  for (const { module: from, name, kind } of WebAssembly.Module.imports(module)) {
    (imports[from] ??= {})[name] = kind === "memory" ? imported : () => 0;
  }
  const { exports } = new WebAssembly.Instance(module, imports);
  return (Object.values(exports).find((value) => value instanceof WebAssembly.Memory) ?? imported).buffer;
}

/** Reads the array of names that EXPLAIN uses. SQLite's build script fixes its first two names and its last. */
function opcodesOf(path: string): string[] {
  const memory = initialMemory(path);
  const [bytes, pointers] = [Buffer.from(memory), new Uint32Array(memory)];
  const first = pointers.indexOf(bytes.indexOf("AutoCommit\0")) - 1;
  const last = pointers.indexOf(bytes.indexOf("Abortable\0"), first);
  ok(first > 0 && last > first, `Cannot find the opcode names in ${path}`);
  return Array.from(
    pointers.subarray(first, last + 1),
    (at) => bytes.toString("utf8", at, bytes.indexOf(0, at)),
  );
}

Deno.test("every opcode of both SQLite builds is classified exactly once", () => {
  const built = new Set(Object.values(engineFiles()).flatMap(opcodesOf));
  deepStrictEqual(Object.values(OPCODES).flatMap((group) => [...group]).sort(), [...built].sort());
});

Deno.test("a program is classified by its least predictable opcode", () => {
  const access = (opcode: string, p1: number) =>
    accessOf([{ opcode, p1 }, { opcode: "OpenRead", p1: 1 }], true);
  strictEqual(access("SeekGE", 1), "walks");
  strictEqual(access("Found", 2), "walks");
  strictEqual(access("Found", 1), "probes");
  strictEqual(access("VFilter", 2), "probes");
  strictEqual(access("IfSizeBetween", 1), "unknown");
  strictEqual(access("AddedLater", 2), "unknown");
});

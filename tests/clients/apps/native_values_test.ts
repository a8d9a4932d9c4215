/** The drivers of `values_test.ts` that are large or slow to build. */
import { hasProgram, run } from "../foreign_programs.ts";
import { buildGo, buildRust, checkDrivers, type Drivers } from "../values/programs.ts";
import type { Driver } from "../values/script.ts";

function driver(build: () => Promise<string>, mode: string, limits: Partial<Driver> = {}): Drivers[string] {
  return ({ url }) => ({
    dialect: "sqlite",
    ...limits,
    run: async (path) => await run(await build(), path, url, mode),
  });
}

const RUST: Drivers = {
  "the Rust crate": driver(buildRust, "query"),
  "the Rust crate with execute_batch": driver(buildRust, "batch"),
};

/** The driver passes text as a C string, which ends at a NUL. */
const omits = ["text with NUL"];

const GO: Drivers = {
  "go-libsql": driver(() => buildGo("go_libsql"), "remote", { omits }),
  "go-libsql as a replica": driver(() => buildGo("go_libsql"), "replica", { omits, isReplica: true }),
};

Deno.test("the Rust crate and go-libsql store and read exact values", async (test) => {
  await checkDrivers(test, {
    ...await hasProgram("cargo", "cargo") && RUST,
    ...await hasProgram("go", "golang") && GO,
  });
});

import { deepStrictEqual } from "node:assert/strict";
import { OptionReader } from "../options/option_reader.ts";
import { DEV } from "./dev.ts";

Deno.test("dev takes --databases only from the command line, so --reset drops no other command's databases", () => {
  const read = (sources: ConstructorParameters<typeof OptionReader>[1]) => {
    const { database, databases } = DEV.read(new OptionReader(DEV.options, sources));
    return [database, databases];
  };
  deepStrictEqual(read({ flags: {}, environment: { WALRAFT_DATABASES: "team-*" } }), ["main", []]);
  deepStrictEqual(read({ flags: { databases: ["a", "b-*"] } }), ["a", ["a", "b-*"]]);
});

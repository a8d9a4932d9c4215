import { deepStrictEqual, throws } from "node:assert/strict";
import { OptionReader } from "../../options/option_reader.ts";
import { DEV } from "./dev.ts";

Deno.test("dev takes --databases only from the command line, so --reset drops no other command's databases", () => {
  const read = (sources: ConstructorParameters<typeof OptionReader>[1]) => {
    const { database, databases } = DEV.read(new OptionReader(DEV.options, sources));
    return [database, databases];
  };
  deepStrictEqual(read({ flags: {}, environment: { WALRAFT_DATABASES: "team-*" } }), ["main", []]);
  deepStrictEqual(read({ flags: { databases: ["a", "b-*"] } }), ["a", ["a", "b-*"]]);
});

Deno.test("dev groups --shared-module by database, and rejects unusable values", () => {
  const read = (...values: string[]) =>
    DEV.read(new OptionReader(DEV.options, { flags: { "shared-module": values } })).shared;
  deepStrictEqual([...read("a=x.ts", "b=x.ts", "a=y=z.ts")], [["a", ["x.ts", "y=z.ts"]], ["b", ["x.ts"]]]);
  for (const text of ["x.ts", "a=", "a-*=x.ts", "main=x.ts"]) throws(() => read(text), /a separate database/);
  throws(() => read("a=x.ts", "a=old/x.ts"), /two modules named x/);
});

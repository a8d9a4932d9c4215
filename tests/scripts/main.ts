/** Compares every way to run a script with native SQLite. Exits with 1 if any script fails. */
import { Command, InvalidArgumentError, Option } from "commander";
import { compare, type Options } from "./compare.ts";
import { ENTRY_NAMES } from "./entries.ts";

function integer(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new InvalidArgumentError("Expected a positive integer.");
  return Number(text);
}

const options = new Command("deno run -A tests/scripts/main.ts")
  .option("--seed <n>", "random seed", integer, 1)
  .option("--scripts <n>", "number of scripts", integer, 200)
  .option("--shrink <n>", "maximum number of failures to shrink per entry point and symptom", integer, 4)
  .option("--spread", "run each script through only one entry point, in turn", false)
  .addOption(
    new Option("--only <entry...>", "entry points to test").choices(ENTRY_NAMES).default(ENTRY_NAMES, "all"),
  )
  .parse(Deno.args, { from: "user" })
  .opts<Options>();

const { counts, failures } = await compare(options);
for (const failure of failures) console.log(`${failure}\n`);
console.table(counts);
Deno.exit(failures.length === 0 ? 0 : 1);

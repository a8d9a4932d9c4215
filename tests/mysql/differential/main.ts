/** Compares walraft with MySQL 8 and MariaDB. Exits with 1 if any statement fails. */
import { Command, InvalidArgumentError } from "commander";
import { compare } from "./compare.ts";

function integer(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError("Expected a non-negative integer.");
  return Number(text);
}

const { seed, shrink, statements, ...servers } = new Command("deno run -A tests/mysql/differential/main.ts")
  .option("--seed <n>", "random seed", integer, 1)
  .option("--statements <n>", "number of statements", integer, 2_000)
  .option(
    "--orders <n>",
    "number of additional queries on declared collations (default: a fifth of --statements)",
    integer,
  )
  .option(
    "--placements <n>",
    "number of expressions to run in a view, trigger, generated column and check",
    integer,
  )
  .option("--shrink <n>", "maximum number of failures to shrink and print", integer, 30)
  .option(
    "--mysql-port <port>",
    "use the MySQL 8 server on this loopback port, as root without a password",
    integer,
  )
  .option(
    "--mariadb-port <port>",
    "use the MariaDB server on this loopback port, as root without a password",
    integer,
  )
  .option(
    "--release <directory>",
    "fail new errors and scans in statements that this older checkout runs correctly",
  )
  .parse(Deno.args, { from: "user" })
  .opts<
    {
      seed: number;
      statements: number;
      orders?: number;
      placements?: number;
      shrink: number;
      mysqlPort?: number;
      mariadbPort?: number;
      release?: string;
    }
  >();

const { failed } = await compare({ ...servers, seeds: [seed], statements, shrinksMax: shrink }, console.log);
Deno.exit(failed === 0 ? 0 : 1);

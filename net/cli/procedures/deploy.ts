import { type DatabaseOutcome, eachDatabase } from "../../client/each_database.ts";
import type { PatternReport } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { describeFailed, describePatterns } from "../options/pattern_report.ts";
import { UsageError } from "../../common/usage_error.ts";
import { describeError } from "../terminal/describe_error.ts";
import { deploying } from "./call_modules.ts";

/** The result of `modules.deploy`. */
export interface Deployed {
  readonly procedures: readonly string[];
  /** False if the database already had this version. */
  readonly changed: boolean;
  /** The number of migrations that were applied. */
  readonly applied: number;
}

export const DEPLOY = clientCommand({
  name: "deploy",
  summary: "deploy a module of stored procedures to one or more databases",
  args: [{
    name: "<file>",
    help: "TypeScript or JavaScript file that exports procedures({ … })",
  }],
  options: [
    {
      kind: "text",
      name: "database",
      value: "NAME",
      help: "target database (this or --databases is required)",
    },
    {
      kind: "list",
      name: "databases",
      value: "NAME",
      help: "database names, or patterns such as 'customer-*'; patterns skip databases kept by a rollback",
    },
    {
      kind: "text",
      name: "name",
      value: "NAME",
      help: "module name",
      defaultText: "the file name",
    },
    {
      kind: "integer",
      name: "concurrency",
      value: "COUNT",
      default: 4,
      min: 1,
      max: 64,
      help: "how many databases to deploy to in parallel",
    },
  ],
  examples: ["walraft deploy orders.ts --database shop", "walraft deploy orders.ts --databases 'customer-*'"],
  notes:
    `After deploying orders.ts, any client can run a procedure with CALL orders.buy('{"item":7}'). The file can import
other files and its project's packages. If one database fails, the others continue; run the command again to
finish. Databases that already have this version are skipped.

Static SQL that does not prepare against the schema of the first deployed database causes a warning.`,
  read({ database, databases, ...given }) {
    const names = database === undefined ? databases : [database, ...databases];
    if (names.length > 0) return { ...given, databases: names };
    throw new UsageError(
      "Cannot deploy: specify the databases, such as --database shop or --databases 'customer-*'",
    );
  },
  async run(options, { client, output, signal }) {
    const { file, databases, name = moduleNameOf(file), concurrency } = options;
    const { bundleModule } = await import("./bundle_module.ts");
    const module = { name, ...await bundleModule(file) };
    const counts = { changed: 0, same: 0, failed: 0, left: 0 };
    const isOne = databases.length === 1 && !databases[0]!.includes("*");
    const warnings = new Set<string>();
    const send = deploying<Deployed>(module, { signal }, (lines) => warnings.add(lines));
    const deploy = async (database: string, isNamed: boolean): Promise<Deployed> => {
      // The write would recreate a database that was dropped since it was listed.
      if (!isNamed) await client.describeDatabase(database, { signal });
      return await send(client.database(database));
    };
    const failures: string[] = [];
    let sample: string | undefined;
    const notify = ({ database, result, error }: DatabaseOutcome<Deployed>, left: number): void => {
      counts.left = left;
      if (result !== undefined) sample ??= database;
      counts[result === undefined ? "failed" : result.changed ? "changed" : "same"]++;
      if (result?.changed || (result && isOne)) {
        output.stdout(`${database}: ${describeDeployed(name, result)}\n`);
      }
      if (error === undefined) return;
      failures.push(database);
      output.stderr(`${database}: ${describeError(error)}\n`);
    };
    const onPatterns = (report: PatternReport): void => output.stderr(describePatterns(report, databases));
    try {
      await eachDatabase(client, databases, "deploy to", { concurrency, signal, onPatterns }, deploy, notify);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof AggregateError)) throw error;
    }
    if (sample !== undefined) {
      const { preparingIn, sqlWarnings } = await import("./sql_warnings.ts");
      const found = await sqlWarnings(file, module, preparingIn(sample, options, signal))
        .catch((error) => [`warning: the module's SQL was not checked: ${describeError(error)}`]);
      for (const warning of found) warnings.add(warning);
    }
    for (const warning of warnings) output.stderr(`${warning}\n`);
    const { changed, same, failed, left } = counts;
    const rest = left === 0 ? "" : `, ${left} not tried`;
    if (!isOne) {
      output.stdout(`databases: ${changed} changed, ${same} unchanged, ${describeFailed(failures)}${rest}\n`);
    }
    return failed === 0 ? EXIT.ok : EXIT.failure;
  },
});

export function describeDeployed(name: string, { procedures, changed, applied }: Deployed): string {
  if (!changed) return `already has this version of ${name}`;
  const migrations = applied === 0
    ? ""
    : `, and applied ${applied === 1 ? "1 migration" : `${applied} migrations`}`;
  return `deployed ${name} with ${procedures.join(", ")}${migrations}`;
}

/** Derives a module name from a file name by removing the extension and replacing invalid characters with `_`. */
export function moduleNameOf(file: string): string {
  return file.replace(/^.*\//, "").replace(/\.\w+$/, "").replace(/\W/g, "_");
}

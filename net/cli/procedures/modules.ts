import type { ModuleTimers } from "../../../core/sql/procedures/built_in/timers.ts";
import { LIBRARY_VERSION } from "../../client/procedures/library_version.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { UsageError } from "../../common/usage_error.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { callModules } from "./call_modules.ts";
import { formatJson, JSON_OPTION } from "../terminal/json_output.ts";

/** A module's metadata, as the database reports it. */
interface StoredModule {
  readonly name: string;
  readonly hash: string;
  readonly deployed_ms: number;
  readonly length: number;
  /**
   * The version of the procedure library in the module. It is absent if the module was bundled before the
   * library had a version.
   */
  readonly library?: number;
  readonly procedures: readonly string[];
  readonly reads?: readonly string[];
  readonly internal?: readonly string[];
  readonly timers?: ModuleTimers;
}

export const MODULES = clientCommand({
  name: "modules",
  summary: "list, inspect or remove procedure modules",
  args: [DATABASE_ARGUMENT, { name: "[module]", help: "module to inspect or remove" }],
  options: [
    { kind: "boolean", name: "code", default: false, help: "print the module's bundled code" },
    {
      kind: "boolean",
      name: "remove",
      default: false,
      help: "remove the module, keeping its tables and rows",
    },
    JSON_OPTION,
  ],
  examples: ["walraft modules shop", "walraft modules shop orders --remove"],
  notes:
    "Use walraft deploy to add modules. The list also shows which modules need redeploying after an upgrade.",
  read(given) {
    if (given.module !== undefined || !(given.remove || given.code)) return given;
    throw new UsageError(
      "Specify a module, for example: walraft modules shop orders --remove",
    );
  },
  async run({ database, module: name, code, remove, json }, { client, output, signal }) {
    const db = client.database(database);
    if (name === undefined) {
      const modules = await callModules<StoredModule[]>(db, "list", {}, { signal });
      const { alignTable } = await import("../terminal/table_format.ts");
      const columns = ["module", "procedures", "size", "deployed"];
      const table = alignTable(columns, modules.map(toRow), [], output.columns);
      output.stdout(json ? formatJson({ modules }) : table + redeployNotes(database, modules));
    } else if (remove) {
      await callModules(db, "remove", { name }, { signal });
      output.stdout(json ? formatJson({ removed: name }) : `removed ${name} from ${database}\n`);
    } else {
      const module = await callModules<StoredModule & { code: string; map?: string }>(
        db,
        "show",
        { name },
        { signal },
      );
      const { code: source, map: _, ...facts } = module;
      if (json) output.stdout(formatJson({ module: code ? module : facts }));
      else {
        output.stdout(
          code ? source : await describe(module, output.columns) + redeployNotes(database, [module]),
        );
      }
    }
    return EXIT.ok;
  },
});

const toRow = ({ name, procedures, internal = [], length, deployed_ms }: StoredModule): string[] => [
  name,
  procedures.map((each) => internal.includes(each) ? `${each} (internal)` : each).join(", "),
  formatBytes(length),
  new Date(deployed_ms).toISOString(),
];

/**
 * Returns notes about modules that should be redeployed. Each module embeds its own copy of the procedure
 * library, so upgrading the nodes does not fix bugs in that copy.
 */
function redeployNotes(database: string, modules: readonly StoredModule[]): string {
  const notes = modules.filter(({ library = 1 }) => library < LIBRARY_VERSION).map(({ name }) =>
    `${name} was bundled by an older version of walraft. It still runs; redeploy it to get the latest fixes:\n` +
    `  walraft deploy FILE --database ${database} --name ${name}\n`
  );
  return notes.length === 0 ? "" : `\n${notes.join("")}`;
}

function describeTimer(timer: ModuleTimers[string]): string {
  return "cron" in timer ? `${timer.cron} (${timer.time_zone})` : `every ${timer.every_ms / 1_000} s`;
}

async function describe(module: StoredModule, columns: number | undefined): Promise<string> {
  const { alignTable } = await import("../terminal/table_format.ts");
  const { name, hash, deployed_ms, procedures, reads = [], internal = [], timers = {} } = module;
  const rows = procedures.map((procedure) => [
    procedure,
    (reads.includes(procedure) ? "reads" : "writes") + (internal.includes(procedure) ? ", internal" : ""),
    Object.hasOwn(timers, procedure) ? describeTimer(timers[procedure]!) : "",
  ]);
  const deployed = new Date(deployed_ms).toISOString();
  return `${name}, ${formatBytes(module.length)}, deployed ${deployed}, hash ${hash}\n\n` +
    alignTable(["procedure", "access", "timer"], rows, [], columns);
}

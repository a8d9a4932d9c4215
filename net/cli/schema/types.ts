import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { type ColumnInfo, rowInterfaces } from "./row_interfaces.ts";
import { OF_USERS } from "./user_objects.ts";

/** Without tables that belong to others, such as those of a full-text index, and without columns that are no part of `*`. */
const COLUMNS = `
  SELECT relation.name AS relation, col.name, col.type, col."notnull" = 0 AND col.pk = 0 AS nullable
  FROM sqlite_schema AS made
    JOIN pragma_table_list AS relation ON relation.schema = 'main' AND relation.name = made.name
    JOIN pragma_table_xinfo(relation.name) AS col ON col.hidden <> 1
  WHERE relation.type <> 'shadow' AND made.name <> 'applied_migration'
    AND made.name NOT GLOB 'applied_migration_*' AND ${OF_USERS.replaceAll("name", "made.name")}
  ORDER BY made.rowid, col.cid`;

export const TYPES = clientCommand({
  name: "types",
  summary: "print the tables of a database as types of TypeScript",
  args: [URL_ARGUMENT, DATABASE_ARGUMENT],
  options: [
    {
      kind: "text",
      name: "integers",
      value: "TYPE",
      default: "number",
      choices: ["number", "bigint"],
      help: "type of integers, as the client's option of the same name gives them",
    },
  ],
  notes: `Example: walraft types shop > shop_schema.ts, then db.query<Customer>("SELECT * FROM customer").`,
  endsWithReader: true,
  async run({ database, integers }, { client, output, signal }) {
    const { rows } = await client.database(database).query<
      { relation: string; name: string; type: string; nullable: number }
    >(COLUMNS, [], { signal });
    const columns = rows.map(({ nullable, ...column }): ColumnInfo => ({
      ...column,
      isNullable: nullable === 1,
    }));
    output.stdout(rowInterfaces(database, columns, integers));
    return EXIT.ok;
  },
});

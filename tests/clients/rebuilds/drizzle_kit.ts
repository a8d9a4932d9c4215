/** A Drizzle project whose second migration rebuilds two tables. Drizzle Kit turns foreign keys on between them. */
import { sharedDirectory } from "../../support/shared_directory.ts";
import { run } from "../foreign_programs.ts";

const PACKAGES = ["drizzle-kit@0.31.11", "drizzle-orm@0.45.4", "@libsql/client@0.18.0"];

function schemaOf(hasChecks: boolean): string {
  const table = (
    name: string,
  ): string => `export const ${name} = sqliteTable("${name}", { id: integer().primaryKey(), name: text() },
      () => [${hasChecks ? `check("${name}_id", sql.raw("id > 0"))` : ""}]);`;
  return `import { sql } from "drizzle-orm";
    import { check, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
    ${table("clinic")}
    ${table("owner")}
    export const pet = sqliteTable("pet", {
      id: integer().primaryKey(),
      owner: integer().references(() => owner.id, { onDelete: "cascade" }),
    });`;
}

/** Runs Drizzle Kit in the project. */
export async function drizzleKit(project: string, url: string, ...args: readonly string[]): Promise<void> {
  const config = {
    dialect: "turso",
    schema: "schema.ts",
    out: "both",
    dbCredentials: { url, authToken: "none" },
  };
  await Deno.writeTextFile(`${project}/drizzle.config.json`, JSON.stringify(config));
  await run("sh", "-c", 'cd "$0" && exec node node_modules/drizzle-kit/bin.cjs "$@"', project, ...args);
}

/** Returns the project. Its directory `first` has the first migration, and `both` has both. */
export function createDrizzleProject(): Promise<string> {
  return sharedDirectory("rebuilds-drizzle", async (project) => {
    await run("npm", "install", "--prefix", project, "--ignore-scripts", "--no-audit", ...PACKAGES);
    for (const name of ["first", "second"]) {
      if (name === "second") await run("cp", "-R", `${project}/both`, `${project}/first`);
      await Deno.writeTextFile(`${project}/schema.ts`, schemaOf(name === "second"));
      await drizzleKit(project, "http://127.0.0.1", "generate", "--name", name);
    }
  });
}

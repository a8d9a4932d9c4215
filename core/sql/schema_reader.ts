import type { EngineStatement } from "./engine.ts";

export type SchemaRow = Pick<EngineStatement, "columnText" | "columnInteger">;

/**
 * The part of `SqlSession` that looks up the schema. Code that needs nothing else also runs on native SQLite, in the CLI.
 */
export interface SchemaReader {
  examine<T>(
    sql: string,
    parameters: readonly (string | Uint8Array | null)[],
    read: (row: SchemaRow) => T,
  ): T[];
}

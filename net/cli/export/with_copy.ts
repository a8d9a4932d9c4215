import type { BackupOptions, Database } from "../../client/mod.ts";
import { writeChunks } from "../backup/file_stream.ts";
import type { FileSession } from "../engine/file_session.ts";

/** Copies the database to a temporary file, which `use` can read without a time limit, and always removes the file. */
export async function withCopy<T>(
  database: Database,
  options: BackupOptions & { readonly onBytes?: (bytes: number) => void },
  use: (copy: FileSession) => Promise<T> | T,
): Promise<T> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-export-" });
  const path = `${directory}/copy.db`;
  try {
    using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
    await writeChunks(file, database.backup(options), options.onBytes);
    const { FileSession } = await import("../engine/file_session.ts");
    using copy = await FileSession.openReadOnly(path);
    return await use(copy);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

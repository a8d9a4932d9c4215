import type { EngineConnection, EngineFile, EngineName } from "../../core/sql/engine.ts";
import { loadEngineModule } from "../../core/sql/wasm/load_engine.ts";

/** Opens an empty in-memory database directly on an engine, without a session or its policy. */
export async function bareConnection(name: EngineName): Promise<EngineConnection> {
  const engine = await loadEngineModule(name).createInstance({
    fileSystem: { open: memoryFile, exists: (kind) => kind === "database" },
    clock: { wallMs: () => 0 },
    random: { bytes: (length) => new Uint8Array(length) },
    heapBytesMax: 64 * 1024 * 1024,
  });
  const connection = engine.open("read_write");
  execute(connection, "PRAGMA journal_mode = MEMORY");
  return connection;
}

export function execute(connection: EngineConnection, sql: string): void {
  const statement = connection.prepare(sql, false).statement!;
  while (statement.step());
  statement.finalize();
}

function memoryFile(): EngineFile {
  const buffer = new ArrayBuffer(0, { maxByteLength: 64 * 1024 * 1024 });
  const bytes = new Uint8Array(buffer);
  return {
    read(into, offset) {
      const found = bytes.slice(offset, offset + into.length);
      into.set(found);
      return found.length;
    },
    write(written, offset) {
      buffer.resize(Math.max(bytes.length, offset + written.length));
      bytes.set(written, offset);
      return true;
    },
    truncate: (size) => buffer.resize(size),
    size: () => bytes.length,
    committed: () => {},
    close: () => {},
  };
}

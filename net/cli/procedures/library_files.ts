import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { onDisk } from "../../../core/host/compiled.ts";

interface LibraryFiles {
  /** The exports of `walraft/procedures`, and the code that communicates with the node. */
  readonly library: string;
  /** The code that reports a module's migrations and timers to the node. */
  readonly facts: string;
  /** The globals that QuickJS lacks, such as `URL`. */
  readonly globals: string;
}

/**
 * Returns the files that are linked into each module. In a build, `net/cli/packaging/bundle_program.ts` puts
 * them next to the program.
 */
export function libraryFiles(): LibraryFiles {
  const adjacent = {
    library: new URL("./procedures.js", import.meta.url),
    facts: new URL("./procedure_facts.js", import.meta.url),
    globals: new URL("./procedure_globals.js", import.meta.url),
  };
  const source = {
    library: new URL("../../client/procedures/inside.ts", import.meta.url),
    facts: new URL("../../client/procedures/more_facts.ts", import.meta.url),
    globals: new URL("../../client/procedures/globals/all.ts", import.meta.url),
  };
  const { library, facts, globals } = existsSync(fileURLToPath(adjacent.library)) ? adjacent : source;
  const pathOf = (url: URL): string => onDisk(fileURLToPath(url));
  return { library: pathOf(library), facts: pathOf(facts), globals: pathOf(globals) };
}

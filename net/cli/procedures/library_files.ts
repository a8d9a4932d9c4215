import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

export interface LibraryFiles {
  /** Has what authors import from `walraft/procedures`, and what speaks to the node for them. */
  readonly library: string;
  /** Tells a node of migrations and timers. */
  readonly facts: string;
  /** Exports what QuickJS lacks, such as `URL`. */
  readonly globals: string;
}

/** Files that become a part of each module. The bundled program has them beside it: `net/cli/packaging/bundle_program.ts`. */
export function libraryFiles(): LibraryFiles {
  const beside = {
    library: new URL("./procedures.js", import.meta.url),
    facts: new URL("./procedure_facts.js", import.meta.url),
    globals: new URL("./procedure_globals.js", import.meta.url),
  };
  const source = {
    library: new URL("../../client/procedures/inside.ts", import.meta.url),
    facts: new URL("../../client/procedures/more_facts.ts", import.meta.url),
    globals: new URL("../../client/procedures/globals/all.ts", import.meta.url),
  };
  const { library, facts, globals } = existsSync(fileURLToPath(beside.library)) ? beside : source;
  return { library: fileURLToPath(library), facts: fileURLToPath(facts), globals: fileURLToPath(globals) };
}

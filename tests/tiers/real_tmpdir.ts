import { tmpdir } from "node:os";

/** Tests open temporary files with `node:sqlite`, which rejects a path that contains a symbolic link. */
export function resolveTmpdir(): void {
  Deno.env.set("TMPDIR", Deno.realPathSync(tmpdir()));
}

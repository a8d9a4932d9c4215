/** The newest SQLite, from APSW's wheel. Set `APSW` to another requirement for pip, such as `apsw`. */
import { fileURLToPath } from "node:url";
import { installPython } from "../clients/foreign_programs.ts";
import { ShellConnection } from "./connections.ts";

const SHELL = fileURLToPath(new URL("apsw_shell.py", import.meta.url));

/** It is undefined if the tests are skipped. */
export const APSW_PYTHON = Deno.build.os === "linux"
  ? await installPython(Deno.env.get("APSW") ?? "apsw==3.55.0.0")
  : undefined;

/** A path can be a URI, whose `vfs` parameter names one of the shell's. */
export class ApswConnection extends ShellConnection {
  constructor(path: string) {
    super(path, [APSW_PYTHON!, "-I", SHELL]);
  }
}

/**
 * Keeps a node's child processes on the node's version. A package manager can replace the program's files while the
 * node runs, and the messages between these processes are not compatible across versions.
 */
import project from "../../deno.json" with { type: "json" };

/** In a bundle, it includes the commit of a development version. */
export const OWN_VERSION: string = project.version;
/** `EX_CONFIG` from sysexits.h. Deno itself never exits with it. */
export const OTHER_VERSION_EXIT_CODE = 78;

/** Parses the settings that a node passed to this process, and exits unless that node has the same version. */
export function parseChildSettings<T extends { readonly nodeVersion: string }>(json: string): T {
  const settings = JSON.parse(json) as T;
  if (settings.nodeVersion === OWN_VERSION) return settings;
  console.error(
    `walraft: Cannot start a child process: version ${OWN_VERSION} is installed, but the node runs ` +
      `${settings.nodeVersion}; start the node again`,
  );
  Deno.exit(OTHER_VERSION_EXIT_CODE);
}

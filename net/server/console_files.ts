import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { assetUrl } from "../../core/sql/wasm/asset_url.ts";

export interface ConsoleFile {
  readonly contentType: string;
  readonly plain: Uint8Array;
  readonly gzipped: Uint8Array;
  /** The ETag: a hash of the content, in quotes. */
  readonly tag: string;
}

/** `net/cli/packaging/bundle_program.ts` puts these files next to the bundled program. */
const SCRIPT = "console.js";
const STYLE = "console.css";

/** Loads the console's static assets, keyed by file name. */
export async function loadConsoleFiles(): Promise<ReadonlyMap<string, ConsoleFile>> {
  const { script, style } = await readBundled() ?? await bundlePage();
  return new Map([
    [SCRIPT, fileOf("text/javascript; charset=utf-8", script)],
    [STYLE, fileOf("text/css; charset=utf-8", style)],
  ]);
}

function fileOf(contentType: string, plain: Uint8Array): ConsoleFile {
  const digest = createHash("sha256").update(plain).digest("base64url").slice(0, 22);
  return { contentType, plain, gzipped: gzipSync(plain), tag: `"${digest}"` };
}

interface Page {
  readonly script: Uint8Array;
  readonly style: Uint8Array;
}

async function readBundled(): Promise<Page | undefined> {
  const read = (name: string) => Deno.readFile(assetUrl(name));
  try {
    return { script: await read(SCRIPT), style: await read(STYLE) };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/**
 * Bundles the console on demand, which takes about a third of a second. This is needed only when walraft runs
 * from source.
 */
async function bundlePage(): Promise<Page> {
  const entry = fileURLToPath(new URL("../console/main.tsx", import.meta.url));
  const directory = await Deno.makeTempDir({ prefix: "walraft-console-" });
  try {
    const { success, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["bundle", "--quiet", "--platform=browser", "--minify", "--outdir", directory, entry],
      cwd: fileURLToPath(new URL("../console/", import.meta.url)),
      env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" },
      stdin: "null",
    }).output();
    if (!success) throw new Error(`Cannot bundle ${entry}: ${new TextDecoder().decode(stderr).trim()}`);
    return {
      script: await Deno.readFile(`${directory}/main.js`),
      style: await Deno.readFile(`${directory}/main.css`),
    };
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

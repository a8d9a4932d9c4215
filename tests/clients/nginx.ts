/** Runs nginx with the rules from `walraft fleet routes`. */
import { equal } from "node:assert/strict";
import { eventually } from "../cluster/process_cluster.ts";
import { isMissing } from "../support/installed_program.ts";

export const LACKS_NGINX: boolean = await isMissing("nginx", {
  command: "apt-get install nginx",
});

/** Starts nginx as one process, and waits until it forwards requests to a node. */
export async function startNginx(rules: string, port: number): Promise<AsyncDisposable> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-nginx-" });
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) =>
    `${kind}_temp_path ${kind};`
  );
  const configuration = `daemon off; master_process off; pid pid; events {}
    http { access_log off; ${paths.join(" ")}\n${rules} }`;
  await Deno.writeTextFile(`${directory}/nginx.conf`, configuration);
  const args = ["-e", "stderr", "-p", directory, "-c", "nginx.conf"];
  const program = new Deno.Command("nginx", { args, stdin: "null" }).spawn();
  const stop = async (): Promise<void> => {
    await program[Symbol.asyncDispose]();
    await Deno.remove(directory, { recursive: true });
  };
  try {
    await eventually("nginx forwards requests", async () => {
      const response = await fetch(`http://127.0.0.1:${port}/livez`);
      await response.body?.cancel();
      equal(response.status, 200);
      return true;
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { [Symbol.asyncDispose]: stop };
}

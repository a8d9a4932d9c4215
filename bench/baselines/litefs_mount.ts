import { existsSync } from "node:fs";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { ServerProcesses } from "./server_processes.ts";

/** Starts a LiteFS primary with a static lease and no replicas. `stack` stops it. */
export async function startLitefs(
  program: string,
  stack: AsyncDisposableStack,
): Promise<{ file: string; pid: number }> {
  const processes = stack.use(await ServerProcesses.open("litefs"));
  const { directory } = processes;
  const address = `127.0.0.1:${freePorts(1)}`;
  const config = {
    fuse: { dir: `${directory}/mount` },
    data: { dir: `${directory}/data` },
    http: { addr: address },
    lease: { type: "static", candidate: true, "advertise-url": `http://${address}` },
  };
  Deno.writeTextFileSync(`${directory}/litefs.yml`, JSON.stringify(config));
  if (!processes.start(program, ["mount", "-config", `${directory}/litefs.yml`])) {
    throw new Error(`Cannot start ${program}; pass the path of the litefs binary`);
  }
  stack.defer(async () =>
    void await new Deno.Command("fusermount3", { args: ["-uz", config.fuse.dir] }).output()
  );
  await eventually("LiteFS has mounted", () => Promise.resolve(existsSync(`${config.fuse.dir}/.lag`)));
  return { file: `${config.fuse.dir}/app.db`, pid: processes.processIds[0]! };
}

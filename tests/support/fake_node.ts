/**
 * A program that imitates a node, for tests of the command that starts a development cluster. It parses the
 * `serve` arguments with the real parser and prints how it was started. It reports one member for each port
 * in FAKE_HTTP_PORTS.
 */
import { parseCommandLine } from "../../net/cli/arguments.ts";
import { SERVE } from "../../net/cli/node/serve.ts";
import type { ServeOptions } from "../../net/server/serve_options.ts";

const parsed = parseCommandLine(Deno.args, Deno.env.toObject(), (path) => Deno.readTextFileSync(path), "0");
if (typeof parsed === "string" || parsed.command !== SERVE) throw new Error("Cannot run this command");
const { http, join, exitWithParent, token } = parsed.options as ServeOptions;
const ports = (Deno.env.get("FAKE_HTTP_PORTS") ?? String(http.port)).split(",").map(Number);
const position = ports.indexOf(http.port) + 1;
if (Deno.env.get("FAKE_BROKEN") === String(position)) {
  console.error("Cannot open the disk");
  Deno.exit(1);
}

const how = join.length > 0 ? `join ${join.join(" ")}` : "bootstrap";
console.log(`started ${how} token ${token ?? "none"}`);

const server = Deno.serve({ hostname: http.host, port: http.port, onListen: () => {} }, (request) => {
  if (new URL(request.url).pathname !== "/v1/cluster") return new Response("ready\n");
  const members = ports.map((port, i) => ({
    id: i + 1,
    role: i === 0 ? "leader" : "voter",
    http_address: `127.0.0.1:${port}`,
    raft_address: `127.0.0.1:${port + ports.length}`,
  }));
  return Response.json({
    node_id: position,
    leader_id: 1,
    leader_http_address: members[0]?.http_address,
    members,
  });
});

async function stop(reason: string): Promise<void> {
  console.log(`stopped by ${reason}`);
  await server.shutdown();
  Deno.exit(0);
}

if (Deno.env.get("FAKE_STUBBORN") === undefined) {
  Deno.addSignalListener("SIGTERM", () => void stop("SIGTERM"));
}
if (exitWithParent) {
  for await (const _ of Deno.stdin.readable) { /* Wait for the end of the input. */ }
  await stop("the end of its parent");
}

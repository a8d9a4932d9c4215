/** A web server with an embedded database node. Start instances 1, 2 and 3, and then stop any one of them. */
import { sql } from "walraft";
import { open } from "walraft/embedded";

const [number = "1", directory = "data/guest_book", raftPort = "7001", webPort = "8001"] = Deno.args;
const at = Number(number) - 1;
const members = [0, 1, 2].map((i) => `127.0.0.1:${Number(raftPort) + i}`);

const node = await open({ data: `${directory}/${number}`, raft: members[at] as string, join: members });
const db = node.database("main");
await db.migrate(["CREATE TABLE guest (id INTEGER PRIMARY KEY, name TEXT NOT NULL)"]);

const server = Deno.serve({ hostname: "127.0.0.1", port: Number(webPort) + at }, async (request) => {
  const name = new URL(request.url).searchParams.get("name");
  if (name !== null) await db.execute(sql`INSERT INTO guest (name) VALUES (${name})`);
  const { rows } = await db.query<{ name: string }>("SELECT name FROM guest ORDER BY id");
  return new Response(rows.map((guest) => `${guest.name}\n`).join(""));
});

Deno.addSignalListener("SIGTERM", async () => {
  await server.shutdown();
  await node.close();
  Deno.exit();
});

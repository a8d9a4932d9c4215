import { strictEqual } from "node:assert/strict";
import { Intake } from "../../net/common/tcp/intake.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

Deno.test("a login waits for its turn like a request", async () => {
  const [arrival, turn] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
  const intake = new Intake();
  intake.enter = () => {
    arrival.resolve("waiting");
    return turn.promise;
  };
  const use = async (port: number) => {
    const client = await PacketClient.connect(port);
    const login = client.logIn("anyone");
    strictEqual(await Promise.race([arrival.promise, login]), "waiting");
    turn.resolve();
    strictEqual(await login, 0);
    client.close();
  };
  await withServer(undefined, use, undefined, undefined, {
    memory: new ClientMemory(undefined, undefined, intake),
  });
});

/** Opens a node with the given options, and prints its HTTP port's status without a token and with an issued one. */
import { open } from "walraft/embedded";

const node = await open(JSON.parse(Deno.args[0]!));
const { token } = await node.createToken({ role: "monitor" });
const { members } = await node.cluster();
for (const headers of [{}, { authorization: `Bearer ${token}` }]) {
  const response = await fetch(`http://${members[0]!.httpAddress}/v1/databases`, { headers });
  console.log(String(response.status));
}
await node.close();
Deno.exit();

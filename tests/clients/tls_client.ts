/** A typical client program that takes a URL as its argument. Run by `tls_test.ts`. */
import { createClient as createHttpClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";

const [url = ""] = Deno.args;
const http = createHttpClient({ url });
await http.execute("CREATE TABLE note (text TEXT)");
await http.execute({ sql: "INSERT INTO note VALUES (?)", args: ["over TLS"] });
http.close();
const socket = createSocketClient({ url: url.replace("https:", "wss:") });
console.log((await socket.execute("SELECT text FROM note")).rows[0]?.text);
socket.close();

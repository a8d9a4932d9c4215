/** Publishes undici's events for real sockets. `tests/build/node_client` uses undici itself. */
import { deepStrictEqual, equal } from "node:assert/strict";
import channels from "node:diagnostics_channel";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { probeBesidePool, watchConnections } from "./full_pool.ts";

watchConnections(channels);

type Done = (error: unknown, socket?: Socket) => void;

/** Starts a server, and a pool with one connection to it. */
async function open() {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const connectParams = { port: (server.address() as AddressInfo).port, host: "127.0.0.1" };
  const deadline = { signal: AbortSignal.timeout(30_000) };
  const accept = async (): Promise<Socket> => (await once(server, "connection", deadline))[0].resume();
  const origin = `http://127.0.0.1:${connectParams.port}`;
  const socket = connect(connectParams);
  await accept();
  const pool = {
    connector(params: typeof connectParams, done: Done): Socket | undefined {
      const made: Socket = connect(params, () => done(null, made));
      return undefined;
    },
  };
  const connector: typeof pool.connector = (...args) => pool.connector(...args);
  channels.channel("undici:client:connected").publish({ socket, connector, connectParams });
  const send = (request: object): void =>
    channels.channel("undici:client:sendHeaders").publish({
      socket,
      request: { origin, path: "/v1/query", completed: false, ...request },
    });
  const close = () => {
    socket.destroy();
    server.close();
  };
  return { origin, socket, pool, accept, send, deadline, [Symbol.dispose]: close };
}

Deno.test("a probe gets its own connection only if a call to its node occupies the pool", async () => {
  using fixture = await open();
  const { origin, socket, pool, send, deadline } = fixture;
  pool.connector = (_, done) => void done(new Error("refused"));
  let responses = 0;
  const probe = (): boolean => probeBesidePool(origin, new AbortController().signal, () => responses++);
  equal(probe(), false);
  const requests = [
    { completed: true },
    { origin: "http://other" },
    { path: "/livez" },
    { origin: new URL(origin) },
  ];
  deepStrictEqual(requests.map((request) => (send(request), probe())), [false, false, false, true]);
  channels.channel("undici:client:sendHeaders").publish({ socket: {}, request: {} });
  await once(socket.destroy(), "close", deadline);
  deepStrictEqual([probe(), responses], [false, 0]);
});

Deno.test("only an HTTP response shows that the node is alive, and the end of a probe closes its connection", async () => {
  using fixture = await open();
  const { origin, accept, send, deadline } = fixture;
  send({});
  for (const [response, expected] of [["HTTP/1.1 200 OK\r\n", 1], ["\0\0\0", 0]] as const) {
    let responses = 0;
    probeBesidePool(`${origin}/prefix`, new AbortController().signal, () => responses++);
    const socket = await accept();
    equal(String(await once(socket, "data", deadline)).split("\r\n")[0], "GET /prefix/livez HTTP/1.1");
    await once(socket.end(response), "close", deadline);
    equal(responses, expected);
  }
  for (const isConnected of [true, false]) {
    const end = new AbortController();
    probeBesidePool(origin, end.signal, () => {});
    if (!isConnected) end.abort();
    const socket = await accept();
    if (isConnected) await once(socket, "data", deadline);
    end.abort();
    await once(socket, "close", deadline);
  }
});

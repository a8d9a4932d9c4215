/**
 * Bare connections for each protocol, because a driver would cost more CPU time than the node does. Each has one
 * request in flight, and `run` resolves with "ok" or the name of the error.
 */
import { Buffer } from "node:buffer";
import net from "node:net";
import tls from "node:tls";

class Connection {
  #input = Buffer.alloc(0);
  #done;

  constructor(port, ca) {
    const address = { port, host: "127.0.0.1", noDelay: true };
    this.socket = ca === undefined ? net.connect(address) : tls.connect({ ...address, secureContext: ca });
    this.socket.on("error", () => {}).on("close", () => this.#done?.("closed")).on("data", (chunk) => {
      this.#input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
      const outcome = this.parse(this.#input);
      if (outcome === undefined) return;
      this.#input = Buffer.alloc(0);
      this.#done?.(outcome);
    });
  }

  send(bytes) {
    if (this.socket.destroyed) return Promise.resolve("closed");
    if (bytes !== undefined) this.socket.write(bytes);
    return new Promise((done) => this.#done = done);
  }
}

export class Http extends Connection {
  constructor({ httpPort, ca }) {
    super(httpPort, ca);
  }

  run(database, sql, timeoutMs) {
    const route = sql.startsWith("SELECT") ? "query" : "execute";
    return this.request(`/v1/databases/${database}/${route}`, { sql, timeout_ms: timeoutMs });
  }

  request(path, body, headers = "") {
    const json = body === undefined ? "" : JSON.stringify(body);
    return this.send(
      `${json ? "POST" : "GET"} ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\n${headers}` +
        `content-type: application/json\r\ncontent-length: ${json.length}\r\n\r\n${json}`,
    );
  }

  parse(input) {
    const text = input.toString("latin1");
    const end = text.indexOf("\r\n\r\n") + 4;
    const head = text.slice(0, end);
    if (end < 4 || text.length < end + Number(/content-length: (\d+)/.exec(head)?.[1] ?? 0)) return undefined;
    if (head.includes("connection: close")) this.socket.destroy();
    this.body = text.slice(end);
    return /"code": ?"(\w+)"/.exec(this.body)?.[1] ?? (head[9] === "2" ? "ok" : head.slice(9, 12));
  }
}

class Libsql extends Http {
  run(database, sql) {
    const requests = [{ type: "execute", stmt: { sql } }, { type: "close" }];
    return this.request("/v2/pipeline", { requests }, `x-namespace: ${database}\r\n`);
  }
}

const MYSQL_LOGIN = Buffer.concat([
  // The 4.1 protocol, the largest packet, utf8mb4, and the user root without a password.
  Buffer.from([0x01, 0x82, 0, 0, 0, 0, 0, 1, 45]),
  Buffer.alloc(23),
  Buffer.from("root\0\0"),
]);

class Mysql extends Connection {
  #login = this.send().then((outcome) => outcome === "ok" ? this.#command(1, MYSQL_LOGIN) : outcome);

  constructor({ mysqlPort }) {
    super(mysqlPort);
  }

  async run(database, sql) {
    const outcome = await this.#login;
    if (outcome !== "ok") this.socket.destroy();
    const query = Buffer.from(`\x03${sql.replace(/items\d+/, `${database}.$&`)}`);
    return outcome === "ok" ? this.#command(0, query) : outcome;
  }

  #command(sequence, payload) {
    const { length } = payload;
    return this.send(Buffer.concat([Buffer.from([length & 255, length >> 8, 0, sequence]), payload]));
  }

  /** A response is a greeting, OK, an error, or a result whose columns and rows each end with an EOF packet. */
  parse(input) {
    for (let [at, eofCount] = [0, 0]; at + 4 < input.length;) {
      const end = at + 4 + input.readUIntLE(at, 3);
      if (end > input.length) return undefined;
      const kind = input[at + 4];
      if (kind === 0xff) return `error ${input.readUInt16LE(at + 5)}`;
      if (at === 0 && (kind === 0 || input[3] === 0)) return "ok";
      if (kind === 0xfe && ++eofCount === 2) return "ok";
      at = end;
    }
  }
}

export const PROTOCOLS = { http: Http, libsql: Libsql, mysql: Mysql };

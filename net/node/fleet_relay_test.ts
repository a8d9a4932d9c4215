import { deepStrictEqual } from "node:assert/strict";
import { openPortsOf } from "./fleet_relay.ts";

Deno.test("openPortsOf() lists the ports that need no authentication, and who can reach them", () => {
  const at = (protocol: string, host: string) => ({ protocol, host, port: 1, advertised: "" });
  const listeners = [at("mysql", "127.0.0.1"), at("dqlite", "10.0.0.1")];
  const tls = { certificate: "a", key: "b", authority: "c" };
  const open = (hasNoToken: boolean, insecure: readonly string[], hasCa: boolean) =>
    Object.fromEntries(
      openPortsOf(
        { http: at("http", "localhost"), listeners, tls: hasCa ? tls : undefined, insecure },
        hasNoToken,
      ),
    );
  deepStrictEqual(open(false, [], true), {});
  deepStrictEqual(open(false, ["dqlite", "mysql", "http"], true), { dqlite: "any" });
  deepStrictEqual(open(true, [], true), { http: "local", mysql: "local" });
  deepStrictEqual(open(true, ["http", "dqlite"], false), { http: "any", mysql: "local", dqlite: "any" });
});

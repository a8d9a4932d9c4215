import assert from "node:assert/strict";
import { options } from "../../tests/support/parsed_line.ts";
import { UsageError } from "../common/usage_error.ts";
import { advertisedAddresses, isOwnAddress } from "./advertised_addresses.ts";
import { SERVE } from "../cli/node/serve.ts";

const SECRET = "s".repeat(32);

Deno.test("advertisedAddresses() picks the local --join entry for a wildcard listener", () => {
  const line =
    `serve --data d --http 0.0.0.0:4001 --insecure http --token t --cluster-secret ${SECRET} --raft 0.0.0.0:7001 --join`;
  const announced = (rest: string, ...own: string[]) =>
    advertisedAddresses(options(SERVE, `${line} ${rest}`), (host) => own.includes(host));
  assert.deepEqual(announced("a:7001 b:7001 c:7001", "b"), { raftAddress: "b:7001", httpAddress: "b:4001" });
  // Another node runs on the same machine.
  assert.equal(announced("b:7002 b:7001 [::2]:7001", "b").raftAddress, "b:7001");
  assert.equal(announced("a:7001 b:7001 --advertise-raft z:1 --advertise-http y:2", "b").httpAddress, "y:2");
  // After a power failure, the node may start before the network is up. The exit code must let systemd retry.
  assert.throws(() => announced("a:7001 c:7001", "b"), (error) => {
    assert.ok(!(error instanceof UsageError) && error instanceof Error);
    return /none of a:7001, c:7001 is local; restart the node when the network is up/.test(error.message);
  });
  assert.throws(() => announced("a:7001 b:7001", "a", "b"), /a:7001 and b:7001 are both local/);
  assert.throws(() => announced("b:7001", "b"), /Cannot join through b:7001: that is this node/);
  const three = options(SERVE, `${line} a:7001 b:7001 c:7001`);
  const again = (own: string[], last: string) =>
    advertisedAddresses(three, (host) => own.includes(host), last).raftAddress;
  // If exactly one `--join` entry is local, the node prefers that entry to its previous address, because
  // machines may swap addresses.
  assert.deepEqual(
    [again([], "b:7001"), again(["a", "b"], "b:7001"), again(["a"], "b:7001")],
    ["b:7001", "b:7001", "a:7001"],
  );
  assert.throws(() => again([], "gone:7001"), /none of/);
});

Deno.test("isOwnAddress() checks the network interfaces", () => {
  const interfaces = [{ address: "127.0.0.1" }, { address: "10.0.0.1" }, { address: "fd00::1" }];
  const own = ["127.0.0.1", "127.0.0.9", "10.0.0.1", "10.0.0.2", "fd00::1", "fd00::2"].filter((address) =>
    isOwnAddress(address, interfaces)
  );
  assert.deepEqual(own, ["127.0.0.1", "127.0.0.9", "10.0.0.1", "fd00::1"]);
});

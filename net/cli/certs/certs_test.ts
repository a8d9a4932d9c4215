import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { foldCaseBelow } from "../../../tests/support/case_folding_directory.ts";
import { hostsOf } from "./authority.ts";
import { CERTS } from "./certs.ts";

async function withDirectory(run: (directory: string) => Promise<void>): Promise<void> {
  const parent = await Deno.makeTempDir({ prefix: "walraft-certs-" });
  try {
    await run(`${parent}/certs`);
  } finally {
    await Deno.remove(parent, { recursive: true });
  }
}

const CONTEXT = { ...capturedContext(), readFile: Deno.readTextFileSync };
const parsed = (path: string) => new X509Certificate(Deno.readTextFileSync(path));

Deno.test("certs creates the CA once and a certificate on every run", async () => {
  await withDirectory(async (directory) => {
    await CERTS.run({ directory, name: "node-1", hosts: ["10.0.0.1", "one.example"], days: 10 }, CONTEXT);
    const authority = Deno.readTextFileSync(`${directory}/ca.pem`);
    await CERTS.run({ directory, name: "alice", hosts: [], days: 10 }, CONTEXT);
    const [ca, node, client] = ["ca.pem", "node-1/cert.pem", "alice/cert.pem"].map((name) =>
      parsed(`${directory}/${name}`)
    ) as [X509Certificate, X509Certificate, X509Certificate];
    assert.equal(Deno.readTextFileSync(`${directory}/ca.pem`), authority);
    assert.equal(Deno.readTextFileSync(`${directory}/alice/ca.pem`), authority);
    assert.ok(ca.ca && !node.ca);
    assert.ok(node.verify(ca.publicKey) && client.verify(ca.publicKey));
    assert.equal(node.subject, "CN=node-1");
    assert.match(`${node.subjectAltName}`, /^DNS:localhost, .*IP Address:10\.0\.0\.1, DNS:one\.example$/);
    const modes = ["ca-key.pem", "node-1/key.pem", "alice/key.pem"].map((name) =>
      (Deno.statSync(`${directory}/${name}`).mode ?? 0) & 0o777
    );
    assert.deepEqual(modes, [0o600, 0o600, 0o600]);
  });
});

Deno.test("certs renews a node certificate for the same hosts unless others are given", async () => {
  await withDirectory(async (directory) => {
    const hostsAfter = async (name: string, ...hosts: string[]): Promise<string | undefined> => {
      await CERTS.run({ directory, name, hosts, days: 10 }, CONTEXT);
      return parsed(`${directory}/${name}/cert.pem`).subjectAltName;
    };
    const first = await hostsAfter("node-1", "10.0.0.1", "fd00::1", "one.example");
    assert.equal(await hostsAfter("node-1"), first);
    assert.match(`${await hostsAfter("node-1", "10.0.0.2")}`, /:1, IP Address:10\.0\.0\.2$/);
    for (let i = 0; i < 2; i++) await hostsAfter("alice");
    assert.deepEqual(
      hostsOf(Deno.readTextFileSync(`${directory}/alice/cert.pem`)),
      [],
      "a renewed client certificate has no hosts",
    );
  });
});

Deno.test("certs reports when it creates a CA", async () => {
  await withDirectory(async (directory) => {
    for (const expected of [/^Created a new CA in /, /^$/]) {
      const context = capturedContext();
      await CERTS.run({ directory, name: "admin", hosts: [], days: 1 }, context);
      assert.match(context.output.err, expected);
    }
  });
});

Deno.test("certs never replaces a CA that is missing one of its files", async () => {
  await withDirectory(async (directory) => {
    const options = { directory, name: "node-1", hosts: ["localhost"], days: 10 };
    await CERTS.run(options, CONTEXT);
    Deno.removeSync(`${directory}/ca-key.pem`);
    await assert.rejects(() => CERTS.run(options, CONTEXT), /ca\.pem exists, but .*ca-key\.pem is missing/);
  });
});

Deno.test("certs does not replace the certificate of a name that differs only in case", async () => {
  await withDirectory(async (directory) => {
    using _ = foldCaseBelow(directory);
    for (const name of ["admin", "Admin", "Admin"]) {
      await CERTS.run({ directory, name, hosts: [], days: 1 }, CONTEXT);
    }
    assert.equal(parsed(`${directory}/admin/cert.pem`).subject, "CN=admin");
    assert.equal(parsed(`${directory}/Admin~case-1/cert.pem`).subject, "CN=Admin");
  });
});

Deno.test("certs keeps a certificate if the CA's key belongs to another CA", async () => {
  await withDirectory(async (directory) => {
    const options = { directory, name: "node-1", hosts: ["localhost"], days: 10 };
    await CERTS.run(options, CONTEXT);
    await CERTS.run({ ...options, directory: `${directory}-new` }, CONTEXT);
    Deno.copyFileSync(`${directory}-new/ca-key.pem`, `${directory}/ca-key.pem`);
    await assert.rejects(() => CERTS.run(options, CONTEXT), /ca-key\.pem does not match/);
    assert.ok(parsed(`${directory}/node-1/cert.pem`).verify(parsed(`${directory}/ca.pem`).publicKey));
  });
});

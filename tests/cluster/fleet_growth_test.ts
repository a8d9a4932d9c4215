/** Grows a fleet and retires its first cluster, while tenants sign up and work through that cluster's address. */
import { deepStrictEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { forEachConcurrently } from "../../core/base/async/concurrently.ts";
import type { Client } from "../../net/client/mod.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { isMissing } from "../support/installed_program.ts";
import { sized } from "../support/rotation.ts";
import { ProcessFleet, QUICK_ELECTION } from "./process_fleet.ts";

const TOKEN = "admin-secret-0123456789";
const TENANT_COUNT = sized(3, 300);
/** The pause between sign-ups, and their maximum number per step. A dump takes up to a second per tenant. */
const SIGN_UP_MS = 500;
const SIGN_UPS_MAX = sized(2, 300);
const LACKS_MYSQLDUMP = await isMissing("mysqldump", {
  command: "apt-get install mariadb-client",
  version: /MariaDB/,
});

/** An application that knows only the address of cluster a. */
class Application {
  readonly tenants: string[] = [];
  readonly port: number;
  readonly #client: Client;

  constructor(fleet: ProcessFleet) {
    this.port = fleet.cluster("a").nodes[0]!.protocolPort;
    this.#client = fleet.client("a");
  }

  async run(
    statements: readonly string[],
    database = "template",
    user = "admin",
    password = TOKEN,
  ): Promise<void> {
    const connection = await PacketClient.connect(this.port);
    equal(await connection.logIn(user, password), 0);
    await connection.run(`USE ${database}`, ...statements).finally(() => connection.close());
  }

  /** Each tenant has a database, a MySQL user and a token. */
  async signUp(): Promise<void> {
    const name = `customer${this.tenants.length}`;
    this.tenants.push(name);
    await this.#client.createDatabase(name, { from: "template" });
    const { id, token } = await this.#client.createToken({ grants: [{ database: name, right: "read" }] });
    await this.run([`CREATE USER ${name} IDENTIFIED BY 'pw'`, `GRANT ALL ON ${name}.* TO ${name}`]);
    await this.run([`INSERT INTO item VALUES ('of ${name}')`], name, name, "pw");
    await this.run(["SELECT * FROM item"], name, id, token);
  }

  async withSignUps(work: () => Promise<unknown>): Promise<void> {
    let isDone = false;
    const signUps = async (): Promise<void> => {
      for (let count = 0; count < SIGN_UPS_MAX && !isDone; count++) {
        await this.signUp();
        await sleep(SIGN_UP_MS);
      }
    };
    await Promise.all([signUps(), work().finally(() => isDone = true)]);
  }
}

/** Changes a user's copy in one cluster, as release 0.8 did. */
async function changeIn(fleet: ProcessFleet, cluster: string, change: string): Promise<void> {
  await fleet.client(cluster).pinned().database("_walraft").execute(`${change} WHERE id = 'customer0@%'`);
}

const REVOKE = "UPDATE tokens SET grants = '[]'";
const GRANT = "GRANT ALL ON customer0.* TO customer0";
const DIFFERS = /customer0@% differs between clusters .* in its privileges on customer0/;

async function join(fleet: ProcessFleet, application: Application): Promise<void> {
  await changeIn(fleet, "b", REVOKE);
  match(await fleet.ok("a", "fleet"), DIFFERS);
  match(await fleet.fails("c", "fleet", "join", "c"), DIFFERS);
  await application.run([GRANT]);
  await fleet.ok("c", "fleet", "join", "c");

  // Neither a repeated join nor a move may give c one of two copies.
  await changeIn(fleet, "b", REVOKE);
  await changeIn(fleet, "c", "DELETE FROM tokens");
  match((await fleet.run("c", "fleet", "join", "c")).err, DIFFERS);
  match(await fleet.fails("a", "move", "customer0", "--to", "c"), DIFFERS);
  await application.run([GRANT]);
}

async function balance(fleet: ProcessFleet, application: Application): Promise<void> {
  const run = (): Promise<string> => fleet.ok("a", "move", "customer*", "--balance");
  await application.withSignUps(run);
  await run();
  doesNotMatch(await run(), /moved/);
  const { clusters } = JSON.parse(await fleet.ok("a", "fleet", "--json"));
  const [least, , most] = clusters.map(({ databases }: { databases: number }) => databases).sort((
    a: number,
    b: number,
  ) => a - b);
  ok(most - least <= Math.max(1, most / 10), `The clusters have ${least} to ${most} databases`);
}

async function retire(fleet: ProcessFleet, application: Application): Promise<void> {
  await application.withSignUps(() => fleet.ok("a", "move", "*", "--from-cluster", "a", "--to", "b,c"));
  await changeIn(fleet, "a", REVOKE);
  match(await fleet.fails("a", "fleet", "leave", "a"), DIFFERS);
  await application.run([GRANT]);
  // While it leaves, the cluster rejects logins with an error that this application does not retry.
  await fleet.ok("a", "fleet", "leave", "a");
  await application.signUp();
  const { body } = await fleet.cluster("a").nodes[0]!.request("GET", "/metrics");
  match(body, /^walraft_fleet_relayed_calls_total [1-9]/m);
}

async function dump({ port, tenants }: Application): Promise<void> {
  const args = ["--no-defaults", "-h127.0.0.1", `-P${port}`, "-uadmin", `-p${TOKEN}`, "--all-databases"];
  const { code, stdout, stderr } = await new Deno.Command("mysqldump", { args }).output();
  equal(code, 0, new TextDecoder().decode(stderr));
  deepStrictEqual(new TextDecoder().decode(stdout).match(/(?<='of )customer\d+/g), tenants.toSorted());
}

Deno.test("a fleet grows to three clusters and retires the first, behind one address", async (test) => {
  await using fleet = await ProcessFleet.start(
    { a: 1, b: 1 },
    { token: TOKEN, protocol: "mysql", extra: [QUICK_ELECTION] },
  );
  await fleet.add("c", 1);
  await fleet.client("a").database("template").execute("CREATE TABLE item (name TEXT)");
  const application = new Application(fleet);
  await forEachConcurrently(Array.from({ length: TENANT_COUNT }), 4, () => application.signUp());
  await test.step("a third cluster joins", () => application.withSignUps(() => join(fleet, application)));
  await test.step("the tenants are balanced", () => balance(fleet, application));
  await test.step("the first cluster is drained, and leaves", () => retire(fleet, application));
  await test.step({
    name: "a dump has every tenant's row once",
    ignore: LACKS_MYSQLDUMP,
    fn: () => dump(application),
  });
});

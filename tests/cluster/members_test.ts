import { deepStrictEqual, fail, match, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { runStatus } from "../../net/cli/admin/run_status.ts";
import { capturedContext } from "../support/captured_context.ts";
import { freePorts } from "../support/free_ports.ts";
import { eventually, NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const SECRET = "right-5f2c81d0-5f2c81d0-5f2c81d0";
const WRONG_SECRET = "other-93be07a6-93be07a6-93be07a6";

interface Member {
  readonly id: number;
  readonly role: string;
  readonly http_address: string;
  readonly raft_address: string;
}

async function members(node: NodeProcess): Promise<Member[]> {
  return (await node.request("GET", "/v1/cluster")).body.members;
}

async function memberOf(cluster: ProcessCluster, node: NodeProcess): Promise<Member | undefined> {
  const list = await members(await cluster.leader());
  return list.find((member) => member.http_address === `127.0.0.1:${node.httpPort}`);
}

async function knownMember(cluster: ProcessCluster, node: NodeProcess): Promise<Member> {
  return await memberOf(cluster, node) ?? fail(`${node.name} is not a member`);
}

/** Writes one row after another through the given node until stopped; every row must be acknowledged. */
class Writer {
  readonly #acknowledged: number[];
  readonly #countBefore: number;
  readonly #done: Promise<void>;
  #stopped = false;
  #failure: unknown;

  /** Appends each value to `acknowledged` once its write has succeeded. */
  constructor(node: NodeProcess, acknowledged: number[]) {
    this.#acknowledged = acknowledged;
    this.#countBefore = acknowledged.length;
    // Save the error for later, because an unhandled rejection would abort the tests and leave the node
    // processes running.
    this.#done = this.#run(node).catch((error) => void (this.#failure = error));
  }

  async #run(node: NodeProcess): Promise<void> {
    while (!this.#stopped) {
      const value = this.#acknowledged.length;
      const { status, body } = await node.execute("INSERT INTO t (v) VALUES (?1)", [value]);
      strictEqual(status, 200, JSON.stringify(body));
      this.#acknowledged.push(value);
    }
  }

  /** Waits until this writer has written `count` more rows. Returns early if a write fails. */
  async writes(count: number): Promise<void> {
    const target = this.#acknowledged.length + count;
    await eventually("more writes succeed", () => {
      return Promise.resolve(this.#failure !== undefined || this.#acknowledged.length >= target);
    });
    if (this.#failure !== undefined) throw this.#failure;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
    if (this.#failure !== undefined) throw this.#failure;
    ok(this.#acknowledged.length > this.#countBefore, "nothing was written");
  }

  /** Stops the writer even if a test step fails, so that the writer does not keep running during the next step. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }
}

Deno.test("no write is lost while members join, leave, move and rejoin", async (test) => {
  await using cluster = await ProcessCluster.start(3);
  const [first, second, third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
  await first.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER)");
  const acknowledged: number[] = [];

  /**
   * Checks that every running node has each acknowledged row once and in order, and that their backups are
   * identical.
   */
  const check = async (): Promise<void> => {
    for (const node of cluster.running) {
      const { body } = await node.query("SELECT v FROM t ORDER BY id");
      deepStrictEqual(body.rows?.flat(), acknowledged, `${node.name}: ${JSON.stringify(body.error)}`);
    }
    const backups = await Promise.all(cluster.running.map((node) => node.backup()));
    for (const backup of backups) strictEqual(Buffer.compare(backup, backups[0]!), 0);
  };

  await test.step("a fourth node joins while writes run and becomes a voter", async () => {
    await using writer = new Writer(second, acknowledged);
    await writer.writes(20);
    const fourth = cluster.addNode();
    fourth.start();
    await cluster.ready();
    await writer.writes(20);
    await writer.stop();
    strictEqual((await memberOf(cluster, fourth))?.role, "voter");
    await check();
  });

  await test.step("the fourth node becomes a spare that forwards to the leader, then a voter again", async () => {
    const fourth = cluster.nodes[3]!;
    const { id } = await knownMember(cluster, fourth);
    await using writer = new Writer(fourth, acknowledged);
    await writer.writes(20);
    const path = `/v1/cluster/members/${id}`;
    const wanted = { role: "spare", weight: 3, failure_domain: "18446744073709551615" };
    const changed = await second.request("POST", path, wanted);
    deepStrictEqual([changed.status, changed.body], [200, { id }]);
    const known = await knownMember(cluster, fourth);
    deepStrictEqual(known, { ...known, ...wanted });
    await writer.writes(20);
    await writer.stop();
    for (const level of ["linearizable", "stale"]) {
      const { body } = await fourth.query("SELECT count(*) FROM t", { level });
      deepStrictEqual(body.rows, [[acknowledged.length]], JSON.stringify(body));
    }
    strictEqual((await fourth.request("GET", "/v1/cluster")).body.role, "spare");
    strictEqual((await fourth.request("GET", "/readyz")).status, 200);
    const backup = await fourth.request("GET", "/v1/databases/main/backup");
    strictEqual(backup.body.error.code, "not_leader");
    strictEqual(
      (await fourth.request("POST", path, { role: "voter", weight: 0, failure_domain: 0 })).status,
      200,
    );
    strictEqual((await memberOf(cluster, fourth))?.role, "voter");
    await check();
  });

  await test.step("a leadership transfer fails no writes", async () => {
    const leader = await cluster.leader();
    await using writer = new Writer(third, acknowledged);
    await writer.writes(20);
    const { status, body } = await leader.request("POST", "/v1/cluster/transfer", {});
    strictEqual(status, 200, JSON.stringify(body));
    notStrictEqual(await cluster.leader(), leader);
    await writer.writes(20);
    await writer.stop();
    await check();
  });

  await test.step("a follower is removed during writes and is no longer a member", async () => {
    const fourth = cluster.nodes[3]!;
    if (await cluster.leader() === fourth) {
      const to = (await memberOf(cluster, first))?.id;
      strictEqual((await fourth.request("POST", "/v1/cluster/transfer", { to })).status, 200);
    }
    const id = (await knownMember(cluster, fourth)).id;
    await using writer = new Writer(second, acknowledged);
    await writer.writes(20);
    const removed = await first.request("DELETE", `/v1/cluster/members/${id}`);
    strictEqual(removed.status, 200, JSON.stringify(removed.body));
    // The cluster does not notify the removed node. When the node stops receiving messages, it asks for its
    // membership status, learns of the removal and exits.
    const { code, output } = await fourth.ended();
    strictEqual(code, 1, output);
    match(output, new RegExp(`Node ${id} was removed from the cluster`));
    // The generated systemd unit restarts a node after a failure, so its variables must select exit code 0.
    const { stdout: unit } = await walraft(["service", "--data", fourth.dataDirectory]);
    const variables = [...unit.matchAll(/^Environment=(WALRAFT_\w+)=(.*)$/gm)].map((found) => found.slice(1));
    fourth.environment = Object.fromEntries(variables);
    fourth.start();
    const restarted = await fourth.ended();
    strictEqual(restarted.code, 0, restarted.output);
    await writer.writes(20);
    await writer.stop();
    strictEqual(await memberOf(cluster, fourth), undefined);
    const again = await first.request("DELETE", `/v1/cluster/members/${id}`);
    deepStrictEqual([again.status, again.body.error.code], [404, "member_not_found"]);
    await check();
  });

  await test.step("the leader is removed through a follower, and the other nodes continue", async () => {
    const leader = await cluster.leader();
    const { id } = await knownMember(cluster, leader);
    const other = cluster.running.find((node) => node !== leader)!;
    await using writer = new Writer(other, acknowledged);
    await writer.writes(20);
    const response = await other.request("DELETE", `/v1/cluster/members/${id}`);
    strictEqual(response.status, 200, JSON.stringify(response.body));
    await leader.kill();
    await writer.writes(20);
    await writer.stop();
    strictEqual((await members(other)).length, 2);

    // The node rejoins with an empty data directory and gets a new ID.
    await Deno.remove(leader.dataDirectory, { recursive: true });
    leader.restartAsJoiner(other);
    await cluster.ready();
    const back = await knownMember(cluster, leader);
    ok(back.id > id, JSON.stringify(back));
    await check();
  });

  await test.step("a node whose disk was lost returns as a new member; its old id is gone", async () => {
    const [lost] = await cluster.followers() as [NodeProcess];
    const old = await knownMember(cluster, lost);
    await using writer = new Writer(await cluster.leader(), acknowledged);
    await lost.kill();
    await Deno.remove(lost.dataDirectory, { recursive: true });
    await writer.writes(20);
    lost.restartAsJoiner(await cluster.leader());
    await cluster.ready();
    await writer.stop();
    const back = await knownMember(cluster, lost);
    ok(back.id > old.id && back.raft_address === old.raft_address, JSON.stringify(back));
    for (const node of cluster.running) {
      await eventually(`${node.name} knows three members, without the old id`, async () => {
        const ids = (await members(node)).map((member) => member.id);
        return ids.length === 3 && ids.includes(back.id) && !ids.includes(old.id);
      });
    }
    await check();
  });

  await test.step("a node that restarts on another HTTP port announces it and keeps its ID", async () => {
    const [moved] = await cluster.followers() as [NodeProcess];
    const old = await knownMember(cluster, moved);
    await moved.stop();
    moved.httpPort = freePorts(1);
    moved.start();
    for (const node of cluster.running) {
      await eventually(`${node.name} knows the new address`, async () => {
        const list = await members(node);
        const member = list.find((each) => each.id === old.id);
        return list.length === 3 && member?.http_address === `127.0.0.1:${moved.httpPort}`;
      });
    }
    await cluster.ready();
    await check();
  });
});

async function rejected(node: NodeProcess): Promise<{ code: number; output: string }> {
  node.start();
  return await node.ended();
}

Deno.test("a misconfigured node exits with an explanation", async (test) => {
  await using cluster = await ProcessCluster.empty([
    "--cluster-secret",
    SECRET,
  ]);
  const first = cluster.addNode();
  first.start();
  await cluster.ready();

  await test.step("a second process on the same data directory", async () => {
    const { code, output } = await rejected(new NodeProcess("twin", first.dataDirectory, [], []));
    notStrictEqual(code, 0);
    match(output, /data directory .* uses it; stop that process/);
  });

  await test.step("a non-loopback address without a token", async () => {
    const open = new NodeProcess("open", `${cluster.directory}/open`, [], ["--http", "0.0.0.0:0"]);
    const { code, output } = await rejected(open);
    strictEqual(code, 2, output);
    match(output, /without --token/);
  });

  await test.step("a node with the wrong cluster secret is rejected without affecting the cluster", async () => {
    const wrong = cluster.addNode();
    wrong.extra.splice(0, 2, "--cluster-secret", WRONG_SECRET);
    const { code, output } = await rejected(wrong);
    strictEqual(code, 1, output);
    match(output, /secret/);
    ok(!output.includes(WRONG_SECRET) && !output.includes(SECRET), "secrets are not printed");
    strictEqual((await members(first)).length, 1);
    strictEqual((await first.execute("CREATE TABLE t (v)")).status, 200);
  });

  await test.step("status names a member that restarted with a different secret", async () => {
    const member = cluster.addNode();
    member.extra.push("--role", "stand_by");
    member.start();
    await eventually(
      "the node has joined",
      async () => (await member.request("GET", "/readyz")).status === 200,
    );
    await member.stop();
    member.extra.splice(0, 2, "--cluster-secret", WRONG_SECRET);
    member.start();
    const line =
      `trouble: node 2 (127.0.0.1:${member.httpPort}) cannot participate because its cluster secret or certificate ` +
      "was rejected; see its server log for details\n";
    await eventually("status names the member", async () => {
      for (const { url } of [first, member]) {
        const context = capturedContext();
        await runStatus({ urls: [url], token: undefined, timeoutMs: 10_000 }, context);
        if (!context.output.out.includes(line)) throw new Error(context.output.out);
      }
      return true;
    });
    await member.stop();
    strictEqual((await first.request("DELETE", "/v1/cluster/members/2")).status, 200);
  });

  await test.step("a node without a secret is rejected", async () => {
    const without = cluster.addNode();
    without.extra.splice(0, 2);
    const { code, output } = await rejected(without);
    strictEqual(code, 1, output);
    match(output, /secret/);
    strictEqual((await members(first)).length, 1);
  });
});

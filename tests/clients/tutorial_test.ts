/** Follows docs/tutorial.md with the installed package, and uses the task board as two users in Chromium. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect } from "../../net/client/mod.ts";
import { until } from "../build/new_user.ts";
import { ConsoleBrowser, type ConsolePage, hasBrowser } from "./console_browser.ts";
import { TutorialReader } from "./tutorial_reader.ts";

/** One user's browser window, and everything that it received over the network. */
class Board {
  readonly name: string;
  readonly tab: ConsolePage;
  /** The origin of the node that most recently accepted the page's subscription. */
  node = "";
  readonly #bodies: Promise<Buffer[]>[] = [];

  constructor(name: string, tab: ConsolePage) {
    this.name = name;
    this.tab = tab;
  }

  static async open(browser: ConsoleBrowser, name: string, link: string): Promise<Board> {
    const board = new Board(name, await browser.open("about:blank", { width: 700, height: 400 }));
    await board.#record();
    await board.tab.page.goto(link);
    return board;
  }

  /** Records every response body through the browser's debugging protocol, including WebSocket messages. */
  async #record(): Promise<void> {
    const session = await this.tab.page.createCDPSession();
    const streamed = new Map<string, Buffer[]>();
    session.on("Network.dataReceived", ({ requestId, data = "" }) => {
      streamed.get(requestId)?.push(Buffer.from(data, "base64"));
    });
    session.on("Network.responseReceived", ({ requestId, type }) => {
      if (type === "Preflight") return;
      const chunks: Buffer[] = [];
      streamed.set(requestId, chunks);
      const start = session.send("Network.streamResourceContent", { requestId }).then(
        ({ bufferedData }) => Buffer.from(bufferedData, "base64"),
        // The response is already complete. If it was aborted, it has no body.
        () =>
          session.send("Network.getResponseBody", { requestId }).then(
            ({ body, base64Encoded }) => Buffer.from(body, base64Encoded ? "base64" : "utf8"),
            () => Buffer.alloc(0),
          ),
      );
      this.#bodies.push(start.then((first) => (chunks.unshift(first), chunks)));
    });
    const origins = new Map<string, string>();
    session.on("Network.webSocketCreated", ({ requestId, url }) => {
      origins.set(requestId, `http://${new URL(url).host}`);
    });
    session.on("Network.webSocketFrameReceived", ({ requestId, response: { opcode, payloadData } }) => {
      this.node = origins.get(requestId)!;
      this.#bodies.push(Promise.resolve([Buffer.from(payloadData, opcode === 1 ? "utf8" : "base64")]));
    });
    await session.send("Network.enable");
  }

  async received(): Promise<string> {
    return Buffer.concat((await Promise.all(this.#bodies)).flat()).toString();
  }

  async add(title: string, isPrivate = false): Promise<void> {
    await this.tab.fill("New task", title);
    if (isPrivate) await this.tab.click("Private");
    await this.tab.click("Add");
  }

  /** Waits until the page shows exactly these tasks, and no error. */
  async shows(todo: readonly string[], done: readonly string[]): Promise<void> {
    const expected = JSON.stringify([[`Tasks for ${this.name}`], [""], todo, done]);
    const read = `JSON.stringify(["h1", "[role=alert]", "#todo li", "#done li"].map((selector) =>
      [...document.querySelectorAll(selector)].map((element) => element.firstChild?.textContent.trim() ?? "")))`;
    let shown: unknown;
    await until(
      async () => (shown = await this.tab.page.evaluate(read)) === expected,
      () => `the page shows ${shown} instead of ${expected}`,
    );
  }
}

const MARKUP = `<img src=x onerror="throw 1">`;

/** Fills an empty board. Afterward, each user has one private task, and Ann's shared task is done. */
async function useBoard(ann: Board, bob: Board): Promise<void> {
  for (const board of [ann, bob]) await board.shows([], []);
  await ann.add(MARKUP);
  await bob.shows([`${MARKUP} (ann)`], []);
  await bob.tab.click("Finish");
  await ann.shows([], [`${MARKUP} (ann)`]);
  await ann.add("Secret of ann", true);
  await bob.add("Secret of bob", true);
  for (const board of [ann, bob]) {
    await board.shows([`Secret of ${board.name} (private)`], [`${MARKUP} (ann)`]);
  }
}

Deno.test({
  name: "the tutorial's task board shares changes, but not private tasks, while the leader is killed",
  ignore: !hasBrowser || Deno.build.os !== "linux",
  fn: async () => {
    await using reader = await TutorialReader.create();
    await reader.install();
    await reader.run("npm init");
    const links = await reader.run("node users.js");
    const linkOf = (name: string) => new RegExp(`^${name}: (\\S+)`, "m").exec(links)![1]!;
    const dev = await reader.start("walraft dev", /^ready /m);
    await reader.run("npx tsc");
    const server = await reader.start("npx esbuild", /Local: /);

    await using browser = await ConsoleBrowser.start();
    const ann = await Board.open(browser, "ann", linkOf("ann"));
    const bob = await Board.open(browser, "bob", linkOf("bob"));
    await useBoard(ann, bob);
    equal(await dev.interrupt(), 0);
    ok(!/\b(error|warning): /.test(dev.output), dev.output);

    const cluster = await reader.start("walraft cluster", /^ready /m);
    await reader.run("export WALRAFT_TOKEN_FILE");
    for (const { tab } of [ann, bob]) await tab.page.reload();
    await useBoard(ann, bob);

    // Bob knows that task IDs are consecutive, but can neither change Ann's private task nor read it in SQL.
    const asBob = connect(ann.node, { database: "main", token: new URL(linkOf("bob")).hash.slice(1) });
    const token = (await Deno.readTextFile(`${reader.project}/.walraft/admin-token`)).trim();
    const admin = connect(ann.node, { token });
    const { id } = (await admin.database("main").first("SELECT id FROM task WHERE title = 'Secret of ann'"))!;
    // deno-lint-ignore no-explicit-any -- the module exists only in the tutorial
    await rejects((asBob.module("board") as any).setDone({ id, done: true }), /There is no such task/);
    await rejects(asBob.query("SELECT * FROM task"), { code: "forbidden" });

    // Make Ann's node the leader, so that killing the leader also breaks her subscription.
    const killed = ann.node;
    await until(async () => {
      const { members, leaderId } = await admin.cluster();
      const { id } = members.find(({ httpAddress }) => `http://${httpAddress}` === killed)!;
      if (id !== leaderId) await admin.transfer(id).catch(() => {});
      return id === leaderId;
    }, () => `${killed} did not become the leader`);
    match(await reader.run("walraft status"), new RegExp(new URL(killed).host));
    await reader.run("kill -9", { PID: new RegExp(`pid (\\d+) ${killed} `).exec(cluster.output)![1]! });

    const done = [`${MARKUP} (ann)`];
    await ann.add("Second secret of ann", true);
    await ann.shows(["Second secret of ann (private)", "Secret of ann (private)"], done);
    await bob.add("After the failover");
    await ann.shows(
      ["After the failover (bob)", "Second secret of ann (private)", "Secret of ann (private)"],
      done,
    );
    await ann.tab.click("Finish");
    done.unshift("After the failover (bob)");
    await ann.shows(["Second secret of ann (private)", "Secret of ann (private)"], done);
    await bob.shows(["Secret of bob (private)"], done);
    await until(() => cluster.output.includes("exited with SIGKILL"), () => cluster.output);

    for (const [board, other] of [[ann, bob], [bob, ann]] as const) {
      ok(board.node !== killed);
      const received = await board.received();
      // Titles arrive only in streams, so these two checks show that the recording covers them.
      match(received, new RegExp(`Secret of ${board.name}`));
      match(received, /After the failover/);
      ok(
        !received.toLowerCase().includes(`secret of ${other.name}`),
        `${board.name} received a private task`,
      );
      deepEqual(board.tab.faults, []);
    }
    equal(await cluster.interrupt(), 0);
    await server.interrupt();
    deepEqual(reader.remaining, []);
  },
});

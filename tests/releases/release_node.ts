import type { Client } from "../../net/client/client.ts";
import type { Database } from "../../net/client/database.ts";
import type { Release } from "../cluster/older_program.ts";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { type ClientModules, PRESENT_MODULES, releasedModules } from "../scripts/client_modules.ts";
import { ScriptTarget } from "../scripts/script_target.ts";
import { freePorts } from "../support/free_ports.ts";

/** These listen on consecutive ports. */
const PROTOCOLS = ["mysql", "line", "dqlite"] as const;

/** One version's node as a real process, with the same version's client, commands and console. */
export class ReleaseNode extends ScriptTarget implements AsyncDisposable {
  readonly client: Client;
  readonly db: Database;
  readonly mysqlPort: number;
  readonly linePort: number;
  readonly #dqlitePort: number;
  readonly #cluster: ProcessCluster;

  constructor(cluster: ProcessCluster, firstPort: number, modules: ClientModules) {
    super(cluster.nodes[0]!.url, modules);
    this.#cluster = cluster;
    [this.mysqlPort, this.linePort, this.#dqlitePort] = [firstPort, firstPort + 1, firstPort + 2];
    this.client = new modules.Client(this.url);
    this.db = this.client.database("main");
  }

  /** @param release omitted for the present code */
  static async start(release?: Release): Promise<ReleaseNode> {
    const modules = release === undefined ? PRESENT_MODULES : await releasedModules(release.directory);
    const port = freePorts(PROTOCOLS.length);
    const listeners = PROTOCOLS.map((protocol, at) => `--listen=${protocol}=127.0.0.1:${port + at}`);
    const options = ["--exit-with-parent", "--readers=1", ...listeners];
    return new ReleaseNode(await ProcessCluster.start(1, options, release?.program), port, modules);
  }

  async openDqlite(name: string): Promise<WireClient> {
    const client = await WireClient.connect(this.#dqlitePort);
    await client.expect("database", { kind: "open", name, flags: 0, vfs: "volatile" });
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}

/** The two sides of a comparison. */
export interface Versions {
  readonly release: ReleaseNode;
  readonly present: ReleaseNode;
}

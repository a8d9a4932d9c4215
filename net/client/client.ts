import { inRange, type NameRange } from "../../core/base/name_range.ts";
import { positive, toNodeTimeoutMs } from "./values/call_arguments.ts";
import { checkOptions } from "./values/method_options.ts";
import type { Call, Json } from "./calls/attempt.ts";
import { CallRunner } from "./calls/call_runner.ts";
import { lacksListRange } from "./calls/retry.ts";
import {
  type ClusterInfo,
  type DatabaseInfo,
  type DatabaseQuota,
  type MemberChange,
  type NewMember,
  type QuotaChange,
  toClusterInfo,
  toDatabaseInfo,
  toDatabaseInfos,
  toMemberChangeBody,
  toQuotas,
} from "./cluster/cluster_types.ts";
import { Database, type DatabaseDefaults } from "./database.ts";
import type { Migration } from "./migrate.ts";
import { matchDatabases } from "./database_patterns.ts";
import { type DatabaseMigration, migrateAll, type MigrateAllOptions } from "./migrate_all.ts";
import { ASK_MS_MAX, askMembers, findTrouble, type Health, newestView } from "./cluster/health.ts";
import type { CallOptions, ListOptions, ReadLevel } from "./values/row_types.ts";
import { type Fetch, type Runtime, webRuntime } from "./calls/runtime.ts";
import {
  type Me,
  type NewToken,
  type TokenInfo,
  toMe,
  toNewTokenBody,
  toTokenInfos,
} from "./cluster/token_types.ts";
import { toTraffic, type Traffic } from "./cluster/traffic_types.ts";
import { toNodeUrl, Topology } from "./calls/topology.ts";
import { invalidArgument, isWalraftError } from "./walraft_error.ts";

export interface ClientOptions {
  /** For one call with all its attempts, in milliseconds. Default 30,000. */
  readonly timeoutMs?: number;
  /** For one attempt. Default: what is left of the call; a node that went silent is noticed without it. */
  readonly attemptTimeoutMs?: number;
  /** Attempts of one call. Default 16; the time limit usually ends it first. */
  readonly attemptsMax?: number;
  /** Make an idempotency key for every write, so that it can be repeated. Default true. */
  readonly idempotencyKeys?: boolean;
  /** Ask the cluster for its leader and members. Default true; false keeps to the addresses given, and leaders that answers name. */
  readonly discover?: boolean;
  /** Level of queries that name none. Default: what the node does, `linearizable`. */
  readonly level?: Exclude<ReadLevel, "as_of">;
  /** Largest answer that is read into memory, in bytes. Default: above what a node sends, 128 MiB. */
  readonly answerBytesMax?: number;
  /** Sent as `Authorization: Bearer …` to every node. */
  readonly token?: string;
  /** Sends the requests instead of the global `fetch`. */
  readonly fetch?: Fetch;
}

/** Options that do not depend on HTTP. */
export type SqlClientOptions = Omit<ClientOptions, "token" | "fetch">;

const MIB = 1024 * 1024;
const DEFAULTS = { timeoutMs: 30_000, attemptsMax: 16, answerBytesMax: 128 * MIB } as const;

/** Objects and defaults that the calls of a client share. */
export interface ClientDeps {
  readonly topology: Topology;
  readonly runner: CallRunner;
  readonly defaults: DatabaseDefaults;
}

/** Throws `invalid_argument`. */
export function clientDeps(
  urls: string | readonly string[],
  options: ClientOptions,
  runtime: Runtime = webRuntime(options.fetch),
): ClientDeps {
  checkOptions("connect", options);
  const list = (typeof urls === "string" ? urls.split(",") : urls).map((url) => toNodeUrl(url.trim()));
  if (list.length === 0) throw invalidArgument("Cannot connect: no URL was given");
  const topology = new Topology(list);
  const runner = new CallRunner(topology, runtime, {
    attemptsMax: positive("attemptsMax", options.attemptsMax ?? DEFAULTS.attemptsMax),
    attemptTimeoutMs: options.attemptTimeoutMs,
    discover: options.discover ?? true,
    token: options.token,
    answerBytesMax: positive("answerBytesMax", options.answerBytesMax ?? DEFAULTS.answerBytesMax),
  });
  const defaults = {
    timeoutMs: positive("timeoutMs", options.timeoutMs ?? DEFAULTS.timeoutMs),
    idempotencyKeys: options.idempotencyKeys ?? true,
    level: options.level,
  };
  return { topology, runner, defaults };
}

/** A connection to a cluster. It holds no socket of its own and needs no closing. */
export class Client {
  readonly #topology: Topology;
  readonly #runner: CallRunner;
  readonly #defaults: DatabaseDefaults;
  readonly #options: ClientOptions;
  readonly #runtime: Runtime | undefined;

  constructor(urls: string | readonly string[], options: ClientOptions = {}, runtime?: Runtime) {
    this.#options = options;
    this.#runtime = runtime;
    const { topology, runner, defaults } = clientDeps(urls, options, runtime);
    this.#topology = topology;
    this.#runner = runner;
    this.#defaults = defaults;
  }

  /**
   * The highest log index this client has seen. A query at level `index` uses it by default, so that a client always
   * reads its own writes, on any node. Hand it to another client's `sawIndex` to extend the session.
   */
  get lastIndex(): number {
    return this.#runner.seenIndex;
  }

  /** Queries at level `index` will see at least this log index from now on. */
  sawIndex(index: number): void {
    this.#runner.sawIndex(index);
  }

  /** URLs in use and the leader as far as known. */
  get nodes(): { readonly urls: readonly string[]; readonly leader: string | undefined } {
    return { urls: this.#topology.urls, leader: this.#topology.leader };
  }

  /** A handle; nothing is sent. The database is created by the first write unless the cluster forbids it. */
  database(name: string): Database {
    return new Database(name, this.#runner, this.#defaults);
  }

  /** By name. At level `stale` those that the node that answers knows, also while nobody leads. */
  async databases(options: ListOptions = {}): Promise<DatabaseInfo[]> {
    checkOptions("databases", options);
    const { prefix, after, limit, level, ...call } = options;
    const isStale = level === "stale";
    const list = async (range: NameRange): Promise<DatabaseInfo[]> => {
      // Older nodes refuse parameters that they do not know, so none is sent in vain.
      const given = Object.entries({ level: isStale ? level : undefined, ...range })
        .flatMap(([name, value]) => value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]);
      const path = given.length === 0 ? "/v1/databases" : `/v1/databases?${given.join("&")}`;
      return toDatabaseInfos(await this.#read(path, call, isStale ? "any" : "leader"));
    };
    const found = await list({ prefix, after, limit }).catch((error) => {
      const isOlder = isWalraftError(error) && lacksListRange(error);
      return isOlder ? list({}) : Promise.reject(error);
    });
    return inRange(found, options);
  }

  /**
   * Lists the databases that match names or patterns such as `customer-*`. Patterns skip databases that a rollback kept. Those contain
   * copies of the jobs, so use this method to choose the databases of a worker.
   */
  async databasesMatching(
    patterns: string | readonly string[],
    options: Pick<ListOptions, keyof CallOptions | "level"> = {},
  ): Promise<DatabaseInfo[]> {
    return [...matchDatabases(await this.databases(options), [patterns].flat()).selected];
  }

  /** Pages, bytes and indexes of one database. */
  async describeDatabase(name: string, options: CallOptions = {}): Promise<DatabaseInfo> {
    return toDatabaseInfo(await this.#read(`/v1/databases/${encodeURIComponent(name)}`, options));
  }

  /**
   * Creates an empty database. One that exists is the error `database_exists`, or with `ifNotExists` the answer
   * `created: false`.
   */
  async createDatabase(
    name: string,
    options: CallOptions & { readonly ifNotExists?: boolean } = {},
  ): Promise<{ created: boolean; index: number }> {
    checkOptions("createDatabase", options);
    const ifNotExists = options.ifNotExists ?? false;
    try {
      const repeat = ifNotExists ? "always" : "if_refused";
      const response = await this.#change("POST", "/v1/databases", { name }, options, repeat);
      return { created: true, index: Number(response.index ?? 0) };
    } catch (error) {
      if (!ifNotExists || !isWalraftError(error, "database_exists")) throw error;
      return { created: false, index: this.#runner.seenIndex };
    }
  }

  async dropDatabase(name: string, options: CallOptions = {}): Promise<{ index: number }> {
    checkOptions("dropDatabase", options);
    const path = `/v1/databases/${encodeURIComponent(name)}`;
    const response = await this.#change("DELETE", path, undefined, options);
    return { index: Number(response.index ?? 0) };
  }

  /**
   * Migrates many databases, some at a time, and goes on after a failure. Rejects with an AggregateError that names those that
   * failed. Call it again to do what is left.
   *
   * @param databases names, or patterns such as `customer-*`. A named database is created if it is missing. Patterns skip
   * databases that a rollback kept.
   */
  async migrateAll(
    databases: string | readonly string[],
    migrations: readonly Migration[],
    options: MigrateAllOptions = {},
  ): Promise<DatabaseMigration[]> {
    checkOptions("migrateAll", options);
    return await migrateAll(this, databases, migrations, options);
  }

  /** Members, roles and indexes as the answering node knows them; the leader knows most. */
  async cluster(options: CallOptions = {}): Promise<ClusterInfo> {
    return toClusterInfo(await this.#read("/v1/cluster", options));
  }

  /**
   * What is wrong with the cluster, and what to do: silent members, full disks, a lost majority. Asks every member at the address it
   * has announced.
   */
  async health(options: CallOptions = {}): Promise<Health> {
    const first = await this.cluster(options);
    const timeoutMs = Math.min(ASK_MS_MAX, options.timeoutMs ?? this.#defaults.timeoutMs);
    const own = { ...options, timeoutMs };
    const responses = await askMembers(first, (address) => this.#only(address).cluster(own));
    const cluster = newestView(first, responses);
    const trouble = findTrouble(cluster, responses, this.#topology.urls.join());
    if (cluster.leaderId !== undefined) return { cluster, trouble };
    // Who cannot list the databases for want of a leader says why there is none.
    const address = cluster.members.find(({ id }) => id === cluster.nodeId)?.httpAddress;
    const asked = address === undefined ? this : this.#only(address);
    const text = await asked.databases({ ...own, limit: 1 }).then(
      () => "no leader is known: an election is under way",
      (error) => error.code === "timeout" ? "no leader is known" : error.message,
    );
    return { cluster, trouble: [{ memberId: undefined, text }, ...trouble] };
  }

  /** A client of one member, which asks once. */
  #only(address: string): Client {
    const options = { ...this.#options, attemptsMax: 1, discover: false };
    return new Client(toNodeUrl(address, this.#topology.urls[0]), options, this.#runtime);
  }

  /** How busy members and databases are, and were in the last 15 minutes. Any member can answer. */
  async traffic(options: CallOptions = {}): Promise<Traffic> {
    return toTraffic(await this.#runner.run(this.#readOf("/v1/cluster/traffic", options, "any")));
  }

  /** Adds a member. Nodes started with `--join` add themselves. */
  async addMember(member: NewMember, options: CallOptions = {}): Promise<{ id: number }> {
    checkOptions("addMember", member);
    const addresses = { raft_address: member.raftAddress, http_address: member.httpAddress };
    const body = { ...addresses, ...toMemberChangeBody(member) };
    const response = await this.#change("POST", "/v1/cluster/members", body, options);
    return { id: Number(response.id) };
  }

  /**
   * Gives a member another role, weight or failure domain. With role `voter` it resolves when the member has caught up and
   * has its vote; after the error `commit_unknown` it gets it later by itself.
   */
  async changeMember(id: number, change: MemberChange, options: CallOptions = {}): Promise<void> {
    checkOptions("changeMember", change);
    await this.#change("POST", `/v1/cluster/members/${id}`, toMemberChangeBody(change), options, "always");
  }

  async removeMember(id: number, options: CallOptions = {}): Promise<void> {
    checkOptions("removeMember", options);
    await this.#change("DELETE", `/v1/cluster/members/${id}`, undefined, options);
  }

  /** Hands leadership over; without `to`, to a voter chosen by weight and failure domain. */
  async transfer(to?: number, options: CallOptions = {}): Promise<{ leaderId: number }> {
    const body = to === undefined ? {} : { to };
    const response = await this.#change("POST", "/v1/cluster/transfer", body, options);
    return { leaderId: Number(response.leader_id) };
  }

  /**
   * The last step of `walraft restore --all`: the cluster continues its archive, if that has the fingerprint of the restored one.
   * `archive` is the name of the cluster's own, if it has one. With `{ force: true }`, the cluster takes its archive back from a copy or
   * a later owner, as `walraft take-archive` does.
   */
  async takeOverArchive(
    fingerprint: string | { readonly force: true },
    options: CallOptions = {},
  ): Promise<{ archive: string | undefined; continued: boolean }> {
    const path = "/v1/cluster/archive/takeover";
    const body = typeof fingerprint === "string" ? { fingerprint } : { ...fingerprint };
    const { archive, continued } = await this.#change("POST", path, body, options, "always");
    return { archive: typeof archive === "string" ? archive : undefined, continued: continued === true };
  }

  /** What the token of this client may do. */
  async me(options: CallOptions = {}): Promise<Me> {
    return toMe(await this.#runner.run(this.#readOf("/v1/me", options, "any")));
  }

  /** Creates a token. The answer is the only place where it is ever shown. */
  async createToken(
    tokenRequest: NewToken,
    options: CallOptions = {},
  ): Promise<{ id: string; token: string }> {
    checkOptions("createToken", tokenRequest);
    const response = await this.#change("POST", "/v1/tokens", toNewTokenBody(tokenRequest), options);
    return { id: String(response.id), token: String(response.token) };
  }

  /** All tokens, without what makes them secret. */
  async tokens(options: CallOptions = {}): Promise<TokenInfo[]> {
    return toTokenInfos(await this.#read("/v1/tokens", options));
  }

  async revokeToken(id: string, options: CallOptions = {}): Promise<void> {
    await this.#change("DELETE", `/v1/tokens/${encodeURIComponent(id)}`, undefined, options);
  }

  /** What each database may take, where that is set. */
  async quotas(options: CallOptions = {}): Promise<DatabaseQuota[]> {
    return toQuotas(await this.#read("/v1/quotas", options));
  }

  /** @param database `*` for all that have no quota of their own */
  async setQuota(
    database: string,
    change: QuotaChange,
    options: CallOptions = {},
  ): Promise<void> {
    checkOptions("setQuota", change);
    const { sizeBytes, writesPerSecond, executorPercent } = change;
    const limits = {
      size_bytes: sizeBytes,
      writes_per_second: writesPerSecond,
      executor_percent: executorPercent,
    };
    await this.#change("POST", "/v1/quotas", { database, ...limits }, options, "always");
  }

  #read(path: string, options: CallOptions, purpose: Call["purpose"] = "leader"): Promise<Json> {
    return this.#runner.run(this.#readOf(path, options, purpose));
  }

  #readOf(path: string, options: CallOptions, purpose: Call["purpose"]): Call {
    return {
      method: "GET",
      path,
      isWrite: false,
      repeat: "always",
      purpose,
      timeoutMs: options.timeoutMs ?? this.#defaults.timeoutMs,
      signal: options.signal,
    };
  }

  #change(
    method: "POST" | "DELETE",
    path: string,
    body: object | undefined,
    options: CallOptions,
    repeat: Call["repeat"] = "if_refused",
  ): Promise<Json> {
    const timeoutMs = options.timeoutMs ?? this.#defaults.timeoutMs;
    const nodeTimeoutMs = toNodeTimeoutMs(timeoutMs);
    const text = JSON.stringify({ ...body, timeout_ms: nodeTimeoutMs });
    return this.#runner.run({
      method,
      ...(body === undefined ? { path: `${path}?timeout_ms=${nodeTimeoutMs}` } : { path, body: () => text }),
      isWrite: true,
      repeat,
      purpose: "leader",
      timeoutMs,
      signal: options.signal,
    });
  }
}

/**
 * Connects to a cluster by the URLs of some of its nodes (a list, or one string with commas). Nothing is sent yet.
 * With `database` the answer is that database instead of the client.
 *
 * ```ts
 * const db = connect("http://127.0.0.1:4001", { database: "main" });
 * await db.execute(sql`INSERT INTO city (name, people) VALUES (${"Oslo"}, ${709_037})`);
 * const rows = await db.query<{ name: string }>("SELECT name FROM city");
 * ```
 */
export function connect(
  urls: string | readonly string[],
  options: ClientOptions & { readonly database: string },
): Database;
export function connect(urls: string | readonly string[], options?: ClientOptions): Client;
export function connect(
  urls: string | readonly string[],
  options: ClientOptions & { readonly database?: string } = {},
): Client | Database {
  const client = new Client(urls, options);
  return options.database === undefined ? client : client.database(options.database);
}

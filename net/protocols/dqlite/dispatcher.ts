import type { CancelSignal } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { ClientMemory } from "../../server/sessions/client_memory.ts";
import { EMPTY, respond, type Result } from "./result.ts";
import { ClusterRequests } from "./cluster_requests.ts";
import { FailureError } from "./codec/failure.ts";
import { FAILURE } from "./codec/failure_codes.ts";
import type { ProtocolVersion } from "./codec/handshake.ts";
import type { Request } from "./codec/request.ts";
import { SqlRequests } from "./sql_requests.ts";
import type { Principal } from "../../common/principal.ts";
import { TimeoutSetting } from "../../server/sessions/timeout_setting.ts";

/** The value that dqlite sends. Clients ignore it. */
const HEARTBEAT_TIMEOUT_MS = 15_000;

export interface DispatcherDeps {
  readonly node: NodeService;
  readonly principal: Principal;
  /** Whether Open creates a database that does not exist, as dqlite does. */
  readonly createDatabases: boolean;
  readonly memory: ClientMemory;
}

/** Routes the requests of one connection to their handlers. */
export class Dispatcher {
  readonly #version: ProtocolVersion;
  readonly #sql: SqlRequests;
  readonly #cluster: ClusterRequests;

  constructor(
    { node, principal, createDatabases, memory }: DispatcherDeps,
    version: ProtocolVersion,
  ) {
    this.#version = version;
    const timeout = new TimeoutSetting(principal);
    this.#sql = new SqlRequests(node, principal, createDatabases, memory, { timeout });
    this.#cluster = new ClusterRequests(node);
  }

  /**
   * @param signal aborts when the client sends Interrupt or disconnects
   * @throws any error that `failureOf` can convert to a Failure
   */
  handle(request: Request, signal: CancelSignal): Result | Promise<Result> {
    switch (request.kind) {
      case "leader":
        return this.#cluster.leader(this.#version);
      case "client":
        return respond({ kind: "welcome", heartbeatTimeoutMs: HEARTBEAT_TIMEOUT_MS });
      case "heartbeat":
        throw new FailureError(FAILURE.requestTypeUnknown);
      case "open":
        return this.#sql.open(request);
      case "prepare":
        return this.#sql.prepare(request, signal);
      case "exec":
        return this.#sql.exec(request, signal);
      case "query":
        return this.#sql.query(request, signal);
      case "finalize":
        return this.#sql.finalize(request);
      case "exec_sql":
        return this.#sql.execSql(request, signal);
      case "query_sql":
        return this.#sql.querySql(request, signal);
      case "interrupt":
        return EMPTY;
      case "connect":
        return { kind: "close" };
      case "add":
        return this.#cluster.add(request);
      case "assign":
        return this.#cluster.assign(request);
      case "remove":
        return this.#cluster.remove(request);
      case "dump":
        return this.#cluster.dump(request);
      case "cluster":
        return this.#cluster.cluster(request);
      case "transfer":
        return this.#cluster.transfer(request);
      case "describe":
        return this.#cluster.describe();
      case "weight":
        return this.#cluster.weight(request);
    }
  }

  /** Rolls back any open transaction after the client disconnects. */
  async close(): Promise<void> {
    await this.#sql.close();
  }

  get database(): string {
    return this.#sql.database;
  }

  get isInTransaction(): boolean {
    return this.#sql.isInTransaction;
  }
}

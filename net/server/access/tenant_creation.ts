import { parseCall } from "../../../core/sql_text/call_statement.ts";
import { fromErrorRecord, NodeError, toErrorRecord } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import { replacing } from "../../../core/base/replacing.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import type { LiveListener, LiveRequest } from "../../../core/service/live.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { TenantTemplate } from "../../common/identity_provider.ts";
import type { Principal } from "../../common/principal.ts";

/** The minimum interval between warnings, because any user can cause them. */
const WARNING_MS = 10_000;

/** Returns the template from which the principal's first call creates the database, if there is one. */
export function templateOf({ grants }: Principal, database: string): TenantTemplate | undefined {
  return grants.find((grant) => grant.template !== undefined && grant.database === database)?.template;
}

/** Creates a tenant's database when an end user's call does not find it, and then retries the call. */
export class TenantCreation {
  readonly #node: NodeService;
  readonly #templates: Pick<NodeService, "branch">;
  readonly #clock: Clock;
  readonly #events: EventSink | undefined;
  /** The creations in progress, by name. Concurrent calls share one request to the leader. */
  readonly #creating = new Map<string, Promise<void>>();
  #warnAtMs: Milliseconds = -Infinity;

  /** @param templates copies the templates */
  constructor(
    node: NodeService,
    clock: Clock,
    events?: EventSink,
    templates: Pick<NodeService, "branch"> = node,
  ) {
    this.#node = node;
    this.#templates = templates;
    this.#clock = clock;
    this.#events = events;
  }

  /** Returns the node for a principal's calls. They must be authorized before they reach it. */
  nodeFor(principal: Principal): NodeService {
    const node = this.#node;
    if (principal.grants.every(({ template }) => template === undefined)) return node;
    const run = async <T>(database: string, sql: string, call: () => T | Promise<T>): Promise<T> => {
      try {
        return await call();
      } catch (error) {
        await this.#createAfter(error, principal, database, sql);
        return await call();
      }
    };
    return replacing(node, {
      query: (request) => run(request.database, request.sql, () => node.query(request)),
      write: (request) =>
        run(
          request.database,
          request.statements[0]?.sql ?? "",
          () => node.write({ ...request, mustExist: true }),
        ),
      live: (request, listener) => this.#live(principal, request, listener),
    });
  }

  #live(principal: Principal, request: LiveRequest, listener: LiveListener): () => void {
    let [hasResult, isStopped] = [false, false];
    let stop = this.#node.live(request, (update) => {
      hasResult ||= !(update instanceof NodeError);
      if (hasResult) return listener(update);
      this.#createAfter(update, principal, request.database, request.sql).then(() => {
        if (!isStopped) stop = this.#node.live(request, listener);
      }, (error) => isStopped || listener(fromErrorRecord(toErrorRecord(error))));
    });
    return () => {
      isStopped = true;
      stop();
    };
  }

  /** @throws `error` if creating the database is not the remedy */
  async #createAfter(error: unknown, principal: Principal, name: string, sql: string): Promise<void> {
    if (!(error instanceof NodeError) || error.code !== "database_not_found") throw error;
    const template = templateOf(principal, name);
    // A malformed CALL passes the access checks only so that the client receives its syntax error.
    if (template === undefined || parseCall(sql) === undefined) throw error;
    if (!this.#creating.has(name)) {
      this.#creating.set(name, this.#create(name, template).finally(() => this.#creating.delete(name)));
    }
    await this.#creating.get(name);
  }

  async #create(name: string, { from, ...firstUse }: TenantTemplate): Promise<void> {
    try {
      // The call's own timeout does not apply. A short one would abort every attempt.
      await this.#templates.branch(from, {
        name,
        isTemplate: true,
        firstUse,
        timeoutMs: LIMITS.requestMsDefault,
      });
    } catch (error) {
      if (error instanceof NodeError && error.code === "database_moved") await this.#redirect(name, error);
      else if (!(error instanceof NodeError) || error.code !== "database_exists") {
        throw this.#failed(name, error);
      }
    }
    // This waits until the database is visible on this node, so that even a stale read finds it.
    await this.#node.describeDatabase(name);
  }

  /**
   * Sends the call to the template's cluster, which alone can create the database. Returns if another
   * cluster owns the name, or if this one has dropped its database.
   */
  async #redirect(name: string, { details }: NodeError): Promise<void> {
    const { state } = await this.#node.locate(name, LIMITS.moveHoldMsMax);
    if (state === "here") {
      // A request that failed after its claim must not keep the tenant from being created.
      const request = { name, to: details.cluster!, ifUnused: true };
      await this.#node.fleetStep("hand_over", request, LIMITS.moveHoldMsMax).catch((error) => {
        throw this.#failed(name, error);
      });
    }
    if (state !== "unowned") return;
    const message =
      `Database ${name} must be created in cluster ${details.cluster}, which has its template; ` +
      `send the request to ${details.location}`;
    throw new NodeError("database_moved", message, { ...details, database: name });
  }

  #failed(database: string, error: unknown): unknown {
    if (this.#clock.nowMs() >= this.#warnAtMs) {
      this.#warnAtMs = this.#clock.nowMs() + WARNING_MS;
      this.#events?.event("database_not_created", { database, error: messageOf(error) });
    }
    // Whatever happened to the database, the call did not run and is safe to retry.
    return error instanceof NodeError && error.mayHaveCommitted
      ? new NodeError("timeout", error.message)
      : error;
  }
}

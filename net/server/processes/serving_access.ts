import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";
import type { BorrowedViews } from "../../../core/node/view_lending/borrowed_views.ts";
import { counterOf, type Notice } from "../../../core/node/view_lending/view_messages.ts";
import type { Channel } from "../../../core/service/channel.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { QueryRequest, QueryResponse, WriteRequest, WriteResponse } from "../../../core/service/sql.ts";
import { ADMIN, may, type Principal } from "../../common/principal.ts";
import { Access } from "../access/access.ts";
import {
  commitTimeOf,
  type MainCalls,
  type ServingCalls,
  type ServingSettings,
  type TokenAdmission,
} from "./calls.ts";

interface ServingAccessDeps extends Pick<ServingSettings, "clusterId" | "isOpen"> {
  readonly main: () => Pick<Channel<ServingCalls, MainCalls>, "call">;
  readonly views: BorrowedViews;
  readonly readNotice: () => Notice;
  readonly clock: Clock;
  readonly random: Random;
}

interface Admitted extends TokenAdmission {
  readonly token: string | undefined;
  readonly untilMs: Milliseconds;
}

/**
 * How long an admission is reused. Revoking an issued token ends it immediately. This limit covers other changes, such as a
 * changed `--token-file`, which the main process also checks once a second.
 */
const ADMITTED_MS_MAX = 1_000;
/** The size of the admission cache. An entry takes at most a request head. */
const ADMITTED_MAX = 1_000;

/**
 * The `Access` of a serving process, which supports only the routes that the process serves itself. It decides
 * nothing except whether a client may run an inline query. All other work goes to the main process with the
 * client's token, and is authorized there.
 */
export class ServingAccess extends Access {
  readonly #deps: ServingAccessDeps;
  readonly #admitted = new RecentMap<string, Admitted>(ADMITTED_MAX);

  constructor(deps: ServingAccessDeps) {
    super({} as NodeService, deps);
    this.#deps = deps;
  }

  override get isOpen(): boolean {
    return this.#deps.isOpen;
  }

  override admit(token: string | undefined): Principal | Promise<Principal> {
    if (this.isOpen) return ADMIN;
    const known = token === undefined ? undefined : this.#admitted.get(token);
    return known !== undefined && this.#isValid(known) ? known : this.#ask(token);
  }

  #isValid(admitted: Admitted): boolean {
    const { untilMs, expiresMs = Infinity } = admitted;
    const { clock } = this.#deps;
    return clock.nowMs() < untilMs && clock.wallMs() < expiresMs && this.#isUnchanged(admitted);
  }

  /** Whether no token has changed since the admission. */
  #isUnchanged({ id, settings }: Admitted): boolean {
    return id === ADMIN.id || settings === counterOf(this.#deps.readNotice(), "settings");
  }

  async #ask(token: string | undefined): Promise<Admitted> {
    const { main, clock } = this.#deps;
    const untilMs = clock.nowMs() + ADMITTED_MS_MAX;
    const admitted = { ...await main().call("admit", { token }), token, untilMs };
    if (token !== undefined) this.#admitted.set(token, admitted);
    return admitted;
  }

  override nodeFor(principal: Principal): NodeService {
    const node: Pick<
      NodeService,
      "clusterId" | "query" | "confirmReads" | "write" | "testify" | "confirmByWitness"
    > = {
      clusterId: this.#deps.clusterId,
      query: (request) => this.#query(request, principal as Admitted),
      // `BorrowedViews` already shares one request among the reads of a turn.
      confirmReads: () => undefined,
      // Only the main process knows the term.
      testify: () => undefined,
      confirmByWitness: () => undefined,
      write: (request) => this.#write(request, principal as Admitted),
    };
    return node as NodeService;
  }

  #query(request: QueryRequest, client: Admitted): QueryResponse | Promise<QueryResponse> {
    const { views, clock } = this.#deps;
    const inline = may(client, "read", request.database) ? views.query(request) : undefined;
    if (!(inline instanceof Promise)) return inline ?? this.#queryInMain(request, client);
    const deadlineMs = clock.nowMs() + request.timeoutMs;
    // The node may have learned of a revocation while it caught up.
    return inline.then((response) =>
      response !== undefined && this.#isUnchanged(client)
        ? response
        : this.#queryInMain({ ...request, timeoutMs: Math.max(1, deadlineMs - clock.nowMs()) }, client)
    );
  }

  async #queryInMain({ signal, ...request }: QueryRequest, { token }: Admitted): Promise<QueryResponse> {
    const response = await this.#deps.main().call("query", { request, token }, signal);
    if (response.inlineDatabase !== undefined) {
      this.#deps.views.learn(request.database, response.inlineDatabase);
    }
    return response;
  }

  async #write(request: WriteRequest, { token }: Admitted): Promise<WriteResponse> {
    const { main, clock } = this.#deps;
    const response = await main().call("write", { request, token });
    return { ...response, committedMs: commitTimeOf(response, clock.nowMs()) };
  }
}

import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { isFromOtherLog } from "../../base/history/index_range.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { ExecutorCore, type ExecutorCoreOptions } from "../../executor/process/executor_core.ts";
import { InlineRunner } from "../../executor/inline/inline_runner.ts";
import { TurnBudget } from "../../executor/inline/turn_budget.ts";
import type { QueryRequest, QueryResponse } from "../../service/sql.ts";
import type { EncodedFields } from "../../sql/values.ts";
import { SharedRequests } from "./shared_requests.ts";
import {
  type BorrowedReads,
  counterOf,
  type LentView,
  type Notice,
  type ViewRequest,
  type ViewUpdate,
} from "./view_messages.ts";
import { collect, type Tally } from "../../sql/statistics/tally.ts";

interface BorrowedViewsOptions extends
  Pick<
    ExecutorCoreOptions,
    "engineFor" | "disk" | "random" | "formats" | "functions"
  > {
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly cacheKib: number;
  readonly sessionBytesMax: number;
  /** Calls `LentViews.lend`. The update arrives through `apply` before the promise resolves. */
  readonly ask: (request: ViewRequest) => Promise<void>;
  readonly readNotice: () => Notice;
}

/** After this long, even an unchanged view is requested again, so that the reported age of the data stays accurate. */
const FRESH_MS_MAX = 100;
/** The number of database names whose ID is remembered. Each takes about 200 bytes. */
const NAMES_MAX = 32_000;
/** The number of query durations in one report. More would not improve the percentiles. */
const TIMES_MAX = 100;

/**
 * Runs inline queries in a serving process, on views that the main process lends. A query returns exactly what
 * the main process could have returned at some moment during the call.
 */
export class BorrowedViews {
  readonly #options: BorrowedViewsOptions;
  readonly #core: ExecutorCore;
  readonly #runner: InlineRunner;
  readonly #turn: TurnBudget;
  /** The database that each name had when the main process last ran one of its queries. */
  readonly #databases = new RecentMap<string, DatabaseId>(NAMES_MAX);
  readonly #views = new Map<DatabaseId, LentView>();
  /** Linearizable reads ask separately, so that a lost quorum does not delay other reads. */
  readonly #requests: Readonly<Record<"confirmed" | "published", SharedRequests>>;
  #update: ViewUpdate | undefined;
  #isOutdated = true;
  /** Whether an update failed halfway. The lender never repeats a message, so the page indexes stay incomplete. */
  #isBroken = false;
  readonly #opening = new Set<DatabaseId>();
  readonly #counts = new Map<string, number>();
  #timesMs: Milliseconds[] = [];
  readonly #tallies = new Map<DatabaseId, Tally[]>();

  constructor(options: BorrowedViewsOptions) {
    this.#options = options;
    this.#runner = new InlineRunner(options.clock, options.sessionBytesMax);
    const { clock, endOfTurn, cacheKib, ask } = options;
    this.#turn = new TurnBudget(clock, endOfTurn, () => {});
    this.#core = new ExecutorCore({
      ...options,
      ...this.#runner.coreOptions(cacheKib),
      // A corrupt page is not reported here. The node reruns the query, reads the same page and repairs it.
      post: () => {},
    });
    const requests = (confirms: boolean): SharedRequests =>
      new SharedRequests(
        options,
        (databases, timeoutMs) =>
          ask({
            databases,
            confirmMs: confirms ? timeoutMs : undefined,
            askedMs: clock.nowMs(),
            seen: this.seen,
          }),
      );
    this.#requests = { confirmed: requests(true), published: requests(false) };
  }

  /** The number of the last update. No view that it withdrew is read again. */
  get seen(): number {
    return this.#update?.number ?? 0;
  }

  apply(update: ViewUpdate): void {
    if (!update.keepsViews) this.#views.clear();
    this.#update = update;
    this.#isOutdated = false;
    if (this.#isBroken) return;
    this.#isBroken = true;
    for (const message of update.messages) {
      if (message.kind === "close") this.#views.delete(message.databaseId);
      void this.#core.handle(message);
    }
    for (const view of update.views) this.#views.set(view.id, view);
    this.#isBroken = false;
  }

  /** Lets a database's queries be tried here from now on. */
  learn(name: string, id: DatabaseId): void {
    this.#databases.set(name, id);
  }

  /** Returns the result, or undefined if the node must run the query instead. The node also reports all errors. */
  query(request: QueryRequest): QueryResponse | undefined | Promise<QueryResponse | undefined> {
    const { database: name, level, timeoutMs } = request;
    const id = this.#databases.get(name);
    if (level === "as_of" || id === undefined || this.#isBroken) return undefined;
    if (request.isDescribed || request.signal?.aborted) return undefined;
    if (!this.#runner.allows(id, request)) return undefined;
    const startMs = this.#options.clock.nowMs();
    const isFresh = !this.#isOutdated && startMs - (this.#update?.askedMs ?? -Infinity) < FRESH_MS_MAX;
    const run = (isEarlier: boolean) => this.#run(request, id, startMs, isEarlier);
    const response = level !== "linearizable" && isFresh ? run(true) : undefined;
    if (response !== undefined) return response;
    return this.#requests[level === "linearizable" ? "confirmed" : "published"].join(
      name,
      startMs + timeoutMs,
    )
      .then(() => run(false), () => undefined);
  }

  /** Returns the queries since the last call. */
  takeReads(): BorrowedReads {
    const reads = { counts: [...this.#counts], timesMs: this.#timesMs, tallies: [...this.#tallies] };
    this.#tallies.clear();
    this.#counts.clear();
    this.#timesMs = [];
    return reads;
  }

  /** @param isEarlier whether the view was lent before the query arrived, and so must be shown to be current */
  #run(
    request: QueryRequest,
    id: DatabaseId,
    startMs: Milliseconds,
    isEarlier: boolean,
  ): QueryResponse | undefined {
    const { clock, readNotice } = this.#options;
    const { database: name, level, index = 0, maxAgeMs = Infinity } = request;
    const [view, update] = [this.#views.get(id), this.#update];
    if (view?.name !== name || update === undefined || this.#turn.isSpent || this.#isBroken) return undefined;
    const beganMs = clock.nowMs();
    const ageMs = level === "linearizable" ? 0 : update.ageMs + beganMs - update.askedMs;
    if (level === "index" ? index > update.index : level === "stale" && ageMs > maxAgeMs) return undefined;
    // In a fleet, another cluster's bookmark needs a linearizable read.
    if (level === "index" && isFromOtherLog(index, update.index)) return undefined;
    const fields = this.#read(view, request);
    const nowMs = clock.nowMs();
    this.#turn.spend(nowMs - beganMs);
    // Read the notice after the pages. If the view has not expired by now, none of them was overwritten.
    const notice = readNotice();
    const hasExpired = counterOf(notice, "expirations") !== counterOf(update.notice, "expirations");
    if (hasExpired || counterOf(notice, "changes") !== counterOf(update.notice, "changes")) {
      this.#isOutdated = true;
      if (hasExpired || isEarlier) return undefined;
    }
    if (fields === undefined) return undefined;
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    if (this.#timesMs.length < TIMES_MAX) this.#timesMs.push(nowMs - startMs);
    for (const tally of this.#runner.talliesOfLast(nowMs - beganMs) ?? []) {
      const list = this.#tallies.get(id);
      if (list === undefined) this.#tallies.set(id, [tally]);
      else collect(list, tally);
    }
    return { fields, index: update.index, ageMs };
  }

  #read(view: LentView, request: QueryRequest): EncodedFields | undefined {
    if (!this.#runner.allows(view.id, request)) return undefined;
    const session = this.#core.reader(view.id);
    if (session === undefined) return void this.#open(view);
    const fields = this.#runner.query(session, view.id, request, view.viewIndex);
    // Measure the session again, because the query may have enlarged it.
    this.#core.reader(view.id);
    return fields;
  }

  async #open(view: LentView): Promise<void> {
    if (this.#opening.has(view.id) || !this.#runner.mayOpen(this.#core)) return;
    this.#opening.add(view.id);
    // If the session cannot be opened, the node keeps running the database's queries.
    const viewIndex = (): LogIndex | undefined =>
      this.#isBroken ? undefined : this.#views.get(view.id)?.viewIndex;
    await this.#runner.open(this.#core, view.id, viewIndex).catch(() => {});
    this.#opening.delete(view.id);
  }
}

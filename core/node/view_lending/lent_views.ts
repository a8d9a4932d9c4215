import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { MessageToExecutor } from "../../executor/messages.ts";
import { type Executor, ExecutorSlot } from "../../executor/pool/slots.ts";
import type { View } from "../../pages/database.ts";
import type { QueryRequest } from "../../service/sql.ts";
import type { Node } from "../node.ts";
import {
  advanced,
  type BorrowedReads,
  counterOf,
  type LentView,
  type Notice,
  type NoticeCounter,
  type ViewRequest,
  type ViewUpdate,
} from "./view_messages.ts";

/** The process that borrows the views. */
interface Borrower {
  /** See `ExecutorCoreOptions`. */
  readonly sessionBytesMax: number;
  /** Sends an update. It must arrive before the response to the request that caused it. */
  send(update: ViewUpdate): void;
  /** Replaces the notice. The borrower must be able to read it as soon as this method returns. */
  setNotice(notice: Notice): void;
}

/**
 * The maximum number of feed chunks in one update, about 650 KB, in addition to one for each database. A borrower
 * that is further behind catches up over several requests, and meanwhile sends its queries to the main process.
 */
const CHUNKS_MAX = 4;
/**
 * A borrower that has this many updates to acknowledge gets no views. Each update lets a one-byte counter advance
 * once more, and the counter must not return to a value that the borrower still relies on.
 */
const UNSEEN_MAX = 250;

/** Keeps views open for one serving process, and tells it when they are outdated or have expired. */
export class LentViews {
  readonly #node: Node;
  readonly #borrower: Borrower;
  readonly #slot: ExecutorSlot;
  readonly #stopListening: () => void;
  #messages: MessageToExecutor[] = [];
  /** The views at the published index, by database name. */
  readonly #views = new Map<string, View>();
  /** Older views, each with the number of the update that withdrew it. The borrower may still be reading them. */
  #withdrawn: { readonly number: number; readonly view: View }[] = [];
  #number = 0;
  #seen = 0;
  #notice: Notice = 0;
  /** The counters whose current value the borrower may rely on. Others need not advance. */
  readonly #watched = new Set<NoticeCounter>();
  #settingsIndex: LogIndex = 0;
  #isClosed = false;

  constructor(node: Node, borrower: Borrower) {
    this.#node = node;
    this.#borrower = borrower;
    const { pool, group: { reads, known, options: { log } } } = node.member;
    const outbox: Executor = {
      post: (message) => this.#messages.push(message),
      stopJob: () => {},
      lowerPriority: () => {},
      terminate: () => {},
    };
    this.#slot = new ExecutorSlot("serving process", () => log.segments(), () => outbox);
    pool.otherReaders.add(this.#slot);
    this.#stopListening = reads.onEachPublish(() => this.#onPublished());
    known.listeners.add(this.#onMembership);
  }

  /** Sends an update with a view of each database that may be read inline now. */
  async lend({ databases, confirmMs, askedMs, seen }: ViewRequest): Promise<void> {
    this.acknowledge(seen);
    const { group: { reads, known }, options: { clock } } = this.#node.member;
    if (confirmMs !== undefined && !known.isSpare) await reads.catchUp(clock.nowMs() + confirmMs);
    if (this.#isClosed) return;
    if (known.isSpare || this.#number - this.#seen >= UNSEEN_MAX) return this.recall();
    const keepsViews = this.#watched.has("changes") && this.#watched.has("expirations");
    if (!keepsViews) this.#withdraw();
    let chunksLeft = CHUNKS_MAX;
    const views: LentView[] = [];
    for (const name of databases) {
      const database = reads.findInline(name);
      if (database === undefined) continue;
      const cursor = this.#slot.follow(database, this.#borrower.sessionBytesMax);
      // The first chunk does not count toward the limit, so that one large feed does not delay the other databases.
      for (let count = 0; !cursor.isCurrent && (count === 0 || chunksLeft-- > 0); count++) {
        this.#slot.post({ kind: "read", jobs: [], updates: [cursor.read()] });
      }
      if (!cursor.isCurrent) continue;
      const view = this.#views.get(name) ?? this.#watch(database.openView());
      this.#views.set(name, view);
      views.push({ name, id: database.id, viewIndex: view.index });
    }
    this.#watched.add("changes").add("expirations");
    // A later database may have displaced an earlier one from the borrower's memory.
    this.#send(
      views.filter(({ name }) => this.#slot.follows(this.#views.get(name)!.database)),
      keepsViews,
      askedMs,
    );
  }

  /**
   * Withdraws all views, and lets the borrower close deleted files. Call it regularly, so that an idle borrower
   * keeps nothing on disk.
   */
  recall(): void {
    this.#withdraw();
    this.#send([], false, -Infinity);
  }

  /** Closes the views that the borrower no longer reads, now that it has applied the update `seen`. */
  acknowledge(seen: number): void {
    this.#seen = Math.max(this.#seen, seen);
    for (const { number, view } of this.#withdrawn) if (number <= seen) view.close();
    this.#withdrawn = this.#withdrawn.filter(({ number }) => number > seen);
  }

  /** Returns the current `settings` counter, which advances when the system database next changes. */
  watchSettings(): number {
    if (!this.#watched.has("settings")) this.#settingsIndex = this.#node.changeIndex(SETTINGS_DATABASE);
    this.#watched.add("settings");
    return counterOf(this.#notice, "settings");
  }

  /** Returns the ID of the query's database if the query would be tried inline. */
  inlineDatabaseOf(request: QueryRequest): DatabaseId | undefined {
    const { pool, group } = this.#node.member;
    const database = group.reads.findInline(request.database);
    return database && pool.mayReadInline(database, request) ? database.id : undefined;
  }

  /** Adds the borrower's queries to the node's statistics. */
  count({ counts, timesMs, tallies }: BorrowedReads): void {
    const { traffic, statistics, group } = this.#node.member;
    traffic.addReads(counts, timesMs);
    for (const [id, list] of tallies) {
      const database = group.options.store.get(id);
      if (database !== undefined) statistics.add(database, list);
    }
  }

  /** Call this only after the borrower has exited. */
  close(): void {
    this.#isClosed = true;
    this.#node.member.pool.otherReaders.delete(this.#slot);
    this.#node.member.group.known.listeners.delete(this.#onMembership);
    this.#stopListening();
    this.#withdraw();
    this.acknowledge(Infinity);
  }

  #watch(view: View): View {
    view.onExpired = () => {
      this.#advance("expirations");
      // The session may have cached pages that were newer than its view.
      this.#slot.forget(view.database);
    };
    return view;
  }

  #withdraw(): void {
    for (const view of this.#views.values()) this.#withdrawn.push({ number: this.#number + 1, view });
    this.#views.clear();
  }

  #send(views: readonly LentView[], keepsViews: boolean, askedMs: Milliseconds): void {
    const { reads, options: { store: { publishedIndex: index } } } = this.#node.member.group;
    if (!this.#slot.knowsSegments) this.#slot.post({ kind: "read", jobs: [], updates: [] });
    const [messages, number, notice] = [this.#messages, ++this.#number, this.#notice];
    this.#messages = [];
    this.#borrower.send({ number, notice, keepsViews, views, messages, index, askedMs, ageMs: reads.age.ms });
  }

  #onPublished(): void {
    this.#advance("changes");
    if (!this.#watched.has("settings")) return;
    if (this.#node.changeIndex(SETTINGS_DATABASE) !== this.#settingsIndex) this.#advance("settings");
  }

  /** A node can become a spare without publishing an entry, and publishes none afterward. */
  readonly #onMembership = (): void => {
    if (!this.#node.member.group.known.isSpare) return;
    this.#advance("changes");
    this.#advance("settings");
  };

  #advance(counter: NoticeCounter): void {
    if (this.#watched.delete(counter)) {
      this.#borrower.setNotice(this.#notice = advanced(this.#notice, counter));
    }
  }
}

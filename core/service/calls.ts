/**
 * Describes the node's methods as data, so that another process can call them (`node_channel.ts`). A remote
 * call has the same name, arguments and result as the method. All values are serialized, except for the
 * arguments and results that are listed in the tables below.
 */
import type { NodeService } from "./node_service.ts";
import type { PageView, PageWriter } from "./pages.ts";
import type { Transaction, TransactionAccess } from "./sql.ts";

export interface Call {
  /** Set if the call can modify state. Such a call may have taken effect even if no response arrives. */
  readonly changes?: true;
  /** The argument that cannot be serialized and so stays in the calling process. */
  readonly takes?: Place;
  /**
   * The part of the result that cannot be serialized and so stays in the node's process. It may be the whole
   * result.
   */
  readonly gives?: Place;
}

/**
 * The location of an object that cannot be serialized. The other process receives an id and wraps it in a
 * proxy.
 */
export interface Place {
  /** The argument's position or the property's name. If undefined, the location is the whole value. */
  readonly at?: number | string;
  readonly kind: ObjectKind;
}

/**
 * Describes a synchronous getter with one argument. `of` lists the possible arguments, and the result for
 * each is sent to the other process in advance.
 */
export interface Facts {
  readonly of: readonly string[];
}

/**
 * Describes an interface as data. A `fact` member is a synchronous getter. The values of properties and facts
 * are sent to the other process initially and after each change. A `local` member works only in the node's own
 * process.
 */
export interface ObjectKind {
  readonly members: { readonly [name: string]: "property" | "fact" | "local" | Facts | Call };
  /**
   * The name of the call that releases the object. The call's result is ignored. If the other process dies,
   * the call is made automatically.
   */
  readonly end?: string;
  /** Whether this `end` call reports its error to the caller. By default, the error is ignored. */
  readonly mayEndFail?: (state: Readonly<Record<string, unknown>>, given: readonly unknown[]) => boolean;
  /**
   * Whether a call has released the object.
   * @param answer the result of the call, or undefined if the call failed
   */
  readonly isOver?: (object: never, answer: never) => boolean;
  /** Converts a value into an object with callable methods. Functions and promises need this conversion. */
  readonly toObject?: (value: never) => object;
  readonly fromObject?: (object: never) => unknown;
}

type Members<T> = { readonly [K in keyof T]-?: MemberOf<T[K]> };
type MemberOf<M> = M extends (...given: infer G) => infer A ?
    | Call
    | (A extends Promise<unknown> ? never : A extends () => void ? "local" : G extends [] ? "fact" : Facts)
  : "property";

const READS: Call = {};
const CHANGES: Call = { changes: true };

const TRANSACTION: Members<Transaction> = {
  isOpen: "property",
  shownIndex: "property",
  isReadOnly: "property",
  isProvisional: "property",
  run: READS,
  commit: CHANGES,
  rollback: READS,
};

const PAGE_VIEW: Members<PageView> = {
  index: "property",
  pageSize: "property",
  pageCount: "property",
  read: READS,
  close: READS,
};

/** A promise that is part of a result. It settles after the result itself has been returned. */
const LATER: ObjectKind = {
  members: { answer: CHANGES },
  isOver: () => true,
  toObject: (answer: Promise<unknown>) => ({ answer: () => answer }),
  fromObject({ answer }: { answer: () => Promise<unknown> }) {
    const later = answer();
    // The caller might never await the promise.
    later.catch(() => {});
    return later;
  },
};

const PAGE_WRITER: Members<PageWriter> = {
  isOpen: "property",
  index: "property",
  term: "property",
  pageSize: "property",
  commit: { changes: true, gives: { at: "committed", kind: LATER } },
  renew: READS,
  close: READS,
};

/** A result stream or an upload. Each chunk is sent only when the receiver requests it. */
const STREAM: ObjectKind = {
  members: { next: READS, return: READS },
  end: "return",
  isOver: (_, answer: IteratorResult<unknown> | undefined) => answer === undefined || answer.done === true,
  toObject: (stream: AsyncIterable<unknown>) => stream[Symbol.asyncIterator](),
  fromObject: (stream: AsyncIterator<unknown>) => ({
    next: () => stream.next(),
    return: async () => await stream.return?.() ?? { done: true, value: undefined },
    [Symbol.asyncIterator]() {
      return this;
    },
  }),
};

const FUNCTION: ObjectKind = {
  members: { call: CHANGES },
  toObject: (call: () => unknown) => ({ call }),
  fromObject: ({ call }: { call: () => unknown }) => call,
};

const isOver = ({ isOpen }: Transaction | PageWriter): boolean => !isOpen;

/** See `Transaction.rollback`. */
const mayEndFail: NonNullable<ObjectKind["mayEndFail"]> = ({ isProvisional }, [timeoutMs]) =>
  isProvisional === true && timeoutMs !== undefined;

const NODE: Members<NodeService> = {
  nodeId: "property",
  clusterId: "property",
  isReady: "fact",
  isUpgraded: "fact",
  runsHere: { of: ["read", "deferred", "write"] satisfies TransactionAccess[] },
  httpAddresses: "fact",
  traits: "fact",
  metrics: READS,
  cluster: READS,
  traffic: READS,
  query: READS,
  write: CHANGES,
  writeOutcome: READS,
  beginTransaction: { gives: { kind: { members: TRANSACTION, end: "rollback", mayEndFail, isOver } } },
  activity: READS,
  cancel: READS,
  changeIndex: READS,
  schemaIndex: READS,
  watch: "local",
  live: "local",
  listDatabases: READS,
  describeDatabase: READS,
  createDatabase: CHANGES,
  dropDatabase: CHANGES,
  backup: { gives: { at: "chunks", kind: STREAM } },
  restore: { changes: true, takes: { at: 1, kind: STREAM } },
  restoreAsOf: CHANGES,
  branch: CHANGES,
  rollback: CHANGES,
  changes: READS,
  readChanges: READS,
  diff: { gives: { at: "rest", kind: STREAM } },
  checkpoint: READS,
  listConsumers: READS,
  acknowledge: CHANGES,
  deleteConsumer: CHANGES,
  startReplica: READS,
  exportReplica: { gives: { at: "chunks", kind: STREAM } },
  readFrames: READS,
  openPages: { gives: { kind: { members: PAGE_VIEW, end: "close" } } },
  openPageWriter: { gives: { kind: { members: PAGE_WRITER, end: "close", isOver } } },
  addMember: CHANGES,
  removeMember: CHANGES,
  changeMember: CHANGES,
  transferLeadership: CHANGES,
  takeOverArchive: CHANGES,
  forward: CHANGES,
  handleForwarded: { takes: { at: 1, kind: FUNCTION } },
};

export const NODE_KIND: ObjectKind = { members: NODE };

/**
 * The calls of a node as data, for those who make them in another process (`node_channel.ts`). Names, requests and answers are those
 * of the methods. All that travels is plain data, except in the places that these tables name.
 */
import type { NodeService } from "./node_service.ts";
import type { PageView, PageWriter } from "./pages.ts";
import type { Transaction, TransactionAccess } from "./sql.ts";

export interface Call {
  /** Something may have changed although no answer came. */
  readonly changes?: true;
  /** The argument that stays with the caller. */
  readonly takes?: Place;
  /** The answer, or a part of it, that stays with the node. */
  readonly gives?: Place;
}

/** Place of an object that does not travel. The other process gets its id, and an object that passes calls on to it. */
export interface Place {
  /** Position of the argument, or name of the part. Undefined: the whole. */
  readonly at?: number | string;
  readonly kind: ObjectKind;
}

/** A method that says at once what is so, for each of its arguments. */
export interface Facts {
  readonly of: readonly string[];
}

/** An interface as data. Properties and facts are told to the other process before it asks, and again when they have changed. */
export interface ObjectKind {
  readonly members: { readonly [name: string]: "property" | "fact" | Facts | Call };
  /** The call that gives the object up. It needs no answer, and is made for a process that has died. */
  readonly end?: string;
  /** Whether a call has ended the object. @param answer undefined: the call has failed */
  readonly isOver?: (object: never, answer: never) => boolean;
  /** For a value that is not used by its methods. */
  readonly toObject?: (value: never) => object;
  readonly fromObject?: (object: never) => unknown;
}

type Members<T> = { readonly [K in keyof T]-?: MemberOf<T[K]> };
type MemberOf<M> = M extends (...given: infer G) => infer A
  ? Call | (A extends Promise<unknown> ? never : G extends [] ? "fact" : Facts)
  : "property";

const ASKS: Call = {};
const CHANGES: Call = { changes: true };

const TRANSACTION: Members<Transaction> = {
  isOpen: "property",
  shownIndex: "property",
  isReadOnly: "property",
  run: ASKS,
  commit: CHANGES,
  rollback: ASKS,
};

const PAGE_VIEW: Members<PageView> = {
  index: "property",
  pageSize: "property",
  pageCount: "property",
  read: ASKS,
  close: ASKS,
};

/** An answer that comes after the first one. */
const LATER: ObjectKind = {
  members: { answer: CHANGES },
  isOver: () => true,
  toObject: (answer: Promise<unknown>) => ({ answer: () => answer }),
  fromObject({ answer }: { answer: () => Promise<unknown> }) {
    const later = answer();
    // The caller may not wait for it.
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
  renew: ASKS,
  close: ASKS,
};

/** A stream of answers, or an upload. Each piece is sent when the receiver asks for it. */
const STREAM: ObjectKind = {
  members: { next: ASKS, return: ASKS },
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

const NODE: Members<NodeService> = {
  nodeId: "property",
  clusterId: "property",
  isReady: "fact",
  runsHere: { of: ["read", "deferred", "write"] satisfies TransactionAccess[] },
  httpAddresses: "fact",
  traits: "fact",
  metrics: ASKS,
  cluster: ASKS,
  traffic: ASKS,
  query: ASKS,
  write: CHANGES,
  writeOutcome: ASKS,
  beginTransaction: { gives: { kind: { members: TRANSACTION, end: "rollback", isOver } } },
  activity: ASKS,
  cancel: ASKS,
  changeIndex: ASKS,
  listDatabases: ASKS,
  describeDatabase: ASKS,
  createDatabase: CHANGES,
  dropDatabase: CHANGES,
  backup: { gives: { at: "chunks", kind: STREAM } },
  restore: { changes: true, takes: { at: 1, kind: STREAM } },
  restoreAsOf: CHANGES,
  branch: CHANGES,
  rollback: CHANGES,
  changes: ASKS,
  diff: { gives: { at: "rest", kind: STREAM } },
  checkpoint: ASKS,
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

/** Reads a compiled statement, as EXPLAIN lists it, to find the tables whose values it stores in other tables. */

/** One row of EXPLAIN. */
export interface Instruction {
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: string;
  readonly p5: number;
}

type Tables = ReadonlySet<string>;

export interface ProgramFlow {
  /** The tables that the statement reads, except to look for deferred foreign key violations. */
  readonly reads: Tables;
  /** For each table that gets rows, the other tables that supply values. A filter or a count supplies none. */
  readonly fills: ReadonlyMap<string, Tables>;
  /** For each table that gets rows, the tables that supply their rowids. */
  readonly rowids: ReadonlyMap<string, Tables>;
  /** For each unique index that gets rows, its root page and the tables that supply its key. */
  readonly keys: readonly { readonly table: string; readonly rootPage: number; readonly sources: Tables }[];
}

/** @returns undefined for a b-tree that belongs to no user's table */
export type TableAt = (database: number, rootPage: number | "new") => string | undefined;

type Cursor =
  | { readonly kind: "table"; readonly table: string | undefined; readonly rootPage: number }
  /** A sorter, a transient index or a table-valued function. */
  | { readonly kind: "transient"; readonly sources: Set<string> }
  | { readonly kind: "record"; readonly register: number };

const NONE: Tables = new Set();
/** OPFLAG_P2ISREG: the statement has just created the b-tree. */
const ROOT_IS_NEW = 0x10;
const JUMP = /^(?:Goto|NotNull)$/;
const BINARY = /^(?:Add|Subtract|Multiply|Divide|Remainder|Concat|BitAnd|BitOr|Shift\w+|And|Or)$/;
/** These opcodes store a value in register P2 that comes from no row. */
const CONSTANT =
  /^(?:Integer|Int64|Real|String8?|Blob|Variable|NewRowid|Sequence|Count|ZeroOrNull|BeginSubrtn)$/;
/** These aggregates keep the values that they receive. The others only summarize them. */
const COLLECTS = /concat|_group_|string_agg/;

export function flowOf(program: readonly Instruction[], tableAt: TableAt): ProgramFlow {
  const tracer = new Tracer(tableAt);
  for (const instruction of program) tracer.step(instruction);
  return tracer;
}

/**
 * Follows values through the registers in the order of the listing. SQLite lists a subquery before its consumer, so
 * the only jumps that matter are the forward ones: in CASE and coalesce(), and from each arm of a compound query.
 */
class Tracer implements ProgramFlow {
  readonly reads = new Set<string>();
  readonly fills = new Map<string, Set<string>>();
  readonly rowids = new Map<string, Tables>();
  readonly keys: ProgramFlow["keys"][number][] = [];
  readonly #tableAt: TableAt;
  readonly #cursors = new Map<number, Cursor>();
  /** Holds only the registers that have a table's values. */
  readonly #registers = new Map<number, Tables>();
  readonly #writtenAt = new Map<number, number>();
  /** The registers at each forward jump, by its target. */
  readonly #jumps = new Map<number, Map<number, Tables>>();
  /** The address after each subquery that yields rows, by the register that identifies it. */
  readonly #coroutineEnds = new Map<number, number>();
  #address = 0;
  #foreignKeyScanEnd = 0;
  /** The tables whose old and new rows a trigger's program can read. */
  #triggerRows = NONE;

  constructor(tableAt: TableAt) {
    this.#tableAt = tableAt;
  }

  step(instruction: Instruction): void {
    const { opcode, p1, p2 } = instruction;
    if (opcode === "Init") this.#beginProgram();
    for (const [register, tables] of this.#jumps.get(this.#address) ?? []) {
      this.#registers.set(register, union(tables, this.#read(register)));
    }
    if (opcode === "InitCoroutine") this.#coroutineEnds.set(p1, p2);
    const target = opcode === "Yield" ? this.#coroutineEnds.get(p1) ?? 0 : JUMP.test(opcode) ? p2 : 0;
    if (target > this.#address && this.#registers.size > 0) {
      const merged = this.#jumps.get(target) ?? new Map<number, Tables>();
      for (const [register, tables] of this.#registers) {
        merged.set(register, union(tables, merged.get(register) ?? NONE));
      }
      this.#jumps.set(target, merged);
    }
    if (opcode === "FkIfZero") this.#foreignKeyScanEnd = Math.max(p2, this.#foreignKeyScanEnd);
    this.#useCursor(instruction);
    this.#compute(instruction);
    this.#address++;
  }

  /** EXPLAIN lists the program of each trigger after the statement's own. */
  #beginProgram(): void {
    this.#triggerRows = new Set([...this.reads, ...this.fills.keys()]);
    for (const map of [this.#cursors, this.#registers, this.#writtenAt, this.#jumps, this.#coroutineEnds]) {
      map.clear();
    }
    this.#address = this.#foreignKeyScanEnd = 0;
  }

  #useCursor({ opcode, p1, p2, p3, p4, p5 }: Instruction): unknown {
    switch (opcode) {
      case "OpenRead":
      case "ReopenIdx":
      case "OpenWrite": {
        const table = this.#tableAt(p3, opcode === "OpenWrite" && (p5 & ROOT_IS_NEW) !== 0 ? "new" : p2);
        const isRead = opcode !== "OpenWrite" && this.#address >= this.#foreignKeyScanEnd;
        if (isRead && table !== undefined) this.reads.add(table);
        return this.#cursors.set(p1, { kind: "table", table, rootPage: p2 });
      }
      case "OpenEphemeral":
      case "OpenAutoindex":
      case "SorterOpen":
      case "VOpen":
        return this.#cursors.set(p1, { kind: "transient", sources: new Set() });
      case "OpenDup":
        return this.#cursors.has(p2) && this.#cursors.set(p1, this.#cursors.get(p2)!);
      case "OpenPseudo":
        return this.#cursors.set(p1, { kind: "record", register: p2 });
      case "Column":
      case "VColumn":
        return this.#write(p3, this.#rowOf(p1));
      case "Rowid":
      case "IdxRowid":
      case "RowData":
      case "SorterData":
        return this.#write(p2, this.#rowOf(p1));
      case "Insert":
        this.#noteRowid(p1, this.#read(p3));
        return this.#store(p1, union(this.#read(p2), this.#read(p3)));
      case "NoConflict":
        return this.#noteKey(p1, this.#read(p3, Number(p4)));
      case "IdxInsert":
      case "SorterInsert":
        return this.#store(p1, this.#read(p2));
      case "RowCell":
        return this.#store(p1, this.#rowOf(p2));
      case "VFilter":
        return this.#store(p1, this.#read(p3 + 2, this.#argumentCount(p3 + 2)));
    }
  }

  #compute({ opcode, p1, p2, p3, p4, p5 }: Instruction): void {
    if (BINARY.test(opcode)) return this.#write(p3, union(this.#read(p1), this.#read(p2)));
    if (CONSTANT.test(opcode)) return this.#write(p2, NONE);
    switch (opcode) {
      case "Null":
        for (let register = p2; register <= Math.max(p2, p3); register++) this.#write(register, NONE);
        return;
      case "SoftNull":
        return this.#write(p1, NONE);
      case "Param":
        return this.#write(p2, this.#triggerRows);
      case "SCopy":
      case "IntCopy":
      case "Not":
      case "BitNot":
      case "IsTrue":
        return this.#write(p2, this.#read(p1));
      case "Copy":
      case "Move":
        for (let i = 0; i < (opcode === "Copy" ? p3 + 1 : p3); i++) this.#write(p2 + i, this.#read(p1 + i));
        return;
      case "MakeRecord":
        return this.#write(p3, this.#read(p1, p2));
      case "Function":
      case "PureFunc": {
        const declared = Number(/\((-?\d+)\)$/.exec(p4)?.[1] ?? -1);
        return this.#write(p3, this.#read(p2, declared >= 0 ? declared : this.#argumentCount(p2, p1)));
      }
      case "AggStep":
      case "AggStep1":
        return this.#write(p3, COLLECTS.test(p4) ? this.#read(p2, p5) : NONE);
      case "AggValue":
        return this.#write(p3, this.#read(p1));
    }
  }

  /**
   * The listing omits the length of a variable argument list. Arguments are computed in order, so the list ends at
   * the first register that is older than its predecessor.
   * @param constants a bit for each argument that is computed elsewhere
   */
  #argumentCount(first: number, constants = 0): number {
    for (let count = 0, latest = -1;; count++) {
      if (count < 32 && (constants >> count & 1) === 1) continue;
      const address = this.#writtenAt.get(first + count) ?? -1;
      if (address <= latest) return count;
      latest = address;
    }
  }

  #read(first: number, count = 1): Tables {
    let tables = NONE;
    for (let i = 0; i < count; i++) tables = union(tables, this.#registers.get(first + i) ?? NONE);
    return tables;
  }

  #write(register: number, tables: Tables): void {
    this.#writtenAt.set(register, this.#address);
    if (tables.size > 0) this.#registers.set(register, tables);
    else this.#registers.delete(register);
  }

  #rowOf(number: number): Tables {
    const cursor = this.#cursors.get(number);
    if (cursor?.kind === "record") return this.#read(cursor.register);
    if (cursor?.kind === "transient") return new Set(cursor.sources);
    return cursor?.table === undefined ? NONE : new Set([cursor.table]);
  }

  #noteRowid(number: number, tables: Tables): void {
    const cursor = this.#cursors.get(number);
    if (cursor?.kind !== "table" || cursor.table === undefined) return;
    this.rowids.set(cursor.table, union(tables, this.rowids.get(cursor.table) ?? NONE));
  }

  #noteKey(number: number, sources: Tables): void {
    const cursor = this.#cursors.get(number);
    if (cursor?.kind !== "table" || cursor.table === undefined) return;
    this.keys.push({ table: cursor.table, rootPage: cursor.rootPage, sources });
  }

  #store(number: number, tables: Tables): void {
    const cursor = this.#cursors.get(number);
    if (cursor?.kind === "transient") { for (const table of tables) cursor.sources.add(table); }
    if (cursor?.kind !== "table" || cursor.table === undefined) return;
    const sources = new Set([...this.fills.get(cursor.table) ?? [], ...tables]);
    sources.delete(cursor.table);
    this.fills.set(cursor.table, sources);
  }
}

function union(a: Tables, b: Tables): Tables {
  return a.size === 0 ? b : b.size === 0 ? a : new Set([...a, ...b]);
}

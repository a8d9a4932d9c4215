/** Applies each instruction to sets of values, and records what reaches the result and what parameters meet. */
import type { Affinity } from "../../../core/sql/writer/stored_table.ts";
import { BytecodeFlow, type Instruction, isJump, type Registers } from "./bytecode_flow.ts";
import { aggregateResult, aggregateStep, byWords, numeric, scalarResult } from "./function_results.ts";
import type { Btree } from "./schema_copy.ts";
import {
  ANY,
  BLOB,
  INTEGER,
  NONE,
  NULL,
  NUMBER,
  ONE,
  type Origins,
  REAL,
  TEXT,
  union,
  type Values,
  ZERO,
} from "./value_sets.ts";

/** How a parameter is used, from the strongest evidence of its type to the weakest. */
export const USAGES = ["stored", "compared", "operand"] as const;
type Usage = typeof USAGES[number];

type Effect = (op: Instruction, r: Registers, types: BytecodeTypes) => void;

/** By SQLite's affinity codes. */
const AFFINITIES: Readonly<Record<string, Affinity>> = {
  B: "text",
  C: "number",
  D: "number",
  E: "real",
  F: "number",
};
const CASTS: Readonly<Record<string, Values>> = { A: BLOB, B: TEXT, C: NUMBER, D: INTEGER, E: REAL };
/** A function's P4 is its name and its declared number of arguments, which is negative if that can vary. */
const FUNCTION = /^(.*)\((-?\d+)\)$/;

const EFFECTS = byWords<Effect>({
  "Integer": ({ p1, p2 }, r) => r.set(p2, [ZERO, ONE][p1] ?? INTEGER & ~ZERO),
  "Int64 Count Sequence NewRowid IntCopy IsTrue OffsetLimit": ({ p2 }, r) => r.set(p2, INTEGER),
  "AddImm MemMax": ({ p1 }, r) => r.set(p1, INTEGER),
  "RowSetRead": ({ p3 }, r) => r.set(p3, INTEGER),
  "Real": ({ p2 }, r) => r.set(p2, REAL),
  "String8 String": ({ p2 }, r) => r.set(p2, TEXT),
  "Blob": ({ p2 }, r) => r.set(p2, BLOB),
  "VInitIn GetSubtype": ({ p2 }, r) => r.set(p2, ANY),
  "VColumn": ({ p3 }, r) => r.set(p3, ANY),
  "SoftNull": ({ p1 }, r) => r.set(p1, NULL),
  "Null BeginSubrtn"({ p2, p3 }, r) {
    for (let at = p2; at <= Math.max(p2, p3); at++) r.set(at, NULL);
  },
  "Variable": ({ p1, p2 }, r, { parameters }) => r.set(p2, parameters[p1 - 1] ?? ANY),
  "SCopy": ({ p1, p2 }, r) => r.set(p2, r.get(p1)),
  "Copy": ({ p1, p2, p3 }, r) => r.range(p1, p3 + 1).forEach((_, at) => r.set(p2 + at, r.get(p1 + at))),
  "Move": ({ p1, p2, p3 }, r) =>
    r.range(p1, p3).forEach((values, at) => r.set(p2 + at, values).set(p1 + at, NULL)),

  "Not BitNot": ({ p1, p2 }, r) => r.set(p2, INTEGER | r.get(p1) & NULL),
  "And Or BitAnd BitOr ShiftLeft ShiftRight": ({ p1, p2, p3 }, r) =>
    r.set(p3, INTEGER | (r.get(p1) | r.get(p2)) & NULL),
  "ZeroOrNull": ({ p1, p2, p3 }, r) => r.set(p2, ZERO | (r.get(p1) | r.get(p3)) & NULL),
  "Add Subtract Multiply Divide Remainder"({ opcode, p1, p2, p3 }, r, types) {
    const [right, left] = [p1, p2].map((at) => numeric(types.origins.classesOf(r.get(at)))) as [
      Values,
      Values,
    ];
    const byZero = /Divide|Remainder/.test(opcode) && r.get(p1) & ~(INTEGER & ~ZERO) ? NULL : NONE;
    types.note("operand", r.get(p1) | r.get(p2), NUMBER);
    // Integers overflow to REAL.
    r.set(p3, REAL | left & right & INTEGER | (left | right) & NULL | byZero);
  },
  "Concat"({ p1, p2, p3 }, r, types) {
    types.note("operand", r.get(p1) | r.get(p2), TEXT | NUMBER);
    r.set(p3, TEXT | (r.get(p1) | r.get(p2)) & NULL);
  },
  "Cast": ({ p1, p2 }, r) => r.set(p1, (CASTS[String.fromCharCode(p2)] ?? ANY) | r.get(p1) & NULL),
  "Affinity"(op, r, types) {
    types.convert(op, r);
    r.range(op.p1, op.p2).forEach((values, at) => r.set(op.p1 + at, types.asStored(values)));
  },
  "RealAffinity": ({ p1 }, r, { origins }) => r.set(p1, origins.withAffinity(r.get(p1), "real")),
  "MustBeInt"({ p1, p2 }, r, types) {
    types.note("operand", r.get(p1), INTEGER);
    r.set(
      p1,
      INTEGER |
        (p2 === 0 ? types.origins.filter(r.get(p1) & ~ANY, (origin) => "parameter" in origin) : r.get(p1)),
    );
  },
  "TypeCheck": (op, r, types) => types.convertStrictly(op, r),
  "HaltIfNull"(op, r, { required }) {
    required.set(op, (required.get(op) ?? NONE) | r.get(op.p3));
    r.set(op.p3, r.get(op.p3) & ~NULL);
  },

  "Function PureFunc"({ p2, p3, p4 }, r, types) {
    const [, name = "", count] = FUNCTION.exec(p4!)!;
    const args = Number(count) >= 0 ? r.range(p2, Number(count)) : p2 === 0 ? [] : [r.get(p2), ANY];
    if (/^(?:like|glob|regexp|lower|upper|trim)$/.test(name)) types.note("operand", union(args), TEXT);
    r.set(p3, scalarResult(name, args, types.origins.classesOf(args[0] ?? NONE)));
  },
  "AggStep"({ p2, p3, p4, p5 }, r, { origins }) {
    r.set(
      p3,
      aggregateStep(FUNCTION.exec(p4!)![1]!, r.get(p3), r.range(p2, p5), origins.classesOf(r.get(p2))),
    );
  },
  "AggInverse": ({ p3 }, r) => r.set(p3, r.get(p3) | NULL),
  "AggFinal AggValue": ({ p1, p3, p4 }, r) =>
    r.set(p3 || p1, aggregateResult(FUNCTION.exec(p4!)![1]!, r.get(p1))),
  // min() and max() set P1 to keep the columns of an earlier row, which have the same types.
  "CollSeq": ({ p1 }, r) => r.set(p1, ZERO),

  "OpenRead OpenWrite ReopenIdx": ({ p1, p2 }, r, types) => r.set(~p1, types.cursorOn(p2)),
  "OpenEphemeral OpenAutoindex SorterOpen VOpen": ({ p1 }, r, { origins }) =>
    r.set(~p1, origins.bitOf(`cursor ${p1}`, { fields: [] })),
  "OpenDup": ({ p1, p2 }, r) => r.set(~p1, r.get(~p2)),
  "NullRow": ({ p1 }, r) => r.set(~p1, r.get(~p1) | NULL),
  "SorterData RowData": ({ p1, p2 }, r) => r.set(p2, r.get(~p1) & ~NULL),
  "Column": ({ p1, p2, p3 }, r, types) =>
    r.set(p3, types.field(r.get(types.rowRegisters.get(p1) ?? ~p1), p2)),
  "Rowid IdxRowid": ({ p1, p2 }, r, types) => r.set(p2, types.rowid(r.get(~p1))),
  "MakeRecord"(op, r, types) {
    types.convert(op, r);
    const record = types.origins.bitOf(op, { fields: [], register: op.p1 });
    types.widen(types.origins.in(record)[0]!.fields!, r.range(op.p1, op.p2));
    r.set(op.p3, record);
  },
  "Insert IdxInsert SorterInsert": (op, r, types) => types.insert(op, r),
  "ResultRow": ({ p1, p2 }, r, { result }) =>
    r.range(p1, p2).forEach((values, at) => result[at] = (result[at] ?? NONE) | values),

  "Eq Ne Lt Le Gt Ge": ({ p1, p3 }, r, types) => types.compare(r.get(p1), r.get(p3)),
  "SeekRowid NotExists": ({ p1, p3 }, r, types) => types.compare(r.get(p3), types.rowid(r.get(~p1))),
  "SeekLT SeekLE SeekGE SeekGT IdxLE IdxGT IdxLT IdxGE Found NotFound"({ p1, p3, p4 }, r, types) {
    if (p4 === null) return types.compare(r.get(p3), types.rowid(r.get(~p1)));
    r.range(p3, Number(p4)).forEach((values, at) => types.compare(values, types.field(r.get(~p1), at)));
  },

  "Transaction TableLock Noop Explain Close OpenPseudo DeferredSeek FinishSeek SeekHit SeekEnd Compare Permutation"() {},
  "Delete IdxDelete Clear ResetSorter RowSetAdd FilterAdd FkCheck FkCounter CursorLock CursorUnlock"() {},
  "VBegin VUpdate ClrSubtype SetSubtype Stale"() {},
});

/** The analysis of one program. It has no result if the program is too complex or has an unknown instruction. */
export class BytecodeTypes {
  readonly origins: Origins;
  /** The values of each `?`. */
  readonly parameters: readonly Values[];
  /** The values of each result column. */
  readonly result: Values[] = [];
  /** The values that each parameter meets, by `USAGE NAME`. */
  readonly usages: Map<string, Set<Values>> = new Map();
  /** The values that reach each NOT NULL check. */
  readonly required: Map<Instruction, Values> = new Map();
  /** The places, as `ADDRESS FIELD`, where NULL can be stored. */
  readonly storedNulls: Set<string> = new Set();
  /** For each pseudo-table's cursor, the register that holds its row. */
  readonly rowRegisters: ReadonlyMap<number, number>;
  readonly #btrees: ReadonlyMap<number, Btree>;
  #hasGrown = true;

  constructor(
    program: readonly Instruction[],
    btrees: ReadonlyMap<number, Btree>,
    origins: Origins,
    parameters: readonly Values[],
  ) {
    this.origins = origins;
    this.parameters = parameters;
    this.#btrees = btrees;
    this.rowRegisters = new Map(
      program.filter(({ opcode }) => opcode === "OpenPseudo").map(({ p1, p2 }) => [p1, p2]),
    );
    if (!program.every(({ opcode }) => EFFECTS.has(opcode) || isJump(opcode))) return;
    const flow = new BytecodeFlow(program, origins);
    // Temporary tables are shared by all paths, so a path must be followed again after one has grown.
    while (this.#hasGrown) {
      this.#hasGrown = false;
      if (flow.follow((op, registers) => EFFECTS.get(op.opcode)?.(op, registers, this))) continue;
      this.result.length = 0;
      this.required.clear();
      return;
    }
  }

  cursorOn(root: number): Values {
    const { origins } = this;
    const { fields = [], columns } = this.#btrees.get(root) ?? {};
    const rowid = columns?.find(({ isRowid }) => isRowid);
    return origins.bitOf(`root ${root}`, {
      fields: fields.map((column) => column === undefined ? ANY : origins.ofColumn(column)),
      rowid: rowid === undefined ? INTEGER : origins.ofColumn(rowid),
    });
  }

  /** @param rows a cursor or a record. It includes NULL if an outer join found no row. */
  field(rows: Values, at: number): Values {
    const values = this.origins.in(rows).map(({ fields = [], rowid }) =>
      fields[at] ?? (rowid === undefined && fields.length === 0 ? NONE : ANY)
    );
    return union(values) | rows & NULL;
  }

  rowid(cursor: Values): Values {
    return union(this.origins.in(cursor).map(({ rowid }) => rowid ?? INTEGER)) | cursor & NULL;
  }

  /** Applies the affinities in P4 to the registers from P1 on. */
  convert({ p1, p2, p4 }: Instruction, r: Registers): void {
    r.range(p1, p2).forEach((values, at) =>
      r.set(p1 + at, this.origins.withAffinity(values, AFFINITIES[p4?.[at] ?? ""] ?? "any"))
    );
  }

  /** Adds the values that the STRICT table in P4 may convert the registers to. */
  convertStrictly({ p1, p2, p4 }: Instruction, r: Registers): void {
    const columns = this.#btrees.values().find(({ columns }) => columns[0]?.relation === p4)?.columns;
    r.range(p1, p2).forEach((values, at) => {
      // Virtual columns shift the positions.
      const added = columns?.length === p2
        ? this.asStored(this.origins.ofColumn(columns[at]!))
        : TEXT | NUMBER;
      r.set(p1 + at, values | (values & ~NULL && added & ~NULL));
    });
  }

  /** SQLite stores a whole REAL as an integer, and RETURNING does not always convert it back. */
  asStored(values: Values): Values {
    return values |
      (this.origins.classesOf(this.origins.filter(values, (origin) => "column" in origin)) & REAL && INTEGER);
  }

  widen(fields: Values[], added: readonly Values[]): void {
    added.forEach((values, at) => {
      const before = fields[at];
      fields[at] = (before ?? NONE) | values;
      this.#hasGrown ||= fields[at] !== before;
    });
  }

  insert({ addr, opcode, p1, p2, p3 }: Instruction, r: Registers): void {
    for (const { fields: columns = [], rowid } of this.origins.in(r.get(~p1))) {
      for (const { fields = [], register } of this.origins.in(r.get(p2))) {
        if (rowid === undefined) {
          this.widen(columns, fields);
          continue;
        }
        fields.forEach((values, at) => {
          this.note("stored", values, columns[at] ?? ANY);
          if (values & NULL) this.storedNulls.add(`${addr} ${at}`);
        });
        if (opcode !== "Insert" || register === undefined) continue;
        this.note("stored", r.get(p3), rowid);
        // RETURNING reads these registers, which now have the types of their columns.
        columns.forEach((values, at) => r.set(register + at, this.asStored(values)));
      }
    }
  }

  compare(left: Values, right: Values): void {
    for (const [own, other] of [[left, right], [right, left]] as const) {
      const values = this.origins.filter(other, (origin) => "column" in origin);
      this.note("compared", own, values === ANY ? ANY : values & ~NULL);
    }
  }

  /** Records that any parameters among `own` are used with the values `other`. */
  note(usage: Usage, own: Values, other: Values): void {
    if (other === NONE || other === ANY) return;
    for (const { parameter } of this.origins.in(own)) {
      const key = `${usage} ${parameter}`;
      if (parameter !== undefined) {
        this.usages.set(key, (this.usages.get(key) ?? new Set<Values>()).add(other));
      }
    }
  }
}

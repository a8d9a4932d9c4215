/** Recognizes the statements that create, change and drop temporary objects. */
import { type Control, parseControl } from "./control.ts";
import { SavepointStack } from "./savepoint_stack.ts";
import { keywordOf, statementsOf } from "./statements.ts";
import { tableUsesOf } from "./table_uses.ts";
import { type QualifiedName, TokenReader } from "./token_reader.ts";
import { quoteName } from "./quote_name.ts";

/** The start of a CREATE, DROP or ALTER statement. All words and names are in lowercase. */
interface SchemaStatement {
  readonly verb: string;
  readonly type: string;
  /** `temp` for CREATE TEMP, and otherwise the qualifier of the name, if any. */
  readonly schema: string | undefined;
  readonly name: string;
  /** The offset of the qualified name in the SQL. */
  readonly start: number;
  /** The table of a new index or trigger, or the new name of a renamed table. */
  readonly other: QualifiedName | undefined;
  /** The kind of write that fires a new trigger. */
  readonly event: string | undefined;
  /** Whether the statement ends after the name. */
  readonly isWhole: boolean;
}

/** A quick test that is false for most SQL without temporary objects, or a setting that also needs a script. */
export function mentionsTemporary(sql: string): boolean {
  return /\b(?:temp|temporary|legacy_alter_table)\b/i.test(sql);
}

/** Whether the SQL has several statements, which may share temporary objects. */
export function mayShareTemporary(sql: string): boolean {
  if (!mentionsTemporary(sql)) return false;
  const [, second] = statementsOf(sql);
  return second !== undefined;
}

export function schemaStatementOf(sql: string): SchemaStatement | undefined {
  if (!/^(?:CREATE|DROP|ALTER)$/.test(keywordOf(sql))) return undefined;
  const reader = new TokenReader(sql);
  const verb = reader.takeName()!;
  const modifier = verb === "create" ? reader.take("temp", "temporary", "unique", "virtual") : undefined;
  const type = reader.take("table", "view", "index", "trigger");
  reader.take(verb === "create" ? "if not exists" : "if exists");
  const start = reader.peek()?.start ?? 0;
  const object = reader.takeQualifiedName();
  if (type === undefined || object === undefined) return undefined;
  const isWhole = reader.takeEnd();
  reader.take("before", "after", "instead of");
  const event = reader.take("insert", "update", "delete");
  while (reader.take("of", ",")) reader.next();
  const other = reader.take("on", "rename to") && reader.takeQualifiedName();
  const schema = object.schema ?? (modifier?.startsWith("temp") ? "temp" : undefined);
  return { verb, type, schema, name: object.name, start, other, event, isWhole };
}

/** Returns the name of the permanent table that a DROP TABLE statement may drop. */
export function droppedTableOf(sql: string): string | undefined {
  const { verb, type, schema, name } = schemaStatementOf(sql) ?? {};
  return verb === "drop" && type === "table" && schema !== "temp" ? name : undefined;
}

export function createsTemporary(sql: string): boolean {
  const statement = schemaStatementOf(sql);
  return statement?.verb === "create" && statement.schema === "temp";
}

export interface TemporaryName {
  readonly type: string;
  readonly name: string;
  /** The table of an index or trigger, as `schema.name`. */
  readonly table?: string | undefined;
  readonly event?: string | undefined;
}

interface TemporaryObject extends TemporaryName {
  /** The object was discarded unless this is the current scope. */
  readonly scope: number | undefined;
}

export type TemporaryVerdict =
  | { readonly kind: "run" }
  /** The statement drops a discarded object. Skip it or run the harmless `sql` instead, and then note it. */
  | { readonly kind: "drop"; readonly sql: string }
  | { readonly kind: "fail"; readonly message: string };

const RUN: TemporaryVerdict = { kind: "run" };
/** Bounds the memory of a connection that never drops its objects: about 50,000 names of 20 characters. */
const NAMES_LENGTH_MAX = 1024 * 1024;

/**
 * Tracks the temporary objects that a SQLite connection would hold. walraft discards them when their transaction
 * ends. Their names must then fail, because they would otherwise refer to permanent objects.
 */
export class TemporaryNames {
  readonly #objects = new Map<string, TemporaryObject>();
  #namesLength = 0;
  #scope = 0;
  #liveCount = 0;
  /** The previous value of each entry that the open transaction changed. */
  readonly #undo: [key: string, object: TemporaryObject | undefined][] = [];
  /** The number of leading entries of `#undo` to which `keepAcrossRollback` applies. */
  #keptCount = 0;
  readonly #savepoints = new SavepointStack<number>();

  /** Whether the server holds no objects. Discarded objects do not count. */
  get isEmpty(): boolean {
    return this.#liveCount === 0;
  }

  /** The name of one table or view that the server holds. */
  get liveTable(): string | undefined {
    return [...this.#objects.values()].find(({ table, scope }) =>
      table === undefined && scope === this.#scope
    )
      ?.name;
  }

  get hasDiscarded(): boolean {
    return this.#objects.size > this.#liveCount;
  }

  /** Whether a table or view has this lowercase name, even if it was discarded. */
  has(name: string): boolean {
    return this.#objects.has(keyOf("table", name));
  }

  isDiscarded(name: string): boolean {
    return this.#discarded("table", { schema: undefined, name }) !== undefined;
  }

  /** A measure of the work and the result of `save`, in characters. */
  get length(): number {
    return this.#namesLength + this.#undo.length;
  }

  /** Returns the objects that the connection would hold after either a commit or a rollback. */
  save(): TemporaryName[] {
    return [...this.#undo, ...this.#objects].flatMap(([, object]) =>
      object === undefined
        ? []
        : { type: object.type, name: object.name, table: object.table, event: object.event }
    );
  }

  /** Adds the objects of a lost connection as discarded objects. */
  restore(objects: readonly TemporaryName[]): void {
    for (const object of objects) {
      this.#store(keyOf(object.type, object.name), { ...object, scope: undefined });
    }
  }

  /** Records that the server has dropped all objects. */
  discard(): void {
    this.#scope += 1;
    this.#liveCount = 0;
  }

  /** Applies MySQL's rule to the statements so far: a rollback neither frees a name nor restores one. */
  keepAcrossRollback(): void {
    this.#keptCount = this.#undo.length;
  }

  /** Decides whether a statement would mean the same if the discarded objects still existed. */
  check(sql: string): TemporaryVerdict {
    if (!this.hasDiscarded) return RUN;
    const statement = schemaStatementOf(sql);
    if (statement === undefined) return this.#checkUses(sql);
    const { verb, type, schema, name, other, isWhole } = statement;
    const own = this.#discarded(type, statement);
    if (verb !== "create") {
      if (verb !== "drop" || own?.type !== type || !isWhole) return verdictOn(own);
      return { kind: "drop", sql: `DROP ${type} IF EXISTS temp.${quoteName(name)}` };
    }
    if (schema === "temp" && own === undefined && this.#namesLength > NAMES_LENGTH_MAX) {
      const message =
        `the names of the connection's temporary objects exceed ${NAMES_LENGTH_MAX} characters; ` +
        "drop the objects that you no longer need, or reconnect";
      return { kind: "fail", message };
    }
    const table = schema === "main" ? undefined : other && this.#discarded("table", other);
    if (table !== undefined) return verdictOn(table);
    if (this.#isTemporary(statement)) return this.#checkUses(sql, own);
    // A permanent view or trigger refers only to permanent tables.
    return type === "table" ? this.#checkUses(sql) : RUN;
  }

  /** Records a successful statement of any kind. After an automatic rollback, pass `ROLLBACK`. */
  note(sql: string): void {
    if (/^(?:INSERT|SELECT|UPDATE|DELETE)/i.test(sql)) return;
    const control = parseControl(sql);
    if (control !== undefined) return this.noteControl(control);
    const statement = schemaStatementOf(sql);
    if (statement?.verb === "create") this.#noteCreation(statement);
    else if (statement?.verb === "drop" || statement?.other !== undefined) {
      this.#move(statement, statement.other?.name);
    }
  }

  noteControl(control: Control): void {
    const count = this.#savepoints.note(control, this.#undo.length) ?? Infinity;
    while (this.#undo.length > count) {
      const [key, previous] = this.#undo.pop()!;
      const current = this.#objects.get(key);
      // MySQL has no temporary views, and no temporary triggers on permanent tables.
      const { type, table } = (current ?? previous) ?? {};
      const isKept = this.#undo.length < this.#keptCount && (type === "table" || table?.startsWith("temp."));
      this.#store(key, isKept ? current && { ...current, scope: undefined } : previous);
    }
    if (!this.#savepoints.isOpen) this.#undo.length = 0;
    this.#keptCount = Math.min(this.#keptCount, this.#undo.length);
  }

  /** @param replaced the object that the statement creates again */
  #checkUses(sql: string, replaced?: TemporaryObject): TemporaryVerdict {
    // A statement has one target, and the writes in a new trigger do not run yet.
    const events = new Set(keywordOf(sql) === "CREATE" ? [] : ["insert", "update", "delete"]);
    for (const use of tableUsesOf(sql)) {
      let object = this.#discarded("table", use);
      if (events.delete(use.action)) {
        object ??= this.#objectsOn(use).find(({ event, scope }) =>
          event === use.action && scope !== this.#scope
        );
      }
      if (object !== undefined && object !== replaced) return verdictOn(object);
    }
    return RUN;
  }

  #noteCreation(statement: SchemaStatement): void {
    const { type, name, other, event } = statement;
    if (!this.#isTemporary(statement) || this.#find(type, statement)?.scope === this.#scope) return;
    if (this.#discarded(type, statement) !== undefined) this.#move(statement, undefined);
    // A substring would keep the whole statement in memory.
    const object = structuredClone({
      type,
      name,
      event,
      table: other && this.#resolve(other),
      scope: this.#scope,
    });
    this.#change(keyOf(type, object.name), object);
  }

  /** Renames or drops an object. A table's indexes and triggers follow it, even if the table is permanent. */
  #move(statement: SchemaStatement, to: string | undefined): void {
    const { type, name } = statement;
    const object = this.#find(type, statement);
    const table = `${object === undefined ? "main" : "temp"}.${to}`;
    for (const each of type === "table" || type === "view" ? this.#objectsOn(statement) : []) {
      this.#change(keyOf(each.type, each.name), to === undefined ? undefined : { ...each, table });
    }
    if (object === undefined) return;
    this.#change(keyOf(type, name), undefined);
    if (to !== undefined) this.#change(keyOf(type, to), { ...object, name: to });
  }

  /** An index or trigger on a temporary table is also temporary. */
  #isTemporary({ schema, other }: SchemaStatement): boolean {
    return schema === undefined
      ? other !== undefined && this.#find("table", other) !== undefined
      : schema === "temp";
  }

  #resolve(table: QualifiedName): string {
    return `${table.schema ?? (this.has(table.name) ? "temp" : "main")}.${table.name}`;
  }

  #objectsOn(table: QualifiedName): TemporaryObject[] {
    const resolved = this.#resolve(table);
    return [...this.#objects.values()].filter((object) => object.table === resolved);
  }

  #find(type: string, { schema = "temp", name }: QualifiedName): TemporaryObject | undefined {
    return schema === "temp" ? this.#objects.get(keyOf(type, name)) : undefined;
  }

  #discarded(type: string, name: QualifiedName): TemporaryObject | undefined {
    const object = this.#find(type, name);
    return object?.scope === this.#scope ? undefined : object;
  }

  #change(key: string, object: TemporaryObject | undefined): void {
    if (this.#savepoints.isOpen) this.#undo.push([key, this.#objects.get(key)]);
    this.#store(key, object);
  }

  #store(key: string, object: TemporaryObject | undefined): void {
    const previous = this.#objects.get(key);
    this.#liveCount += Number(object?.scope === this.#scope) - Number(previous?.scope === this.#scope);
    this.#namesLength += (object?.name.length ?? 0) - (previous?.name.length ?? 0);
    if (object === undefined) this.#objects.delete(key);
    else this.#objects.set(key, object);
  }
}

/** A table and a view cannot have the same name. */
function keyOf(type: string, name: string): string {
  return `${type === "view" ? "table" : type} ${name}`;
}

function verdictOn(discarded: TemporaryObject | undefined): TemporaryVerdict {
  if (discarded === undefined) return RUN;
  const { type, name } = discarded;
  const message = `the temporary ${type} ${name} was discarded when its transaction or script ended; ` +
    `create it again, or run DROP ${type.toUpperCase()} ${name} to continue without it`;
  return { kind: "fail", message };
}

/** Qualifies a new index or trigger, so that a temporary table with the same name as its table cannot get it. */
export function inMain(sql: string): string {
  const { other, schema, start } = schemaStatementOf(sql) ?? {};
  return other === undefined || schema !== undefined ? sql : `${sql.slice(0, start)}main.${sql.slice(start)}`;
}

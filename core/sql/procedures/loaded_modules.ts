import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { rejected } from "../sql_errors.ts";
import { internalOf, parseStoredFacts } from "./built_in/module_facts.ts";
import { MODULE_TABLE } from "./built_in/modules.ts";
import { ProcedureRun, type ProcedureRunDeps, type RunningScript, whileLoading } from "./procedure_run.ts";
import type { Script, ScriptEngine, ScriptHost, ScriptRuntime } from "./script_engine.ts";
import { SessionTables } from "./session_tables.ts";
import type { SharedCode } from "./shared_code.ts";
import { sourceLines } from "./source_lines.ts";

/** A module that this session has looked up for a call. */
interface KnownModule {
  readonly name: string;
  readonly hash: string;
  readonly procedures: readonly string[];
  readonly reads: readonly string[];
  readonly internal: readonly string[];
  readonly toSource: RunningScript["toSource"];
  /** Loaded on the first call that needs it. */
  script: Script | undefined;
}

const { name: TABLE } = MODULE_TABLE;

/** The modules that one session has called. Their variables are private to that session. */
export class LoadedModules {
  readonly #deps: ProcedureRunDeps;
  readonly #engine: ScriptEngine | undefined;
  readonly #code: SharedCode;
  readonly #onLoading: (isLoading: boolean) => void;
  readonly #tables: SessionTables;
  readonly #modules = new Map<string, KnownModule>();
  /** The current run, which receives the scripts' host calls. */
  #running: ProcedureRun | undefined;
  readonly #host: ScriptHost = {
    ask: (sql, values) => this.#running!.ask(sql, values),
    print: (line) => this.#running!.print(line),
    shouldStop: () => this.#running!.shouldStop(),
  };

  constructor(
    deps: ProcedureRunDeps,
    engine: ScriptEngine | undefined,
    code: SharedCode,
    onLoading: (isLoading: boolean) => void,
  ) {
    this.#onLoading = onLoading;
    this.#deps = deps;
    this.#engine = engine;
    this.#code = code;
    this.#tables = new SessionTables(deps.session, deps.clock, () => {});
  }

  /** Whether scripts can run now. If false, call `prepare` first. */
  get isReady(): boolean {
    return this.#engine === undefined || this.#engine.runtime?.isReady === true;
  }

  async prepare(): Promise<void> {
    if (this.isReady) return;
    this.#onLoading(true);
    try {
      await this.#engine?.open();
    } finally {
      this.#onLoading(false);
    }
  }

  /** Releases the script memory. */
  close(): void {
    for (const { script } of this.#modules.values()) script?.close();
    this.#modules.clear();
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** @throws NodeError if the module does not exist */
  find(name: string): KnownModule {
    const [stored] = this.#tables.all(`SELECT hash FROM ${TABLE} WHERE name = ?`, name);
    if (stored === undefined) {
      throw new NodeError("not_found", `Cannot call ${name}: this database has no module of that name`);
    }
    const known = this.#modules.get(name);
    if (known !== undefined && known.hash === stored.hash) return known;
    known?.script?.close();
    this.#modules.delete(name);
    const [row] = this.#tables.all(`SELECT hash, facts FROM ${TABLE} WHERE name = ?`, name);
    const { hash, facts } = row as { hash: string; facts: string };
    const described = parseStoredFacts(facts);
    const { procedures, reads } = described;
    const toSource = linesOf(() => this.#mapOf(name));
    const module = {
      name,
      hash,
      procedures,
      reads,
      internal: internalOf(described),
      toSource,
      script: undefined,
    };
    this.#modules.set(name, module);
    return module;
  }

  /** @throws NodeError if the module fails to load */
  scriptOf(module: KnownModule): Script {
    if (module.script?.isClosed() === false) return module.script;
    const { name, toSource } = module;
    const [row] = this.#tables.all(`SELECT code FROM ${TABLE} WHERE name = ?`, name);
    const codeId = this.#code.idOf(row?.code, name);
    return module.script = this.#runtime().start(codeId, this.#host) ??
      this.#load(this.#loading(name, toSource), this.#code.unpack(row?.code, name), codeId);
  }

  /** Reads the source map without a deadline, so that an error can still be reported after a timeout. */
  #mapOf(name: string): string | null | undefined {
    const read = `SELECT map FROM ${TABLE} WHERE name = ? AND map IS NOT NULL`;
    return this.#deps.session.internal(read, [name], (row) => new TextDecoder().decode(row.columnText(0)));
  }

  /** See `ModuleHost.inspect`. */
  inspect(name: string, code: string, map: string | null): string {
    return this.#code.tried(code, () => this.#try(name, code, map));
  }

  #try(name: string, code: string, map: string | null): string {
    const running = this.#loading(name, linesOf(() => map));
    const script = this.#load(running, code);
    try {
      const [facts] = this.run(running, () => script.run("", ""));
      if (isObject(facts)) return facts;
      throw rejected(`the module ${name} returned an invalid description of itself: ${facts.slice(0, 100)}`);
    } finally {
      script.close();
    }
  }

  #loading(name: string, toSource: RunningScript["toSource"]): RunningScript {
    const limit = { name: "module_load_ms", value: LIMITS.moduleLoadMsMax };
    return { title: `Module ${name}`, limit, toSource, runStatement: whileLoading(this.#deps.session) };
  }

  #runtime(): ScriptRuntime {
    if (this.#engine === undefined) throw rejected("procedures are not available in this program");
    const { runtime } = this.#engine;
    if (!runtime?.isOpen) throw new NotPrepared();
    return runtime;
  }

  #load(running: RunningScript, code: string, codeId?: string): Script {
    const runtime = this.#runtime();
    const run = new ProcedureRun(running, this.#deps);
    this.#onLoading(true);
    try {
      return run.guard(() => this.#as(run, () => runtime.load(code, this.#host, codeId)));
    } finally {
      this.#onLoading(false);
    }
  }

  run(running: RunningScript, work: () => string): ReturnType<ProcedureRun["answer"]> {
    const run = new ProcedureRun(running, this.#deps);
    return run.answer(() => this.#as(run, work));
  }

  #as<T>(run: ProcedureRun, work: () => T): T {
    const before = this.#running;
    this.#running = run;
    try {
      return work();
    } finally {
      this.#running = before;
    }
  }
}

/** Thrown when a script is run before `prepare` has been called. */
export class NotPrepared extends NodeError {
  constructor() {
    super("internal", "Cannot run a procedure: its memory is not open");
  }
}

/** Loads the source map lazily on the first error, because most modules never need it. */
function linesOf(readMap: () => string | null | undefined): RunningScript["toSource"] {
  let lines: RunningScript["toSource"] | undefined;
  return (stack) => (lines ??= sourceLines(readMap() ?? ""))(stack);
}

function isObject(json: string): boolean {
  try {
    const value = JSON.parse(json) as unknown;
    return typeof value === "object" && value !== null && !Array.isArray(value);
  } catch {
    return false;
  }
}

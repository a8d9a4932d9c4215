/** Applies a project's migrations, deploys its modules and generates its types. */
import { existsSync, readdirSync } from "node:fs";
import { readApplied } from "../../client/migrate.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import type { ConnectionOptions } from "../connection/client_command.ts";
import { buildModule } from "../procedures/bundle_module.ts";
import { deploying } from "../procedures/call_modules.ts";
import { type Deployed, describeDeployed, moduleNameOf } from "../procedures/deploy.ts";
import { preparingIn, sqlWarnings } from "../procedures/sql_warnings.ts";
import { readMigrationFiles } from "../schema/migration_files.ts";
import { applyPlan, planMigrations } from "../schema/migration_plan.ts";
import { generateTypes, saveTypes } from "../types/types_file.ts";
import { describeError } from "../terminal/describe_error.ts";
import type { Output } from "../terminal/output.ts";
import type { ProjectFiles } from "./dev.ts";

interface ProjectDeps {
  readonly db: Database;
  /** Lists the further databases that receive the changes that succeeded in `db`. */
  readonly others?: () => Promise<readonly Database[]>;
  readonly connection: ConnectionOptions;
  readonly output: Output;
  readonly signal: AbortSignal;
}

/** Changes a database. It adds its warnings to `notes`, and returns a description of its change, if any. */
type Change = (db: Database, notes: string[]) => Promise<string | undefined>;

export class Project {
  readonly #files: ProjectFiles;
  readonly #deps: ProjectDeps;
  /** The source files of each module, as of its last successful bundling. */
  readonly #sources: Map<string, readonly string[]>;
  readonly #unbundled = new Set<string>();
  /** The errors and warnings that each step printed last. */
  readonly #problems = new Map<string, string>();
  /** The further databases whose migrations failed in this sync. They receive no modules. */
  readonly #unmigrated = new Set<string>();
  #isEdited = false;

  constructor(files: ProjectFiles, deps: ProjectDeps) {
    this.#files = files;
    this.#deps = deps;
    this.#sources = new Map(files.modules.map((path) => [path, [path]]));
  }

  get hasUnknownImports(): boolean {
    return this.#unbundled.size > 0;
  }

  /** Returns the files whose changes require a sync. */
  paths(): string[] {
    const { migrations, queries, overrides } = this.#files;
    const scripts = [migrations, queries, overrides].flatMap((path) =>
      path === undefined ? [] : [path, ...scriptsIn(path)]
    );
    return [...scripts, ...[...this.#sources.values()].flat()];
  }

  /**
   * Prints errors instead of throwing them. Modules are deployed only if the migrations succeed.
   * @param isEdited whether the user saved a file; if not, only new errors and warnings are printed
   */
  async sync(isEdited: boolean): Promise<void> {
    this.#isEdited = isEdited;
    const { migrations, modules, types, queries } = this.#files;
    this.#unmigrated.clear();
    const isMigrated = migrations === undefined ||
      await this.#step(migrations, (notes) => this.#migrateAll(migrations, notes));
    // Modules import the generated queries. Errors are printed only by the last step, after the modules' own migrations.
    if (types !== undefined && queries !== undefined && modules.length > 0) {
      await this.#step(queries, () => this.#writeTypes(types, []).catch(() => undefined));
    }
    for (const path of isMigrated ? modules : []) {
      await this.#step(path, (notes) => this.#deploy(path, notes));
    }
    if (types !== undefined) await this.#step(types, (notes) => this.#writeTypes(types, notes));
  }

  /** @param work adds its warnings to `notes`, and returns a description of its change, if any */
  async #step(path: string, work: (notes: string[]) => Promise<string | undefined>): Promise<boolean> {
    const { output, signal } = this.#deps;
    const notes: string[] = [];
    let [change, isDone]: [string | undefined, boolean] = [undefined, false];
    try {
      change = await work(notes);
      isDone = true;
    } catch (error) {
      signal.throwIfAborted();
      notes.push(`error: ${describeError(error)}${adviceFor(error)}`);
    }
    const [before = "", problems] = [this.#problems.get(path), notes.map((note) => `${note}\n`).join("")];
    this.#problems.set(path, problems);
    if (change !== undefined) output.stdout(`${change}\n`);
    else if (problems === "" && before !== "") output.stdout(`${path}: no more errors or warnings\n`);
    if (problems !== "" && (problems !== before || this.#isEdited || change !== undefined)) {
      output.stderr(problems);
    }
    return isDone;
  }

  /** Applies a change to the first database and then to the others, whose errors are added to `notes`. */
  async #changeAll(change: Change, notes: string[], failed?: Set<string>): Promise<string | undefined> {
    const { db, others, signal } = this.#deps;
    const changes = [await change(db, notes)];
    // List the others only now, to include the databases that were just created from the old template.
    for (const other of await others?.() ?? []) {
      try {
        // The warnings would repeat the first database's warnings.
        if (!this.#unmigrated.has(other.name)) changes.push(await change(other, []));
      } catch (error) {
        signal.throwIfAborted();
        failed?.add(other.name);
        notes.push(`error: ${other.name}: ${describeError(error)}${adviceFor(error)}`);
      }
    }
    return changes.filter((line) => line !== undefined).join("\n") || undefined;
  }

  #migrateAll(path: string, notes: string[]): Promise<string | undefined> {
    return this.#changeAll((db, warnings) => this.#migrate(db, path, warnings), notes, this.#unmigrated);
  }

  async #migrate(db: Database, path: string, notes: string[]): Promise<string | undefined> {
    const { output, signal } = this.#deps;
    const isEmpty = existsSync(`${path}/.`) && scriptsIn(path).length === 0;
    const onSkipped = (name: string, reason: string): void => void notes.push(`Skipped ${name}: ${reason}`);
    const options = { call: { signal }, mustExist: false, onNote: (note: string) => void notes.push(note) };
    const plan = await planMigrations(db, isEmpty ? [] : await readMigrationFiles(path, onSkipped), options);
    const files = [...plan.versioned];
    const { length: applied } = await readApplied(db, { signal }, false);
    // A new file is usually saved before its SQL is written. Once applied, it could no longer be edited.
    while (files.length > applied && keywordOf(files.at(-1)!.sql) === "") files.pop();
    const names: string[] = [];
    const describe = (): string => `${db.name}: applied ${names.join(", ")}`;
    try {
      await applyPlan(db, { ...plan, versioned: files }, options, ({ name }) => names.push(name));
    } catch (error) {
      if (names.length > 0) output.stdout(`${describe()}\n`);
      throw error;
    }
    if (files.length < applied) {
      notes.push(
        `${path}: warning: migration ${files.length + 1} was applied to ${db.name} but has no file; ` +
          "restore the file, or restart with --reset, which deletes the database's data",
      );
    }
    return names.length === 0 ? undefined : describe();
  }

  async #deploy(path: string, notes: string[]): Promise<string | undefined> {
    const { db, connection, signal } = this.#deps;
    this.#unbundled.add(path);
    const { module, sources } = await buildModule(path, { listsSources: true });
    this.#unbundled.delete(path);
    this.#sources.set(path, [path, ...sources]);
    const name = moduleNameOf(path);
    const changes = await this.#changeAll(async (target, warnings) => {
      const deploy = deploying<Deployed>({ name, ...module }, { signal }, (lines) => warnings.push(lines));
      const deployed = await deploy(target);
      return deployed.changed ? `${target.name}: ${describeDeployed(name, deployed)}` : undefined;
    }, notes);
    for (const note of await sqlWarnings(path, module, preparingIn(db.name, connection, signal))) {
      notes.push(note);
    }
    return changes;
  }

  async #writeTypes(path: string, notes: string[]): Promise<string | undefined> {
    const { db, signal } = this.#deps;
    const text = await generateTypes(db, this.#files, signal, (note) => notes.push(note));
    return await saveTypes(path, text, "--types") ? `wrote ${path}` : undefined;
  }
}

function adviceFor(error: unknown): string {
  return isWalraftError(error) && error.details.migration && /with different SQL/.test(error.message)
    ? "\nTo apply the edited migration instead, restart with --reset, which deletes the database's data."
    : "";
}

function scriptsIn(directory: string): string[] {
  try {
    const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
    return names.filter((name) => /\.sql$/i.test(name)).sort().map((name) => `${directory}/${name}`);
  } catch {
    // The path is a single file, or it is missing, which `readMigrationFiles` reports.
    return [];
  }
}

import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { isUndoneNameOf } from "../../base/undone_name.ts";
import type { Database } from "../../pages/database.ts";
import { encodeRollback } from "../../pages/entry_body.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { mustBeName } from "../database_name.ts";
import type { FeatureGate } from "../members/feature_gate.ts";
import type { SystemTableList } from "../system_tables/system_table_list.ts";
import type { Quotas } from "../quotas/quotas.ts";
import type { ReadPath } from "../reads/read_path.ts";
import type { DatabaseWriters } from "./database_writer.ts";
import type { LeaderLog } from "./leader_log.ts";

export interface RollbackEntriesDeps {
  readonly log: LeaderLog;
  readonly store: PageStore;
  readonly writers: DatabaseWriters;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly reads: Pick<ReadPath, "copied">;
  readonly quotas: Pick<Quotas, "mustFit">;
  readonly featureGate: Pick<FeatureGate, "mustBeReadByAll">;
  readonly systemTables: Pick<SystemTableList, "addFrom" | "keep">;
}

/** The names in a rollback. */
export interface RollbackNames {
  /** Goes to another database. */
  readonly name: string;
  /** For the database that has `name` so far. It is free, or it is `to`. */
  readonly keepAs: string;
  /** The database that gets `name`. Left out: a staged one does. */
  readonly to?: string | undefined;
  /** The database that must still have `name`. Older leaders ignore this field. */
  readonly expectedId?: DatabaseId | undefined;
}

/** Gives the name of a database to another one, and keeps the first under a new name: one entry, on the leader. */
export class RollbackEntries {
  readonly #deps: RollbackEntriesDeps;

  constructor(deps: RollbackEntriesDeps) {
    this.#deps = deps;
  }

  /** Spares a copy of the past that could not be used. @throws NodeError what `swap` would, if it were called now */
  async check(names: RollbackNames, deadlineMs: Milliseconds): Promise<void> {
    const { log } = this.#deps;
    log.mustLead();
    // A newer leader may have other databases.
    await log.confirmed(log.tip(), deadlineMs);
    this.#findUndone(names);
  }

  /** @param findStaged gives the copy of the past, or throws when it is gone; left out where `to` is named */
  async swap(names: RollbackNames, deadlineMs: Milliseconds, findStaged?: () => Database): Promise<LogIndex> {
    const { log, writers, clock, events, systemTables, reads } = this.#deps;
    const { name, keepAs, to } = names;
    const find = () =>
      [this.#findUndone(names), findStaged?.() ?? this.#findVisible(name, to ?? "")] as const;
    await this.check(names, deadlineMs);
    const [undone, next] = find();
    // Either may be a branch that this node has not copied yet.
    await Promise.all([name, to ?? name].map((each) => reads.copied(each, deadlineMs)));
    const undoneTables = await systemTables.addFrom(undone, keepAs);
    const nextTables = await systemTables.addFrom(next, name);
    // From here to the entry nothing waits: every write lies before it, or is refused.
    const [undoneNow, nextNow] = find();
    if (undoneNow !== undone || nextNow !== next) throw replacedMeanwhile(name);
    const entry = log.propose(encodeRollback({ databaseId: next.id, name, keepAs, wallMs: clock.wallMs() }));
    log.appendProposed();
    const moved = new NodeError("timeout", `Database ${name} was rolled back; nothing was logged; try again`);
    for (const { id } of [undone, next]) writers.close(id, moved);
    const committed = log.committed(entry, deadlineMs);
    systemTables.keep(name, nextTables, committed);
    systemTables.keep(keepAs, undoneTables, committed);
    if (to !== undefined && to !== keepAs) systemTables.keep(to, [], committed);
    const index = await committed;
    events.event("rolled_back", { database: name, keptAs: keepAs, index });
    // Both were written to until the entry. What cannot be read now is looked at with the next change of such a table.
    await Promise.allSettled([systemTables.addFrom(undone), systemTables.addFrom(next)]);
    return index;
  }

  #findUndone({ name, keepAs, to, expectedId }: RollbackNames): Database {
    const { log, store, featureGate } = this.#deps;
    log.mustLead();
    mustBeName(keepAs);
    if (keepAs === name || to === name) {
      throw cannot("bad_request", name, "the other database needs another name");
    }
    if ([name, keepAs, to].includes(SETTINGS_DATABASE)) {
      const why =
        `${SETTINGS_DATABASE} has the tokens and settings of the cluster, and keeps its name; a restore can replace it`;
      throw cannot("bad_request", name, why);
    }
    // Names that others have given are in the log then.
    const problem = log.appendProposed();
    if (problem !== undefined) throw problem;
    const undone = store.findAtTip(name);
    if (undone === undefined) {
      throw cannot(
        "database_not_found",
        name,
        "there is no such database; a restore brings back one that was dropped",
      );
    }
    if ((expectedId ?? undone.id) !== undone.id) throw replacedMeanwhile(name);
    if (keepAs !== to && store.findAtTip(keepAs) !== undefined) {
      throw cannot(
        "database_exists",
        name,
        `database ${keepAs} exists; choose another name for what is undone`,
      );
    }
    featureGate.mustBeReadByAll(`Cannot roll back ${name}`);
    // The default name is exempt: the quota for all databases must not prevent the rollback of a larger one.
    if (!isUndoneNameOf(name, keepAs)) this.#mustFitAs(undone, keepAs);
    return undone;
  }

  #mustFitAs({ name, tipPageCount, pageSize }: Database, keepAs: string): void {
    try {
      this.#deps.quotas.mustFit(keepAs, tipPageCount * pageSize);
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      const message =
        `${error.message}. Raise that quota, or roll back ${name} without choosing a name to keep it as`;
      throw new NodeError(error.code, message, error.details, { cause: error });
    }
  }

  #findVisible(name: string, to: string): Database {
    const { store, quotas } = this.#deps;
    const database = store.findAtTip(to);
    if (database === undefined) throw cannot("database_not_found", name, `there is no database ${to}`);
    quotas.mustFit(name, database.tipPageCount * database.pageSize);
    return database;
  }
}

function replacedMeanwhile(name: string): NodeError {
  return cannot("timeout", name, "somebody else has replaced a database meanwhile; nothing was changed");
}

function cannot(code: NodeError["code"], name: string, why: string): NodeError {
  return new NodeError(code, `Cannot roll back ${name}: ${why}`);
}

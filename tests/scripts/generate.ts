/** Generates scripts. Every result row is one value in angle brackets, so any output format can be compared. */
import type { SeededRandom } from "../support/seeded_random.ts";
import type { Script } from "./script.ts";

// In a template, # is a number that is unique to the statement, ? is a parent's ID, and {a|b} is a choice.
const WRITES: readonly string[] = [
  "INSERT INTO {p|t|log} (v) VALUES (#)",
  "INSERT INTO {p|t} (v) VALUES (#), (-#)",
  "INSERT INTO c (v) SELECT max(id) FROM p",
  "INSERT INTO log (v) VALUES ('a;{ COMMIT;| -- b| changes()|''}')",
  "INSERT OR IGNORE INTO t (v) VALUES (?)",
  "INSERT INTO p VALUES (?, #) ON CONFLICT (id) DO UPDATE SET v = #",
  "WITH n AS (SELECT # AS v) INSERT INTO t (v) SELECT v FROM n",
  "REPLACE INTO p VALUES (?, #)",
  "UPDATE p SET v = # WHERE id > ?",
  "DELETE FROM p WHERE id = ?",
  "DELETE FROM {t|p}",
];
const QUERIES: readonly string[] = [
  "SELECT printf('<# %d %d>', count(*), sum(id)) AS r FROM {p|c|t}",
  "INSERT INTO t (v) VALUES (#) RETURNING printf('<# %d>', id) AS r",
];
const COUNTERS: readonly string[] = [
  "INSERT INTO log (v) VALUES ({last_insert_rowid()|changes()})",
  "SELECT printf('<# %d>', {last_insert_rowid()|changes()}) AS r",
];
/** The count must survive whatever ran since the last write, such as a savepoint or a query. */
const CHANGES = "{SELECT printf('<# %d>', changes()) AS r|INSERT INTO log (v) VALUES (changes())}";
const FAILURES: readonly string[] = [
  "INSERT {|OR ROLLBACK }INTO t (v) VALUES (#), (#)",
  "INSERT INTO log VALUES (#, 1), (#, 2)",
  "INSERT INTO c (v) VALUES (#)",
  "{DELETE|SELECT *} FROM missing",
  "SELEC #",
];
const BAD_CONTROL: readonly string[] = [
  "{BEGIN|COMMIT|ROLLBACK|RELEASE a|ROLLBACK TO a}",
  "{BEGIN READ|BEGIN 1|START TRANSACTION|END IF|COMMIT a|ROLLBACK a|ROLLBACK AND CHAIN|SAVEPOINT a b}",
];
const BEGIN = "{BEGIN|BEGIN|BEGIN IMMEDIATE|begin transaction|BEGIN /* a */ DEFERRED}";
const END = "{COMMIT|COMMIT|END|commit transaction|ROLLBACK}";
const KEYS_OFF = "PRAGMA foreign_keys{ = OFF|=0|(false)| = 'no'}";
const KEYS_ON = "PRAGMA foreign_keys{ = ON|=1|(true)}";
const REBUILD: readonly string[] = [
  "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, v)",
  "INSERT INTO rebuilt SELECT * FROM p",
  "DROP TABLE p",
  "ALTER TABLE rebuilt RENAME TO p",
];
/** Deeper nesting makes scripts longer without adding combinations. */
const DEPTH_MAX = 3;

interface Scope {
  readonly random: SeededRandom;
  readonly isInTransaction: boolean;
  /** Generates the templates inside a construct. */
  readonly body: (opensTransaction?: boolean) => string[];
}
type Feature = (scope: Scope) => readonly string[];

const transaction: Feature = ({ body, isInTransaction }) =>
  isInTransaction ? body() : [BEGIN, ...body(true), END];

const savepoint: Feature = ({ body, random }) => {
  const name = random.pick(["a", "b"]);
  const undo = random.chance(0.6) ? [`ROLLBACK TO {|SAVEPOINT }${name}`] : [];
  return [`SAVEPOINT ${name}`, ...body(true), ...undo, `RELEASE {|SAVEPOINT }${name}`];
};

const temporary: Feature = ({ body, random, isInTransaction }) => {
  // The name t hides a permanent table.
  const name = random.pick(["t", "x"]);
  const copy = `INSERT INTO log (v) SELECT count(*) FROM ${name}`;
  const [create, use, drop] = random.pick<[string, string, string]>([
    [
      `CREATE {TEMP TABLE |TEMPORARY TABLE |TABLE temp.}${name} (id INTEGER PRIMARY KEY, v)`,
      copy,
      `TABLE ${name}`,
    ],
    [`CREATE TEMPORARY TABLE ${name} AS SELECT * FROM p`, copy, `TABLE ${name}`],
    [`CREATE TEMP VIEW ${name} AS SELECT * FROM log`, copy, `VIEW ${name}`],
    [
      "CREATE TEMP TRIGGER g AFTER INSERT ON c BEGIN INSERT INTO log (v) VALUES (#); END",
      "INSERT INTO c (v) VALUES (NULL)",
      "TRIGGER IF EXISTS g",
    ],
  ]);
  const start = isInTransaction || random.chance(0.6) ? [create] : [BEGIN, create, END];
  return [...start, ...body(), use, ...random.chance(0.5) ? [`DROP ${drop}`] : []];
};

const foreignKeys: Feature = ({ body, random, isInTransaction }) => {
  if (isInTransaction && random.chance(0.8)) {
    return [
      "PRAGMA defer_foreign_keys = ON",
      "INSERT INTO c (v) VALUES (9)",
      "INSERT OR IGNORE INTO p VALUES (9, #)",
    ];
  }
  const [first, second] = random.pick<[string, string]>([[KEYS_OFF, KEYS_ON], [KEYS_ON, KEYS_OFF]]);
  const nested = random.chance(0.3) ? [".read", second, ".end", first] : body();
  return [first, ...nested, ...random.pick([REBUILD, ["DELETE FROM p WHERE id = ?"], [second]])];
};

/** Changes a setting after an error has rolled back the transaction. */
const aborted: Feature = ({ body, isInTransaction }) => [
  ...isInTransaction ? [] : [BEGIN],
  "INSERT OR ROLLBACK INTO t (v) VALUES (#), (#)",
  KEYS_OFF,
  BEGIN,
  "DELETE FROM p",
  ...body(true),
  ...isInTransaction ? [] : [END],
];

const FEATURES: readonly Feature[] = [
  transaction,
  transaction,
  savepoint,
  aborted,
  temporary,
  foreignKeys,
  ({ random, isInTransaction }) => isInTransaction || random.chance(0.4) ? REBUILD : [BEGIN, ...REBUILD, END],
  ({ random }) => [random.pick(WRITES), random.pick(COUNTERS)],
  ({ random }) => [...random.chance(0.3) ? [random.pick(FAILURES)] : [], random.pick(COUNTERS)],
  ({ random }) => [random.pick(random.chance(0.6) ? FAILURES : BAD_CONTROL)],
  ({ body }) => [".read", ...body(), ".end"],
  ({ body, random }) =>
    random.chance(0.6) ? [".once", random.pick(QUERIES)] : [".output", ...body(), ".stdout"],
  () => ["DELETE FROM t", "{DELETE FROM sqlite_sequence|UPDATE sqlite_sequence SET seq = #}"],
];

export function generateScript(random: SeededRandom): Script {
  // Each script uses only a few features, so that they interact often and one bug cannot hide all others.
  const features = Array.from({ length: random.integer(2, 4) }, () => random.pick(FEATURES));
  const block = (depth: number, isInTransaction: boolean): string[] =>
    Array.from({ length: depth === 0 ? random.integer(2, 3) : random.integer(1, 2) }, () => {
      if (random.chance(0.25 + 0.75 * depth / DEPTH_MAX)) {
        return [random.pick(random.chance(0.7) ? WRITES : QUERIES)];
      }
      const body = (opens = false): string[] => block(depth + 1, isInTransaction || opens);
      return random.pick(features)({ random, isInTransaction, body });
    }).flat();
  const share = random.pick([0, 0.2, 0.5]);
  // `.once` applies to the next statement, which must be a query.
  const templates = block(0, false).flatMap((template) =>
    template !== ".once" && random.chance(share) ? [template, CHANGES] : [template]
  );
  return withMistake(templates.map((template, i) => fill(template, 100 + i, random)), random);
}

function fill(template: string, number: number, random: SeededRandom): string {
  if (template.startsWith(".")) return template;
  return template
    .replace(/\{(.*?)\}/g, (_, choices: string) => random.pick(choices.split("|")))
    .replaceAll("#", String(number))
    .replaceAll("?", String(random.integer(1, 3))) + ";";
}

/**
 * Sometimes truncates the script, or removes a line or a semicolon. It never creates an unknown PRAGMA, or
 * BEGIN TRAN, which walraft accepts like COMMIT WORK.
 */
function withMistake(script: Script, random: SeededRandom): Script {
  const at = random.integer(0, script.length - 1);
  const [line = "", next = "."] = script.slice(at);
  if (line.startsWith(".") || random.chance(0.75)) return script;
  const canJoin = !next.startsWith(".") && !(line + next).includes("TRIGGER");
  const mistaken = random.pick([
    script.slice(0, at + 1),
    [
      ...script.slice(0, at),
      line.slice(
        0,
        random.pick([
          -1,
          random.integer(/^(?:PRAGMA \w+|.* trans)/i.exec(line)?.[0].length ?? 1, line.length),
        ]),
      ),
    ],
    script.toSpliced(at, 1),
    canJoin ? script.toSpliced(at, 2, `${line.slice(0, -1)}\n${next}`) : script,
  ]);
  // A rebuild without its copy can fail on purpose where 0.7.0 ran it, so that line stays.
  return line.startsWith("INSERT INTO rebuilt") ? script : mistaken;
}

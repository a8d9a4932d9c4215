// The application of `help_desk_bench.ts`: tickets with replies, a full-text index and JSON, through Kysely.
import process from "node:process";
import { createInterface } from "node:readline";
import { Kysely, PostgresDialect, sql } from "kysely";
import { connect } from "walraft";
import { WalraftDialect } from "walraft/kysely";

const [STAFF_COUNT, TICKET_COUNT] = [20, 100];
const WORDS =
  `account billing browser cannot charged delivery error export invoice login missing order password
  payment printer refund report screen shipping slow thanks twice update upload`.split(/\s+/);
const series = (count) =>
  `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

const SQLITE_SCHEMA = `
  CREATE TABLE staff (id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE);
  CREATE TABLE ticket (id INTEGER PRIMARY KEY, title TEXT NOT NULL, details TEXT NOT NULL DEFAULT '{}',
    answer_count INTEGER NOT NULL DEFAULT 0, changed_at TEXT);
  CREATE TABLE answer (id INTEGER PRIMARY KEY, ticket_id INTEGER NOT NULL REFERENCES ticket,
    staff_id INTEGER NOT NULL REFERENCES staff, message TEXT NOT NULL, sent_at TEXT DEFAULT CURRENT_TIMESTAMP);
  CREATE INDEX answer_by_ticket ON answer (ticket_id);
  CREATE VIRTUAL TABLE answer_search USING fts5 (message, content = 'answer', content_rowid = 'id');
  CREATE TRIGGER answer_added AFTER INSERT ON answer BEGIN
    INSERT INTO answer_search (rowid, message) VALUES (new.id, new.message);
    UPDATE ticket SET answer_count = answer_count + 1 WHERE id = new.ticket_id;
  END;
  ${series(STAFF_COUNT)} INSERT INTO staff SELECT i, 'staff' || i || '@example.com' FROM n;
  ${series(TICKET_COUNT)} INSERT INTO ticket (id, title) SELECT i, 'Problem with order ' || i FROM n;`;

/** PostgreSQL's tenants share their tables, as is usual there. */
const postgresSchema = (tenants) => `
  CREATE TABLE staff (tenant int, id int, email text NOT NULL, PRIMARY KEY (tenant, id), UNIQUE (tenant, email));
  CREATE TABLE ticket (tenant int, id int, title text NOT NULL, details jsonb NOT NULL DEFAULT '{}',
    answer_count int NOT NULL DEFAULT 0, changed_at timestamptz, PRIMARY KEY (tenant, id));
  CREATE TABLE answer (id bigserial PRIMARY KEY, tenant int NOT NULL, ticket_id int NOT NULL, staff_id int NOT NULL,
    message text NOT NULL, sent_at timestamptz DEFAULT now(),
    FOREIGN KEY (tenant, ticket_id) REFERENCES ticket, FOREIGN KEY (tenant, staff_id) REFERENCES staff);
  CREATE INDEX ON answer (tenant, ticket_id);
  CREATE INDEX ON answer USING gin (to_tsvector('simple', message));
  CREATE FUNCTION count_answer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    UPDATE ticket SET answer_count = answer_count + 1 WHERE tenant = new.tenant AND id = new.ticket_id;
    RETURN NULL;
  END $$;
  CREATE TRIGGER answer_added AFTER INSERT ON answer FOR EACH ROW EXECUTE FUNCTION count_answer();
  ${series(STAFF_COUNT)} INSERT INTO staff
    SELECT t, i, 'staff' || i || '@example.com' FROM n, generate_series(0, ${tenants - 1}) t;
  ${series(TICKET_COUNT)} INSERT INTO ticket (tenant, id, title)
    SELECT t, i, 'Problem with order ' || i FROM n, generate_series(0, ${tenants - 1}) t;
  ANALYZE`;

const below = (count) => Math.floor(Math.random() * count);
const word = () => WORDS[below(WORDS.length)];
const message = () =>
  Array.from({ length: 30 }, (_, i) => i % 5 === 0 ? `${word()}${below(500)}` : word()).join(" ");

/** Each tenant has its Kysely instance, the columns that identify it in a shared table, and its dialect's SQL. */
let tenants;
let answerCount = 0;

const OPEN = {
  async walraft({ url, token, count }) {
    const client = connect(url, { token });
    await client.database("template").migrate([SQLITE_SCHEMA]);
    const names = Array.from({ length: count }, (_, i) => `tenant-${i}`);
    for (const name of names) await client.createDatabase(name, { from: "template" });
    return names.map((name) => ({
      kysely: new Kysely({ dialect: new WalraftDialect(client.database(name)) }),
      own: {},
      withLastAnswer: (id) => sql`json_set(details, '$.last_answer', ${id})`,
    }));
  },

  async postgres({ url, token, count, calls }) {
    const { default: pg } = await import("pg");
    const connectionString = `${url.replace("@127.0.0.1", `:${token}@localhost`)}?sslmode=verify-full`;
    const pool = new pg.Pool({ connectionString, max: calls, idleTimeoutMillis: 0 });
    await pool.query(postgresSchema(count));
    const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
    const withLastAnswer = (id) => sql`jsonb_set(details, '{last_answer}', to_jsonb(${id}::bigint))`;
    return Array.from({ length: count }, (_, tenant) => ({ kysely, own: { tenant }, withLastAnswer }));
  },
};

const matching = (columns) => (builder) => builder.and(columns);

function insertAnswer(kysely, own, ticket_id, staff_id) {
  const values = { ...own, ticket_id, staff_id, message: message() };
  return kysely.insertInto("answer").values(values).returning("id").executeTakeFirstOrThrow();
}

const WORKLOADS = {
  async transaction({ kysely, own, withLastAnswer }) {
    const id = 1 + below(TICKET_COUNT);
    await kysely.transaction().execute(async (tx) => {
      const email = sql`lower(trim(${` Staff${1 + below(STAFF_COUNT)}@Example.com`}))`;
      const staff = await tx.selectFrom("staff").select("id").where(matching({ ...own, email }))
        .executeTakeFirstOrThrow();
      const answer = await insertAnswer(tx, own, id, staff.id);
      await tx.updateTable("ticket").set({
        details: withLastAnswer(answer.id),
        changed_at: sql`current_timestamp`,
      })
        .where(matching({ ...own, id })).execute();
    });
    answerCount++;
  },

  async insert({ kysely, own }) {
    await insertAnswer(kysely, own, 1 + below(TICKET_COUNT), 1 + below(STAFF_COUNT));
    answerCount++;
  },

  search({ kysely, own }) {
    return kysely.selectFrom("ticket").select(({ fn }) => fn.countAll().as("count")).where(matching(own))
      .where("title", "like", `%order ${below(10)}%`).execute();
  },
};

const JOBS = {
  async open(job) {
    tenants = await OPEN[job.driver](job);
    return { count: tenants.length };
  },

  async repeat({ workload, calls, ms }) {
    const endMs = performance.now() + ms;
    let count = 0;
    await Promise.all(Array.from({ length: calls }, async () => {
      for (; performance.now() < endMs; count++) await WORKLOADS[workload](tenants[below(tenants.length)]);
    }));
    return { count };
  },

  /** Fails unless the triggers counted every acknowledged answer. */
  async check() {
    let count = 0;
    for (const { kysely, own } of tenants) {
      const query = kysely.selectFrom("ticket").select(({ fn }) => fn.sum("answer_count").as("sum"));
      count += Number((await query.where(matching(own)).executeTakeFirstOrThrow()).sum);
    }
    if (count !== answerCount) {
      throw new Error(`The tickets have ${count} answers, but ${answerCount} were sent`);
    }
    return { count };
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const job = JSON.parse(line);
  console.log(JSON.stringify(await JOBS[job.kind](job)));
}
process.exit();

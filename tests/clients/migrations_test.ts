/** Tests MySQL schema migrations from unmodified frameworks against a node. */
import "reflect-metadata";
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import knexOf from "knex";
import mysql2 from "mysql2";
import { DataTypes, Sequelize } from "sequelize";
import { DataSource, EntitySchema, type EntitySchemaOptions } from "typeorm";
import { hasProgram, installPython, run } from "./foreign_programs.ts";
import { sharedCluster } from "../cluster/shared_cluster.ts";
import { connectMysql } from "./connect_mysql.ts";

const HOST = "127.0.0.1";
const USER = "anyone";

async function useKnex(port: number): Promise<void> {
  const knex = knexOf({ client: "mysql2", connection: { host: HOST, port, user: USER, database: "knex" } });
  try {
    await knex.schema.createTable("users", (table) => {
      table.increments("id");
      table.string("email", 100).notNullable().unique();
    });
    await knex.schema.createTable("posts", (table) => {
      table.increments();
      table.integer("user_id").unsigned().notNullable().references("id").inTable("users").onDelete("CASCADE");
      table.text("body");
      table.decimal("price", 8, 2).index("by_price");
    });
    await knex("users").insert([{ email: "a" }, { email: "b" }]);
    await knex("posts").insert([{ user_id: 1, body: "x", price: 1.5 }, { user_id: 2, body: "y" }]);
    await knex.schema.alterTable("posts", (table) => {
      table.string("title", 50).notNullable().defaultTo("none").after("id");
      table.integer("editor_id").unsigned().references("users.id");
      table.dropIndex(["price"], "by_price");
      table.renameColumn("body", "content");
    });
    await knex.schema.alterTable("posts", (table) => void table.string("title", 80).nullable().alter());
    await knex.schema.alterTable("posts", (table) => {
      table.dropForeign("editor_id");
      table.dropColumn("editor_id");
      table.setNullable("user_id");
    });
    await knex.schema.alterTable("users", (table) => void table.dropUnique(["email"]));
    await knex.schema.renameTable("posts", "articles");
    deepStrictEqual(JSON.parse(JSON.stringify(await knex("articles"))), [
      { id: 1, title: "none", user_id: 1, content: "x", price: "1.50" },
      { id: 2, title: "none", user_id: 2, content: "y", price: null },
    ]);
    const { title, user_id: user } = await knex("articles").columnInfo() as unknown as Record<
      string,
      unknown
    >;
    deepStrictEqual(
      [title, user],
      [
        { defaultValue: null, type: "varchar", maxLength: 80, nullable: true },
        { defaultValue: null, type: "int", maxLength: null, nullable: true },
      ],
    );
    await knex("users").where({ id: 1 }).delete();
    deepStrictEqual((await knex("articles").select("id")).map(({ id }) => id), [2]);
  } finally {
    await knex.destroy();
  }
}

const id = { type: "int", primary: true, generated: true } as const;

/** Returns the earlier or later version of an application's schema. */
function entities(isLater: boolean): EntitySchema[] {
  const later = <T>(value: T): T | Record<string, never> => isLater ? value : {};
  const options: EntitySchemaOptions<unknown>[] = [
    {
      name: "User",
      columns: {
        id,
        name: { type: "varchar", length: isLater ? 90 : 50, nullable: isLater },
        kind: { type: "enum", enum: ["a", "b"], default: "a" },
        code: { type: "varbinary", length: 9, nullable: true },
        changed: { type: "datetime", updateDate: true },
        ...later({ email: { type: "varchar", unique: true, nullable: true } } as const),
      },
      relations: { tags: { type: "many-to-many", target: "Tag", joinTable: true } },
    },
    { name: "Tag", columns: { id, label: { type: "varchar", unique: true } } },
    {
      name: "Post",
      columns: {
        id: { type: "bigint", primary: true, generated: true },
        text: { type: "longtext" },
        price: { type: "decimal", precision: 8, scale: 2, default: 0 },
        ...later({ words: { type: "int", default: 7 } } as const),
      },
      relations: {
        user: { type: "many-to-one", target: "User", onDelete: "CASCADE" },
        ...later({ editor: { type: "many-to-one", target: "User", nullable: true } } as const),
      },
    },
  ];
  return options.map((each) => new EntitySchema(each));
}

/** @param use runs after the schema is synchronized */
async function useTypeOrm(
  port: number,
  isLater: boolean,
  use: (source: DataSource) => Promise<void>,
): Promise<void> {
  const source = new DataSource({
    type: "mysql",
    driver: mysql2,
    host: HOST,
    port,
    username: USER,
    database: "typeorm",
    entities: entities(isLater),
    synchronize: true,
  });
  await source.initialize();
  try {
    const left = await source.driver.createSchemaBuilder().log();
    deepStrictEqual(left.upQueries.map(({ query }) => query), []);
    await use(source);
  } finally {
    await source.destroy();
  }
}

async function useSequelize(port: number): Promise<void> {
  const sequelize = new Sequelize("sequelize", USER, "", {
    host: HOST,
    port,
    dialect: "mysql",
    dialectModule: mysql2,
    logging: false,
  });
  try {
    const define = (isLater: boolean) => {
      const user = sequelize.define(
        "User",
        {
          email: { type: DataTypes.STRING(isLater ? 90 : 50), unique: true, allowNull: false },
          kind: DataTypes.ENUM("a", ...(isLater ? ["b"] : [])),
          price: DataTypes.DECIMAL(8, 2),
          ...(isLater ? { age: { type: DataTypes.INTEGER, defaultValue: 3 } } : {}),
        },
        { indexes: [{ fields: ["price"] }] },
      );
      const post = sequelize.define("Post", { title: DataTypes.STRING });
      user.hasMany(post, { onDelete: "CASCADE" });
      post.belongsTo(user);
      return [user, post] as const;
    };
    const [user, post] = define(false);
    await sequelize.sync();
    const { dataValues } = await user.create({ email: "a", kind: "a", price: 1.5 });
    await post.create({ title: "t", UserId: dataValues.id });
    for (const isLater of [false, true, true]) {
      define(isLater);
      await sequelize.sync({ alter: true });
    }
    const queries = sequelize.getQueryInterface();
    await queries.renameColumn("Posts", "title", "name");
    const [rows] = await sequelize.query(
      "SELECT email, kind, age, name FROM Users JOIN Posts ON UserId = Users.id",
    );
    deepStrictEqual(JSON.parse(JSON.stringify(rows)), [{ email: "a", kind: "a", age: 3, name: "t" }]);
    const indexes = await queries.showIndex("Users") as { name: string }[];
    deepStrictEqual(indexes.map(({ name }) => name), ["PRIMARY", "email", "users_price"]);
  } finally {
    await sequelize.close();
  }
}

Deno.test("frameworks can migrate their schemas", async (test) => {
  await using cluster = await sharedCluster(3);
  const [node] = cluster.nodes;
  const port = node!.protocolPort;
  const connection = await connectMysql(node!);
  for (const name of ["knex", "typeorm", "sequelize", "django"]) {
    await connection.query(`CREATE DATABASE ${name}`);
  }
  await connection.end();

  await test.step("Knex: foreign keys, type changes and renames", () => useKnex(port));

  await test.step("TypeORM synchronizes related tables and finds no differences afterward", async () => {
    await useTypeOrm(port, false, async (source) => {
      const tag = await source.getRepository("Tag").save({ label: "x" });
      const user = await source.getRepository("User").save({ name: "Ann", tags: [tag] });
      await source.getRepository("Post").save({ text: "t", user });
    });
    for (const isLater of [false, true, true]) {
      await useTypeOrm(port, isLater, async (source) => {
        const [post] = await source.getRepository("Post").find({ relations: { user: { tags: true } } });
        deepStrictEqual(
          [String(post!.id), post!.text, post!.user.kind, post!.user.tags[0].label],
          ["1", "t", "a", "x"],
        );
        if (isLater) strictEqual(post!.words, 7);
      });
    }
  });

  await test.step("Sequelize: repeated sync({ alter: true })", () => useSequelize(port));

  const python = await installPython("Django==6.1.4", "PyMySQL==1.2.4");
  await test.step({
    name: "Django applies and reverts migrations for built-in and custom applications",
    ignore: python === undefined,
    fn: async () => {
      const said = await run(
        python!,
        `${import.meta.dirname}/django_shop/migrate.py`,
        HOST,
        String(port),
        USER,
      );
      ok(said.endsWith("all migrations are undone\n"), said);
    },
  });

  await test.step({
    name: "a dump of the migrated tables recreates them exactly",
    ignore: !await hasProgram("mysqldump", "mariadb-client"),
    fn: async () => {
      const server = ["-h", HOST, "-P", String(port), "-u", USER];
      // Timestamps written by SQLite have no fractional seconds, but they end in six zeros once they are
      // reloaded from a dump.
      const dump = async (name: string) =>
        (await run("mysqldump", ...server, "--skip-comments", name)).replaceAll(".000000'", "'");
      const before = await dump("typeorm");
      await run("mysql", ...server, "-e", `CREATE DATABASE copy; USE copy; ${before}`);
      strictEqual(await dump("copy"), before);
    },
  });
});

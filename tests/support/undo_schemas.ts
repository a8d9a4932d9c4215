/** Generates a blog's schema in the style of an ORM, and random writes to it. */
import type { SeededRandom } from "./seeded_random.ts";

/** The columns that a write can set. The first one is the primary key, and the second is unique. */
export const BLOG_COLUMNS = {
  author: ["id", "email", "name"],
  post: ["id", "slug", "author", "title", "body"],
  comment: ["id", "place", "post", "text"],
} as const;

export type BlogTable = keyof typeof BLOG_COLUMNS;

/** The schema starts with this many rows in each table. */
const ROW_COUNT = 6;

export class RandomBlog {
  readonly schema: readonly string[];
  /** A query for the index's words with the keys of their posts. */
  readonly search: string;
  readonly #random: SeededRandom;
  readonly #hasTextKeys: boolean;
  #valueCount = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#hasTextKeys = this.#oneOf(true, false);
    const { statements, search } = this.#triggers();
    this.search = search;
    const rows = (Object.keys(BLOG_COLUMNS) as BlogTable[]).flatMap((table) =>
      Array.from({ length: ROW_COUNT }, (_, at) => this.#insert(table, at + 1, at + 1))
    );
    this.schema = [...this.#tables(this.#oneOf("drizzle", "prisma", "django")), ...statements, ...rows];
  }

  /** Returns the statements of a mistake, which usually changes several rows. */
  mistake(): string[] {
    const table = this.#table();
    const where = `WHERE id ${this.#oneOf("=", ">=", "<=")} ${this.#key(this.#upTo(ROW_COUNT))}`;
    const place = this.#upTo(ROW_COUNT - 2);
    return this.#oneOf(
      [`DELETE FROM ${table} ${where}`],
      [`UPDATE ${table} SET ${this.#assignment(table)} ${where}`],
      [`UPDATE post SET ${this.#assignment("post")} ${where}`, `DELETE FROM comment ${where}`],
      [
        `DELETE FROM comment WHERE place = ${place}`,
        `UPDATE comment SET place = 1 - place WHERE place > ${place}`,
        "UPDATE comment SET place = abs(place)",
      ],
    );
  }

  /** Returns a write to one row. It gives explicit keys, and stores values that do not depend on the data. */
  write(): string {
    const [table, id] = [this.#table(), this.#upTo(ROW_COUNT)];
    const where = `WHERE id = ${this.#key(id)}`;
    const fresh = (): number => 10 + this.#valueCount++;
    return this.#oneOf(
      () => this.#insert(table, fresh(), fresh()),
      () => this.#insert(table, fresh(), fresh()),
      () => this.#insert(table, this.#oneOf(id, fresh()), this.#oneOf(id, fresh())),
      () => `UPDATE ${table} SET ${this.#assignment(table)} ${where}`,
      () => `UPDATE ${table} SET ${this.#assignment(table)} ${where}`,
      () => `DELETE FROM ${table} ${where}`,
    )();
  }

  #tables(style: "drizzle" | "prisma" | "django"): string[] {
    const quote = (name: string): string => style === "drizzle" ? `\`${name}\`` : `"${name}"`;
    const type = this.#hasTextKeys
      ? { drizzle: "text", prisma: "TEXT", django: "char(32)" }[style]
      : "integer";
    const counts = !this.#hasTextKeys && (style !== "drizzle" || this.#oneOf(true, false));
    const key = `${quote("id")} ${type} NOT NULL PRIMARY KEY${counts ? " AUTOINCREMENT" : ""}`;
    return Object.entries(BLOG_COLUMNS).flatMap(([table, [, unique, ...others]]) => {
      const parent = others.find((name) => name in BLOG_COLUMNS);
      const target = `REFERENCES ${quote(parent ?? "")} (${quote("id")})`;
      const parts = [
        key,
        `${quote(unique)} ${unique === "place" ? "integer" : "text"} NOT NULL${
          style === "django" ? " UNIQUE" : ""
        }`,
        ...others.map((name) =>
          `${quote(name)} ${name === parent ? type : "text"} NOT NULL` +
          (name === parent && style === "django" ? ` ${target} DEFERRABLE INITIALLY DEFERRED` : "")
        ),
        `${quote("children")} integer DEFAULT 0 NOT NULL`,
      ];
      if (parent !== undefined && style !== "django") {
        const name = style === "prisma" ? `CONSTRAINT "${table}_${parent}_fkey" ` : "";
        const onUpdate = style === "prisma" ? "CASCADE" : "no action";
        parts.push(`${name}FOREIGN KEY (${quote(parent)}) ${target} ON DELETE cascade ON UPDATE ${onUpdate}`);
      }
      const index = `CREATE UNIQUE INDEX ${quote(`${table}_key`)} ON ${quote(table)} (${quote(unique)})`;
      return [`CREATE TABLE ${quote(table)} (${parts.join(", ")})`, ...style === "django" ? [] : [index]];
    });
  }

  #triggers(): { statements: string[]; search: string } {
    const index = this.#oneOf(
      {
        options: ", content=post",
        add: "INSERT INTO search (rowid, title, body) VALUES (new.rowid, new.title, new.body);",
        remove:
          "INSERT INTO search (search, rowid, title, body) VALUES ('delete', old.rowid, old.title, old.body);",
        post: "post.rowid = doc",
      },
      {
        options: "",
        add: "INSERT INTO search (rowid, title, body) VALUES (new.rowid, new.title, new.body);",
        remove: "DELETE FROM search WHERE rowid = old.rowid;",
        post: "post.rowid = doc",
      },
      {
        options: ", id UNINDEXED",
        add: "INSERT INTO search VALUES (new.title, new.body, new.id);",
        remove: "DELETE FROM search WHERE id = old.id;",
        post: "post.id = (SELECT id FROM search WHERE rowid = doc)",
      },
    );
    const counter = (parent: string) => ({
      add: `UPDATE ${parent} SET children = children + 1 WHERE id = new.${parent};`,
      remove: `UPDATE ${parent} SET children = children - 1 WHERE id = old.${parent};`,
    });
    const triggers = (name: string, table: string, ...parts: { add: string; remove: string }[]): string[] => {
      const [add, remove] = [
        parts.map((each) => each.add).join(" "),
        parts.map((each) => each.remove).join(" "),
      ];
      const updated = table === "post" ? "author, title, body" : "post";
      return [["INSERT", add], ["DELETE", remove], [`UPDATE OF ${updated}`, `${remove} ${add}`]]
        .map(([event, body], at) =>
          `CREATE TRIGGER ${name}${at} AFTER ${event} ON ${table} BEGIN ${body} END`
        );
    };
    return {
      statements: [
        `CREATE VIRTUAL TABLE search USING fts5(title, body${index.options})`,
        "CREATE VIRTUAL TABLE words USING fts5vocab(search, instance)",
        ...this.#oneOf(
          triggers("both", "post", index, counter("author")),
          [...triggers("search", "post", index), ...triggers("posts", "post", counter("author"))],
        ),
        ...triggers("comments", "comment", counter("post")),
      ],
      search: `SELECT term, col, post.id FROM words LEFT JOIN post ON ${index.post} ORDER BY 1, 2, 3`,
    };
  }

  #insert(table: BlogTable, id: number, unique: number): string {
    const columns = BLOG_COLUMNS[table];
    const values = [this.#key(id), unique, ...columns.slice(2).map((name) => this.#value(name))];
    return `INSERT INTO ${table} (${columns.join(", ")}) VALUES (${values.join(", ")})`;
  }

  #assignment(table: BlogTable): string {
    const column = this.#oneOf<string>(...BLOG_COLUMNS[table].slice(2));
    return `${column} = ${this.#value(column)}`;
  }

  #value(column: string): string {
    return column in BLOG_COLUMNS ? this.#key(this.#upTo(ROW_COUNT)) : `'${column}${this.#valueCount++}'`;
  }

  #key(id: number): string {
    return this.#hasTextKeys ? `'k${id}'` : String(id);
  }

  #table(): BlogTable {
    return this.#oneOf("author", "post", "comment");
  }

  #upTo(max: number): number {
    return 1 + Math.floor(this.#random.next() * max);
  }

  #oneOf<const T>(...items: readonly T[]): T {
    return items[this.#upTo(items.length) - 1]!;
  }
}

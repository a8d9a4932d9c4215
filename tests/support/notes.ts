/** A module that uses the caller, internal procedures, input schemas and errors with data. */
import { currentUser, internal, ProcedureError, procedures, reads, sql, withInput } from "walraft/procedures";
import * as z from "zod/mini";

export interface NoteErrors {
  signed_out: undefined;
  not_yours: { id: bigint; owner: string };
  echo: unknown;
}

class NoteError extends ProcedureError<NoteErrors> {}

// deno-lint-ignore walraft/no-default-export -- A module is a default export.
export default procedures({
  add: withInput(
    z.object({ text: z.string(), tags: z._default(z.array(z.string()), []) }),
    (db, { text, tags }) => {
      const user = currentUser(db);
      if (user === undefined) throw new NoteError("signed_out", "Sign in first");
      db.run(sql`INSERT INTO note(owner, text) VALUES (${user.id}, ${text})`);
      return { tagCount: tags.length };
    },
  ),
  remove(db, { id }: { id: number }) {
    const { owner } = db.first<{ owner: string }>(sql`DELETE FROM note WHERE id = ${id} RETURNING owner`)!;
    if (owner !== currentUser(db)?.id) {
      throw new NoteError("not_yours", "This note is not yours", { id: BigInt(id), owner });
    }
  },
  echo(_db, json: string) {
    throw new NoteError("echo", "Echo", JSON.parse(json));
  },
  older: (_db, _input: null, isAdmin?: boolean) => isAdmin === undefined,
  ...reads({
    whoami: (db) => currentUser(db) ?? null,
    list: withInput(
      z.optional(z.object({ limit: z.number() })),
      (db, input) =>
        db.all<{ text: string }>(
          sql`SELECT text FROM note WHERE owner = ${currentUser(db)?.id ?? null} LIMIT ${input?.limit ?? 9}`,
        ),
    ),
  }),
  ...internal({
    purge: (db) => void db.run(sql`UPDATE note SET text = ${`purged by ${currentUser(db)?.id}`}`),
    ...reads({ count: (db) => db.all("SELECT 1 FROM note").length }),
  }),
}, {
  migrations: ["CREATE TABLE note(id INTEGER PRIMARY KEY, owner TEXT, text TEXT CHECK (text <> ''))"],
  timers: { purge: { every: "1m" } },
});

/** The five queries of a blog's page, in the SQL that Kysely and Drizzle generate. */
const USERS = 2_000;
const [POSTS_PER_USER, COMMENTS_PER_POST] = [20, 3];
const POSTS = USERS * POSTS_PER_USER;

const series = (count) =>
  `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

export const BLOG_SCHEMA = [
  "CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT, email TEXT)",
  "CREATE UNIQUE INDEX users_email ON users (lower(email))",
  `INSERT INTO users ${series(USERS)}
    SELECT concat('usr_', i), concat('User ', i), concat('User', i, '@example.com') FROM n`,
  "CREATE TABLE sessions (token TEXT PRIMARY KEY, user_id TEXT, expires_at INTEGER)",
  `INSERT INTO sessions ${series(USERS)} SELECT concat('ses_', i), concat('usr_', i), 2000000000 FROM n`,
  "CREATE TABLE posts (id TEXT PRIMARY KEY, author_id TEXT, title TEXT, created_at INTEGER)",
  "CREATE INDEX posts_author ON posts (author_id, created_at)",
  `INSERT INTO posts ${series(POSTS)}
    SELECT concat('pst_', i), concat('usr_', 1 + i % ${USERS}), concat('The title of post ', i), i FROM n`,
  "CREATE TABLE comments (id TEXT PRIMARY KEY, post_id TEXT, body TEXT)",
  "CREATE INDEX comments_post ON comments (post_id)",
  `INSERT INTO comments ${series(POSTS * COMMENTS_PER_POST)}
    SELECT concat('cmt_', i), concat('pst_', 1 + i % ${POSTS}), concat('The text of comment ', i) FROM n`,
];

const SESSION = `select "users"."id", "users"."name", "sessions"."expires_at" from "sessions"
  inner join "users" on "users"."id" = "sessions"."user_id"
  where "sessions"."token" = ? and "sessions"."expires_at" > ? limit ?`;
const USER = `select "id", "name", "email" from "users" where lower("email") = ? limit ?`;
const COUNT = `select count(*) as "count" from "posts" where "author_id" = ?`;
const LIST =
  `select "posts"."id", "posts"."title", coalesce("users"."name", 'Unknown') as "author" from "posts"
  left join "users" on "users"."id" = "posts"."author_id"
  where "posts"."author_id" = ? order by "posts"."created_at" desc limit ?`;

/** Kysely's `jsonArrayFrom`. */
const nested = (
  aggregate,
) => `select "id", "title", (select coalesce(${aggregate}, '[]') from (select "comments"."id", "comments"."body"
    from "comments" where "comments"."post_id" = "posts"."id" limit ?) as "agg") as "comments"
  from "posts" where "author_id" = ? order by "created_at" desc limit ?`;
const NESTED = {
  sqlite: nested(`json_group_array(json_object('id', "agg"."id", 'body', "agg"."body"))`),
  postgres: nested(`json_agg("agg")`),
};

/** Returns whether the page's results were right. */
export async function page(db, id) {
  const number = 1 + id % USERS;
  const rowsOf = async (sql, ...params) => (await db.query(sql, params)).rows;
  const [visitor] = await rowsOf(SESSION, `ses_${number}`, 1_900_000_000, 1);
  const [author] = await rowsOf(USER, `user${number}@example.com`, 1);
  const [{ count }] = await rowsOf(COUNT, author.id);
  const list = await rowsOf(LIST, author.id, 10);
  const posts = await rowsOf(NESTED[db.dialect], 10, author.id, 5);
  const comments = posts.flatMap(({ comments }) =>
    typeof comments === "string" ? JSON.parse(comments) : comments
  );
  return visitor.id === author.id && Number(count) === POSTS_PER_USER && list.length === 10 &&
    comments.length === 5 * COMMENTS_PER_POST;
}

/** A page of rows of about 300 bytes, whose text has JSON, line breaks and several scripts. */
const POSTS = 8_000;

export const POSTS_SCHEMA = [
  `CREATE TABLE article (id INTEGER PRIMARY KEY, slug TEXT, title TEXT, body TEXT, settings TEXT,
    price DOUBLE PRECISION, views INTEGER, created_ms BIGINT, deleted_ms BIGINT)`,
  `INSERT INTO article WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${POSTS})
    SELECT i, concat('post-', i * 7919, '-of-the-blog'), concat('The title of post ', i),
      concat('This is the summary of post ', i,
        CASE i % 4 WHEN 0 THEN ', which a café’s owner wrote' WHEN 1 THEN ', на русском и 日本語で' ELSE ', as is' END,
        '.\nIt has a second line, and is about as long as a short paragraph of a list page.'),
      concat('{"tags":["news","tag', i % 50, '"],"pinned":false,"author":{"id":', i % 900, ',"locale":"en-US"}}'),
      (i % 9000) / 100.0, i * 31 % 100000, 1700000000000 + CAST(i AS BIGINT) * 60013, NULL FROM n`,
];

/** Returns a workload that reads `count` rows, and returns whether they were right. */
export function posts(count) {
  return async (db, id) => {
    const first = 1 + id % (POSTS - count);
    const { rows } = await db.query("SELECT * FROM article WHERE id >= ? ORDER BY id LIMIT ?", [
      first,
      count,
    ]);
    return rows.length === count && rows[count - 1].id === first + count - 1;
  };
}

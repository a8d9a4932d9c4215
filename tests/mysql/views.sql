-- Each line is a statement. The text after "-- " is MySQL 8's result, unless a comment names a difference.
CREATE TABLE t (id INT, name VARCHAR(9), day VARCHAR(10))
INSERT INTO t VALUES (1, 'É', '2026/01/02')
CREATE VIEW plain AS SELECT id, name FROM t WHERE id > 0
CREATE VIEW folded AS SELECT id FROM t WHERE name = 'é'
CREATE VIEW dated AS SELECT DATE(day) AS day FROM t
CREATE VIEW above AS SELECT LOWER(name) AS name FROM plain

-- Unlike in MySQL, a view follows a rename if its stored SQL is exact. MySQL's error for the others is 1356.
RENAME TABLE t TO u
SELECT * FROM plain -- 1,É
SELECT * FROM above -- é
SELECT * FROM folded -- 1146
SELECT * FROM dated -- 1146
RENAME TABLE u TO t
SELECT * FROM folded -- 1
ALTER TABLE t RENAME COLUMN day TO born
SELECT * FROM dated -- 1054
ALTER TABLE t CHANGE born day VARCHAR(12)
SELECT * FROM dated -- 2026-01-02
ALTER TABLE t RENAME COLUMN name TO Name
SELECT * FROM folded -- 1

-- walraft rejects a rename after which the former name would mean a column of the outer query.
CREATE TABLE other (name VARCHAR(9))
CREATE VIEW nested AS SELECT id FROM t WHERE EXISTS (SELECT 1 FROM other WHERE name = 'é')
ALTER TABLE other RENAME COLUMN name TO title -- 3959
SELECT COUNT(name) FROM other -- 0

-- walraft rejects a view while a temporary table hides its table.
BEGIN
CREATE TEMPORARY TABLE day (id INT)
SELECT * FROM dated -- 2026-01-02
CREATE TEMPORARY TABLE t (id INT)
SELECT * FROM folded -- 1235
DROP TEMPORARY TABLE t, day
COMMIT

-- In a view, TIME and TIMESTAMP of a string have six decimals.
CREATE VIEW padded AS SELECT TIMESTAMP('2025-12-31 18:00:00.120') AS a, CONCAT(TIME('18:00:00')) AS b, TIME(180000) AS c
SELECT a, b, c, TIME('18:00:00') FROM padded -- 2025-12-31 18:00:00.120000,18:00:00.000000,18:00:00,18:00:00

-- A program for the SQLite dialect, with one statement per line. `release_answers.ts` records what releases return.
CREATE TABLE booking(room INT, at DATETIME, UNIQUE KEY slot(room, at))
INSERT INTO booking VALUES (1, '2026-01-02 03:04:05.000'), (2, '2026-01-02T03:04:05.000Z'), (3, '2026-01-02')
SELECT room, at FROM booking WHERE at = '2026-01-02 03:04:05.000'
SELECT room FROM booking WHERE room = 1 AND at > '2026-01-02 03:04:05.000'
SELECT room, at FROM booking WHERE at >= '2026-01-02' ORDER BY 1
INSERT INTO booking VALUES (1, '2026-01-02 03:04:05.000')
INSERT INTO booking VALUES (1, '2026-01-02 03:04:05'), (4, 'soon'), (5, 1767322800)
SELECT at FROM booking WHERE room = 3
SELECT room, typeof(at), at FROM booking ORDER BY room, at
CREATE TABLE hits(day DATE PRIMARY KEY, n INT, m INT DEFAULT -1)
INSERT INTO hits (day, n) VALUES ('2026-01-02 00:00:00.000', 41)
INSERT INTO hits (day, n) VALUES ('2026-01-02 00:00:00.000', 1) ON DUPLICATE KEY UPDATE n = n + VALUES(n), m = n
INSERT INTO hits VALUES ('2026-01-02 00:00:00.000', 7, 7) ON CONFLICT (day) DO UPDATE SET n = m / 2, m = n || excluded.n WHERE n > 0
SELECT * FROM hits
CREATE TABLE `item` (`id` int(11) NOT NULL AUTO_INCREMENT, `name` varchar(3) NOT NULL DEFAULT '', price DECIMAL(10,2), tags JSON, ms INTEGER, a INT, b TINYINT, kind ENUM('x','y'), PRIMARY KEY (`id`), UNIQUE KEY `name` (`name`)) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4
INSERT INTO item VALUES (NULL, 'aB', 1.5, '{"a":"x"}', 1767322800000, 1, 2, 'x'), (NULL, 'Ab', 1.005, 'not json', 'many', 1.5, 999, 'y')
INSERT INTO item SET name = 'too long', a = 7 / 2, b = '2' || '3'
INSERT IGNORE INTO item (name) VALUES ('aB')
INSERT INTO item (name, a) VALUES ('def', DEFAULT)
INSERT INTO item (name, kind) VALUES ('bad', 'X')
INSERT INTO item (name) VALUES (NULL)
INSERT INTO item (name, a) SELECT name || '!', a / 2 FROM item WHERE id = 1
INSERT INTO item (name, price) VALUES ('ret', 2.5) RETURNING price, name || '?'
REPLACE INTO item (id, name, price) VALUES (50, 'new', '1.2345')
SELECT name, price, tags, ms, a, b FROM item ORDER BY name
SELECT price, tags, a, b FROM item WHERE id = 1
SELECT price, a FROM item WHERE 0
SELECT count(*) FROM item WHERE name = 'ab'
SELECT tags -> '$.a', tags ->> '$.a', json_type(tags, '$.a'), json_extract(tags, '$.a'), json_object('a', 1) FROM item WHERE id = 1
UPDATE item SET a = b, b = a, ms = 1767322800001 WHERE id = 1
UPDATE item SET (a, price) = (a + 1, 0.30 - 0.10) WHERE id = 1
UPDATE item SET a = a WHERE id = 1
UPDATE OR IGNORE item SET name = 'Ab' WHERE id = 1
UPDATE item SET b = h.n FROM hits AS h WHERE id = 2
SELECT a, b, ms, price FROM item WHERE id < 3
SELECT 5 / 2, +5.5 % 2, 7 DIV 2, 1 / 0, 1 = '1', 'a' = 'A', 'a' || 'b', 'a'||'b', 1--1, 1e-2, 1 << 4, NULL <=> NULL, 1 && 0, 1 == 1, 2 * 3 || 4
SELECT log(100), instr('abc', 'B'), substr('abc', 0, 2), hex(255), round(2.5), trim('xax', 'x'), upper('é'), max(1, 2), printf('%03d', 7), format('%d', 7)
SELECT CONCAT('a', 1 + 2), CONCAT('a'), LENGTH('é'), CHAR_LENGTH('é'), LEFT('abc', 2), RIGHT('abc', 2), LOCATE('B', 'abc'), IF(1, 'a', 2), ISNULL(NULL), GREATEST(1, '0'), LCASE('A')
SELECT CAST('1.6' AS SIGNED), CAST(1.6 AS SIGNED), CAST(1.6 AS INTEGER), CAST(1.256 AS DECIMAL(5,2)), CAST(1 AS TEXT), CONVERT('a' USING utf8mb4), CAST('2026-01-02 03:04:05' AS DATE)
SELECT DATE_ADD('2026-01-31', INTERVAL 1 MONTH), DATE_SUB('2026-01-02', INTERVAL 1 HOUR), DATE_FORMAT('2026-01-02 03:04:05', '%Y %i'), YEAR('2026-01-02'), DAYOFWEEK('2026-01-02'), TIMEDIFF('2026-01-03', '2026-01-02'), FROM_UNIXTIME(0), UNIX_TIMESTAMP('2026-01-02'), CONVERT_TZ('2026-01-02', 'UTC', '+02:00')
SELECT date('2026-01-02', '+1 day'), strftime('%s', '2026-01-02'), length(UUID()), length(NOW()), DATABASE(), @@autocommit
SELECT GROUP_CONCAT(name ORDER BY name SEPARATOR '|'), group_concat(id, '-'), sum(price), avg(id), total(a) FROM item WHERE id < 3
SELECT 'it\'s', "two" 'parts', _utf8mb4'a', N'b', typeof(_binary 'c'), x'41', 0x42, +12345678901234567.00, +0.1 + 0.2, TRUE
SELECT 'a_' LIKE 'a\_', 'ab' LIKE 'a\_', 'ab' LIKE 'a' || '\_', 'a%' LIKE CONCAT('a', '\%'), 'a%' LIKE 'a!%' ESCAPE '!', 'é' LIKE 'É', 'ab' GLOB 'a*', 'a' = 'A' COLLATE utf8mb4_general_ci
SELECT i.name, j.name, (i.id) FROM main.item i JOIN item AS j ON j.id = i.id + 1 WHERE BINARY i.name = 'aB'
SELECT main.item.id FROM item ORDER BY id LIMIT 5/2
SELECT DISTINCT id / 2 FROM item WHERE id IN (SELECT id FROM item WHERE id < 3) UNION SELECT 9 FROM DUAL ORDER BY 1
SELECT key, value FROM json_each('[1, "a"]') WHERE value IS NOT 1
SELECT id, count(*) FILTER (WHERE id > 1) OVER (ORDER BY id) AS n FROM item WHERE id < 3 FOR UPDATE
WITH RECURSIVE n(i) AS (VALUES (9) UNION ALL SELECT i / 2 FROM n WHERE i > 1) SELECT group_concat(i) FROM n
WITH old AS (SELECT 50 AS id) DELETE FROM item WHERE id IN old
VALUES (1, 'a')
CREATE INDEX by_a ON item (a / 2) WHERE a > 0
DROP INDEX by_a
CREATE INDEX by_b ON item (b)
DROP INDEX by_b ON item
ALTER TABLE item ADD COLUMN note VARCHAR(5) DEFAULT 'Hi'
SELECT count(*) FROM item WHERE note = 'hi'
CREATE ALGORITHM=UNDEFINED DEFINER=`root`@`localhost` SQL SECURITY DEFINER VIEW halves AS SELECT id / 2, LENGTH(name), name || '.' AS dotted FROM item
SELECT * FROM halves WHERE dotted = 'aB.'
CREATE TABLE log (id INTEGER PRIMARY KEY, line TEXT CHECK (line || '' <> 'no'), half INT GENERATED ALWAYS AS (id / 2))
CREATE TRIGGER logged AFTER UPDATE ON item BEGIN INSERT IGNORE INTO log (line) SELECT old.name || '>' || new.name; SELECT RAISE(ABORT, 'no') WHERE new.name = 'no'; END
UPDATE item SET name = 'up' WHERE id = 2
SELECT * FROM log
CREATE TABLE pairs (k TEXT PRIMARY KEY, v ANY) STRICT, WITHOUT ROWID
INSERT OR REPLACE INTO pairs VALUES ('a', '1'), ('A', 1)
SELECT k, typeof(v) FROM pairs
CREATE TABLE copied AS SELECT id / 2 AS half, name FROM item WHERE id = 1
SELECT * FROM copied
CREATE TABLE halved (n INT CHECK (n / 2 = 2), v)
INSERT INTO halved VALUES (5, 1234567890.1234567890123), (4, -1)
INSERT INTO halved VALUES (5, 1) UNION ALL SELECT 4, 2
SELECT n, typeof(v) FROM halved
INSERT INTO item (name, ms) VALUES ('big', 18446744073709551615)
UPDATE item SET ms = 18446744073709551615 WHERE id = 2
UPDATE item SET a = LAST_INSERT_ID(id + 40) WHERE id = 2
SELECT LAST_INSERT_ID()
EXPLAIN QUERY PLAN SELECT 1
CREATE TABLE parent (id INT PRIMARY KEY)
CREATE TABLE child (id INT REFERENCES parent (id))
TRUNCATE parent
DROP TABLE parent
SET no_such_variable = 1, block_encryption_mode = 'aes-128-ecb'
DELETE FROM item WHERE id / 2 = 0
SELECT count(*) FROM item

-- Each line is a statement. The text after "-- " is its result: rows, or an error number.
-- The results are MySQL 8's, except for error 1235 and the last section.
SET sql_mode = 'TRADITIONAL'

-- Unique keys and non-ASCII letters
CREATE TABLE k (id INT PRIMARY KEY AUTO_INCREMENT, value VARCHAR(20) UNIQUE, n INT)
INSERT INTO k VALUES (1, 'Иван', 0), (2, 'müller', 0), (3, 'οδος', 0), (4, 'Ива', 0)
INSERT INTO k (value) VALUES ('иВАН') -- 1062
INSERT INTO k (value) VALUES ('ΟΔΟΣ') -- 1062
INSERT INTO k (value) VALUES ('é'), ('É') -- 1062
INSERT INTO k (value) SELECT UPPER(value) FROM k -- 1062
UPDATE k SET value = 'MÜLLER' WHERE id = 1 -- 1062
UPDATE k SET value = ELT(id, 'é', 'É') -- 1062
INSERT INTO k (id) VALUES (1) ON DUPLICATE KEY UPDATE value = 'MÜLLER' -- 1062
UPDATE k SET value = UPPER(value) WHERE id = 1
REPLACE INTO k VALUES (2, 'MÜLLER', 0)
INSERT IGNORE INTO k (value) VALUES ('иван'), ('ñ'), ('ñ')
SELECT value FROM k ORDER BY id -- ИВАН MÜLLER οδος Ива ñ
CREATE TABLE pair (n INT, a VARCHAR(9), b VARCHAR(9), UNIQUE (n, a, b(2)))
INSERT INTO pair VALUES (1, 'иван', 'ééx'), (2, 'Иван', 'ÉÉy'), (NULL, 'é', 'é'), (NULL, 'É', 'É')
INSERT INTO pair VALUES (1, 'ИВАН', 'éÉz') -- 1062
UPDATE pair SET n = 1 WHERE n = 2 -- 1062
CREATE TABLE other (value VARCHAR(20), KEY (value))
INSERT INTO other VALUES ('иван'), ('müller')
UPDATE k JOIN other ON k.value = other.value SET n = n + 1
UPDATE k SET n = n + 1 WHERE value IN (SELECT value FROM other)
UPDATE k SET n = n + 1 WHERE value <=> LOWER(value)
SELECT n FROM k WHERE id < 4 ORDER BY id -- 3 3 1
REPLACE INTO k (value) VALUES ('иван') -- 1235
INSERT INTO k (value) VALUES ('müller') ON DUPLICATE KEY UPDATE n = 1 -- 1235

-- Keys that are added or computed
CREATE TABLE person (id INT PRIMARY KEY, team INT, name VARCHAR(9), exact VARCHAR(9) COLLATE utf8mb4_bin UNIQUE, n INT)
INSERT INTO person VALUES (1, 1, 'éa', 'é', NULL), (2, 2, 'Éa', 'É', NULL), (3, 1, 'Éb', NULL, NULL), (4, 1, 'x', 'x', NULL)
ALTER TABLE person ADD UNIQUE (name) -- 1062
CREATE UNIQUE INDEX initial ON person (team, name(1) DESC) -- 1062
ALTER TABLE person ADD UNIQUE ((TRIM(name)) DESC) -- 1062
ALTER TABLE person DROP PRIMARY KEY, ADD PRIMARY KEY (name) -- 1062
ALTER TABLE person MODIFY exact VARCHAR(9) COLLATE utf8mb4_general_ci -- 1062
ALTER TABLE person ADD UNIQUE (team, name), ADD UNIQUE nulls (n, name)
ALTER TABLE person DROP team -- 1062
ALTER TABLE person DROP KEY nulls
CREATE TABLE login (name VARCHAR(9), state VARCHAR(9), live INT AS (IF(state = 'on', 1, NULL)), mail VARCHAR(9), UNIQUE (name, live), UNIQUE ((TRIM(mail))))
INSERT INTO login (name, state, mail) VALUES ('é', 'on', 'ü'), ('É', 'off', 'ö')
INSERT INTO login (name, state) VALUES ('É', 'ON') -- 1062
UPDATE login SET state = 'on' -- 1062
INSERT INTO login (mail) VALUES (' Ü') -- 1062
INSERT INTO login (mail) VALUES ('ä'), (' Ä') -- 1062
UPDATE login SET mail = 'Ü' WHERE state = 'off' -- 1062
UPDATE login SET mail = UPPER(mail), name = UPPER(name)
REPLACE INTO login (name, state, mail) VALUES ('É', 'on', 'ü')
INSERT IGNORE INTO login (mail) VALUES ('ö')
SELECT mail FROM login ORDER BY mail -- Ö ü

-- Rows, lists and later index columns
CREATE TABLE import (team INT, name VARCHAR(9))
INSERT INTO import VALUES (1, 'ÉA'), (1, 'X'), (1, 'ñ'), (2, NULL)
UPDATE person p JOIN import i ON p.team = i.team AND p.name = i.name SET n = 1
UPDATE person p JOIN import i ON (p.team, p.name) = (i.team, i.name) SET n = CONCAT_WS('', n, 2)
UPDATE person p JOIN import i ON p.team = i.team AND p.name IN (i.name, 'y') SET n = CONCAT_WS('', n, 3)
UPDATE person p JOIN import i ON (p.team, p.name) IN ((i.team, i.name), (9, 'y')) SET n = CONCAT_WS('', n, 4)
UPDATE person SET n = CONCAT_WS('', n, 5) WHERE (team, name) IN (SELECT team, name FROM import)
UPDATE person SET n = CONCAT_WS('', n, 6) WHERE (team, name) IN ((1, 'ÉA'), (1, 'X'))
UPDATE person SET n = CONCAT_WS('', n, 7) WHERE team = 1 AND name IN (SELECT name FROM import)
UPDATE person p JOIN import i ON p.team = i.team AND p.name <=> i.name SET n = CONCAT_WS('', n, 0)
UPDATE person SET n = 8 WHERE name <=> (SELECT CONCAT(LOWER(LEFT(name, 1)), 'b') FROM import WHERE name LIKE '_a')
UPDATE person JOIN import USING (team, name) SET n = CONCAT_WS('', n, 9)
SELECT n FROM person ORDER BY id -- 123456709  8 123456709
DELETE FROM person WHERE (team, name) <> (team, UPPER(name)) OR NULLIF(name, UPPER(name)) IS NOT NULL OR FIELD(name, UPPER(name)) = 0
DELETE FROM person WHERE (team, name) NOT IN (SELECT team, name FROM import)
DELETE FROM import WHERE NOT EXISTS (SELECT 1 FROM person p WHERE p.team = import.team AND p.name = import.name)
SELECT id FROM person ORDER BY id -- 1 2 4
SELECT name FROM import ORDER BY name -- ÉA X
INSERT INTO import SELECT team, name FROM person NATURAL LEFT JOIN import i WHERE i.team IS NULL
INSERT INTO import SELECT * FROM import a JOIN import b USING (team, name) WHERE team = 2
DELETE import FROM import JOIN person USING (name) WHERE id = 1 AND name <> 'x' AND import.team = 2
SELECT ROW_COUNT() -- 2

-- UPDATE IGNORE with ORDER BY
CREATE TABLE slot (id INT PRIMARY KEY, place INT UNIQUE)
INSERT INTO slot VALUES (1, 1), (2, 2), (3, 4), (4, 5)
UPDATE IGNORE slot SET place = place + 1 WHERE id < 4 ORDER BY place DESC
SELECT place FROM slot ORDER BY id -- 2 3 4 5
UPDATE IGNORE slot s SET place = 9 ORDER BY id DESC LIMIT 3
SELECT ROW_COUNT() -- 1
UPDATE IGNORE slot SET id = id + 1 ORDER BY id DESC
SELECT * FROM slot ORDER BY id -- 2,2 3,3 4,4 5,9

-- IGNORE does not apply to the statements in a trigger
CREATE TABLE guest (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) UNIQUE, n INT NOT NULL)
CREATE TRIGGER seated AFTER INSERT ON guest FOR EACH ROW REPLACE INTO slot VALUES (2, NEW.n)
CREATE TRIGGER moved AFTER UPDATE ON guest FOR EACH ROW REPLACE INTO slot VALUES (3, NEW.n)
INSERT IGNORE INTO guest (name, n) VALUES ('x', 20), ('X', 21)
UPDATE IGNORE guest SET n = 30
SELECT place FROM slot WHERE id < 4 ORDER BY id -- 20 30
INSERT IGNORE INTO guest (name) SELECT name FROM import
SELECT place FROM slot WHERE id = 2 -- 0
CREATE TRIGGER booked AFTER INSERT ON guest FOR EACH ROW INSERT INTO slot (id) VALUES (NEW.n)
INSERT IGNORE INTO guest (n) VALUES (3) -- 1062

-- Punctuation
CREATE TABLE p (s VARCHAR(9), KEY (s))
INSERT INTO p VALUES ('a_'), ('a-'), ('a@'), ('a~'), ('a1'), ('ab'), ('á.')
SELECT s FROM p ORDER BY s -- a_ a- á. a@ a~ a1 ab
SELECT s FROM p WHERE s BETWEEN 'a_' AND 'a1' ORDER BY s -- a_ a- á. a@ a~ a1
DELETE FROM p WHERE s < 'a-' OR s > 'a@'
SELECT s FROM p ORDER BY s -- a- á. a@

-- Numbers in string columns
CREATE TABLE t (p DECIMAL(6,2), r DOUBLE, at DATETIME(3), a TEXT, b TEXT, c TEXT, d BLOB)
INSERT INTO t (p, r, at) VALUES (1.5, 0, '2026-01-31 10:00:00.5')
UPDATE t SET a = p % p, b = ABS(p - p) + 1, c = COALESCE(p, 1.2345), d = GREATEST(p, 3)
SELECT a, b, c, d FROM t -- 0,1,1.50,3
UPDATE t SET a = at + 0, b = UNIX_TIMESTAMP(at), c = -r, d = 3 / p
SELECT a, b, c, d FROM t -- 20260131100000.500000,1769853600.500000,-0,2.000000000
UPDATE t SET a = COALESCE(TIME(at), TIMEDIFF('2026-02-01T09:05:00', at))
SELECT a FROM t -- 10:00:00.500
SELECT SUM(1 / 3), AVG(1 / 3) FROM p -- 1.0000,0.33333333
SET div_precision_increment = 0
SELECT IF(r, p, 100) / 6, p / 7 FROM t -- 16.00,0.21
SET div_precision_increment = 4

-- Strict mode
UPDATE t SET r = LOG(0) -- 3020
UPDATE t SET r = LOG(1, 2) -- 3020
UPDATE t SET r = LOG2(r) -- 3020
UPDATE t SET r = CAST(a AS SIGNED) -- 1292
UPDATE IGNORE t SET r = LN(0)
UPDATE t SET at = STR_TO_DATE('2026-01-02 x', '%Y-%m-%d') -- 1292
CREATE TABLE z (d DATE DEFAULT '0000-00-00') -- 1067
ALTER TABLE t ADD e DATE DEFAULT '2026-00-01' -- 1067
CREATE TABLE z AS SELECT 1 / 0 AS x -- 1365
CREATE TABLE g (a INT, b INT, c INT AS (b - 1), q INT AS (a / c) STORED, r INT GENERATED ALWAYS AS (a % b))
INSERT INTO g (a, b) VALUES (4, 3), (NULL, 0)
INSERT INTO g (a, b) VALUES (4, 1) -- 1365
UPDATE g SET b = 0 -- 1365
INSERT IGNORE INTO g (a, b) VALUES (4, 1)

-- A new primary key for a row without a parent
CREATE TABLE child (id INT PRIMARY KEY, k INT, FOREIGN KEY (k) REFERENCES k (id))
SET foreign_key_checks = 0
INSERT INTO child VALUES (1, 99), (2, 3)
SET foreign_key_checks = 1
UPDATE child SET id = 3 WHERE id = 1 -- 1452
UPDATE child SET id = 4 WHERE id = 2

-- Another row takes a referenced key
INSERT INTO k (id) VALUES (3), (3) ON DUPLICATE KEY UPDATE id = id + 70 -- 1451
UPDATE k SET id = IF(id = 3, 70, 3) WHERE id IN (3, 4) -- 1451
UPDATE k SET id = IF(id = 3, 3, 70) WHERE id IN (3, 4)

-- ORDER BY without LIMIT
DELETE FROM child ORDER BY missing -- 1054
DELETE FROM child c WHERE id = 0 ORDER BY id, child.id -- 1054
DELETE FROM child ORDER BY (SELECT missing FROM k) -- 1054
UPDATE k SET n = 1 ORDER BY missing + 1 -- 1054
DELETE FROM child c WHERE id = 1 ORDER BY -c.id, RAND()
SELECT id FROM child -- 4

-- Outside strict mode
SET sql_mode = ''
UPDATE t SET d = x'61ff01'
UPDATE t SET a = CAST(d AS CHAR)
SELECT a FROM t -- a
INSERT INTO child VALUES (4, 3) ON DUPLICATE KEY UPDATE id = NULL -- 1048
SET sql_mode = 'TRADITIONAL'

-- Values are checked only for the rows that match
SET sql_mode = DEFAULT
CREATE TABLE source (id INT PRIMARY KEY, qty BIGINT, up INT)
CREATE TABLE priced (id INT PRIMARY KEY, up INT, price DECIMAL(5,2), KEY (price))
INSERT INTO source VALUES (3, 4294967296, 1)
INSERT INTO priced VALUES (7, 3, 10)
UPDATE priced t JOIN source u ON u.id = t.up SET t.price = u.qty WHERE EXISTS (SELECT 1 FROM source s WHERE s.up = t.id)
UPDATE priced t JOIN source u ON u.up = t.up SET t.price = t.price * 1000
UPDATE priced t SET price = price * 1000 WHERE EXISTS (SELECT 1 FROM source s WHERE s.up = t.id)
UPDATE priced t SET price = price * 1000 WHERE (SELECT s.up FROM source s WHERE s.id = t.up) = 2
UPDATE priced SET price = price * 1000 WHERE price = 10 AND up = 4
UPDATE priced t JOIN source u ON u.id = t.up SET t.price = u.qty -- 1264
SELECT price FROM priced -- 10.00

-- Dates in strings
CREATE TABLE dated (day DATE, clock TIME(3), a VARCHAR(30), b VARCHAR(30))
INSERT INTO dated VALUES ('2026-02-01', '100:00:00', '2026-02-01', NULL)
SET sql_mode = 'PIPES_AS_CONCAT'
UPDATE dated SET a = SUBTIME(a, clock), b = ADDTIME('2026-02-01', clock)
SELECT a, b, ADDTIME(day, clock) FROM dated -- -99:39:34,100:20:26,2026-02-05 04:00:00.000
SELECT DATE('00026-002-011'), CAST('2026-02-01 001:002:031' AS DATETIME) -- 0026-02-11,2026-02-01 01:02:31
DELETE FROM dated WHERE (clock = '09:05:00') || day <=> day
SELECT COUNT(*) FROM dated -- 0

-- ORDER BY on a unique key, in a table with a BEFORE INSERT trigger
CREATE TABLE ranking (n INT UNIQUE)
CREATE TRIGGER ranked BEFORE INSERT ON ranking FOR EACH ROW IF NEW.n < 0 THEN SIGNAL SQLSTATE '45000'; END IF
INSERT INTO ranking VALUES (1), (2)
UPDATE ranking SET n = n + 10 ORDER BY n DESC
UPDATE ranking SET n = n + 1 ORDER BY n DESC -- 1235
SELECT GREATEST(11.5, (SELECT AVG(r.n) FROM ranking r WHERE r.n = ranking.n)) FROM ranking ORDER BY n -- 11.5000 12.0000

-- TIMEDIFF of a date and a string
CREATE TABLE span (day DATE, length TIME)
INSERT INTO span VALUES ('2026-01-05', NULL)
UPDATE span SET length = TIMEDIFF('2026-02-01', day)
SELECT length FROM span -- 648:00:00

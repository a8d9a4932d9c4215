-- Each line is a statement. The text after "-- " is MySQL 8's result, or error 1235 where walraft rejects the statement.
CREATE TABLE g (u INT, n INT, d DATE)
INSERT INTO g VALUES (1, 1, NULL), (1, 2, NULL)

-- The default sql_mode
SELECT u, n FROM g GROUP BY u -- 1055
INSERT INTO g (n) VALUES (1 / 0) -- 1365
INSERT INTO g (d) VALUES ('2026-00-10') -- 1292
INSERT INTO g (d) VALUES ('0000-00-00') -- 1292

-- Variables
SET GLOBAL time_zone = '+09:00' -- 1235
SET @@persist.sql_mode = '' -- 1235
SET GLOBAL max_connections = 5, autocommit = 0 -- 1235
SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED -- 1235
SET GLOBAL max_connections = 5, SESSION time_zone = '+09:00'
SELECT @@time_zone, @@GLOBAL.time_zone -- +09:00,+00:00
SET @a = 1, @b = 2, @zone = @@time_zone, time_zone = '+00:00'
SET @a = @b, @b = (SELECT @A) -- 1235
SET time_zone = @zone, @a = @@time_zone -- 1235
SET @a = @a + 1, @c = @b
SELECT @a, @b, @c, @@time_zone -- 2,2,2,+00:00

-- Implicit commits
BEGIN
DELETE FROM g
ANALYZE TABLE g -- 1235
FLUSH PRIVILEGES -- 1235
CREATE USER u -- 1235
ROLLBACK
BEGIN
SELECT COUNT(*) FROM g -- 2
FLUSH PRIVILEGES
DELETE FROM g WHERE n = 2
ROLLBACK
SELECT COUNT(*) FROM g -- 1
LOCK TABLES g WRITE
UPDATE g SET n = 1
FLUSH TABLES g
UNLOCK TABLES

-- A view keeps the columns of *
CREATE VIEW star AS SELECT * FROM g
CREATE VIEW nested AS SELECT x.* FROM (SELECT * FROM g) x
CREATE VIEW side AS SELECT * FROM g, LATERAL (SELECT g.n + 1 AS m) x
ALTER TABLE g ADD secret INT DEFAULT 7 FIRST
SELECT * FROM star -- 1,1,
SELECT * FROM nested -- 1,1,
SELECT * FROM side -- 1,1,,2

-- The triggers of REPLACE and IGNORE
CREATE TABLE t (id INT PRIMARY KEY, v INT CHECK (v > 0))
CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, v INT)
CREATE TABLE total (id INT PRIMARY KEY, n INT)
CREATE TABLE history (v INT UNIQUE)
CREATE TRIGGER logged AFTER INSERT ON t FOR EACH ROW BEGIN INSERT INTO log (v) VALUES (NEW.v); INSERT INTO log VALUES (NULL, 0); UPDATE total SET n = n + 1 WHERE id = 1; INSERT INTO total VALUES (1, 0) ON DUPLICATE KEY UPDATE n = n + 1; INSERT IGNORE INTO history VALUES (0); END
REPLACE INTO t VALUES (1, 1), (1, 2)
SELECT COUNT(*) FROM log -- 4
CREATE TRIGGER kept AFTER INSERT ON log FOR EACH ROW INSERT INTO history VALUES (NEW.id)
REPLACE INTO t VALUES (1, 3) -- 1235
INSERT IGNORE INTO t VALUES (2, 3) -- 1235
DROP TRIGGER kept
CREATE TRIGGER moved AFTER DELETE ON t FOR EACH ROW UPDATE history SET v = OLD.v
REPLACE INTO t VALUES (1, 3) -- 1235

-- SET columns
CREATE TABLE s (id INT, f SET('z', 'b', 'a'), n INT)
INSERT INTO s (id, f) VALUES (1, 'b'), (2, 'a,z'), (3, ''), (4, NULL), (5, 'z')
SELECT id, f + 0, CAST(f AS UNSIGNED) FROM s ORDER BY f -- 4,, 3,0,0 5,1,1 1,2,2 2,5,5
SELECT id FROM s WHERE f & 2 OR f = 5 -- 1 2
SELECT id FROM s WHERE f -- 1 2 5
SELECT id FROM s WHERE f IN (1, 2) -- 1 5
SELECT id FROM s WHERE f = 'z,a' OR f > 'y' -- 2 5
SELECT SUM(f), MAX(f), MAX(CONCAT(f) + 0) FROM s -- 8,z,a,0
UPDATE s SET n = f, f = f | 2 WHERE id = 2
SELECT n, f FROM s WHERE id = 2 -- 5,z,b,a
ALTER TABLE s MODIFY f INT
SELECT f FROM s WHERE id < 3 -- 2 7

-- Rare types
CREATE TABLE bytes (s VARCHAR(5) CHARACTER SET latin1, b BIT(8), y YEAR)
INSERT INTO bytes VALUES ('é', 65, 2024)
SELECT HEX(b), BIN(b), b + 0, CONCAT(b + 0), b = 65 FROM bytes -- 41,1000001,65,65,1
SELECT CONCAT(b), LENGTH(b), CONVERT(b USING utf8mb4) LIKE 'a' FROM bytes -- A,1,1
SELECT y = 24, y IN ('24'), y BETWEEN 99 AND 30, y + 0 = 24 FROM bytes -- 1,1,1,0
SELECT y FROM bytes WHERE y = 24 -- 2024
ALTER TABLE bytes MODIFY s VARBINARY(5) -- 1235
ALTER TABLE bytes CONVERT TO CHARACTER SET binary -- 1235

-- A new column's default uses the time zone
SET time_zone = '+09:00'
ALTER TABLE bytes ADD at DATETIME DEFAULT NOW(), ADD exact DATETIME(3) DEFAULT NOW(3), ADD stamp TIMESTAMP DEFAULT NOW()
SELECT ABS(TIMESTAMPDIFF(HOUR, at, NOW())), ABS(TIMESTAMPDIFF(HOUR, exact, NOW())), ABS(TIMESTAMPDIFF(HOUR, stamp, NOW())) FROM bytes -- 0,0,0
SET time_zone = '+00:00'

-- Equal JSON numbers
CREATE TABLE docs (id INT PRIMARY KEY, j JSON)
INSERT INTO docs VALUES (1, '4'), (2, '4.0'), (3, '[4, "1.0"]'), (4, '[4.0, "1.0"]'), (5, '[4, "1"]'), (6, '"a"'), (7, '"A"'), (8, NULL), (9, '4.01')
SELECT COUNT(DISTINCT j), COUNT(DISTINCT j, id > 0) FROM docs -- 6,6
SELECT MIN(id) FROM docs GROUP BY j ORDER BY 1 -- 1 3 5 6 7 8 9
SELECT j->'$[0]', COUNT(*) FROM docs WHERE id < 6 GROUP BY 1 -- 4,5
SELECT DISTINCT j FROM docs WHERE id < 3 -- 4
SELECT COUNT(*) FROM (SELECT j FROM docs UNION SELECT j FROM docs) d -- 7
SELECT COUNT(*) OVER (PARTITION BY j) FROM docs ORDER BY id -- 2 2 2 2 1 1 1 1 1

-- BIT values next to strings
SELECT COALESCE(b, 'n'), IFNULL(b, s) = 'a', GREATEST(b, '1'), COALESCE(b, 0), IF(y, CONCAT(b), 'n') FROM bytes -- A,0,A,65,A
SELECT IF(y, b, 'n') FROM bytes -- 1235
SELECT CASE WHEN y THEN 'n' ELSE b END FROM bytes -- 1235

-- Generated columns that need the local time
CREATE TABLE z (id INT PRIMARY KEY, at TIMESTAMP NULL, d DATE AS (DATE(at)), kept DATE AS (DATE(at)) STORED, n INT AS (id + 1), nested INT AS (DAY(d)), later TIMESTAMP AS (at + INTERVAL 1 HOUR))
CREATE VIEW zv AS SELECT d FROM z
INSERT INTO z (id, at) VALUES (1, '2026-01-01 20:00:00')
SELECT d, nested FROM z -- 2026-01-01,1
SET time_zone = '+09:00'
SELECT kept, n, later FROM z -- 2026-01-01,2,2026-01-02 06:00:00
SELECT nested FROM z -- 1235
SELECT * FROM z -- 1235
SELECT * FROM zv -- 1235
SELECT id FROM z WHERE d = '2026-01-02' -- 1235
ALTER TABLE z ADD h INT AS (HOUR(at)) STORED -- 1235
ALTER TABLE z ADD h INT AS (nested + 1) STORED -- 1235
ALTER TABLE z ADD h INT AS (HOUR(at)), ADD m INT AS (n + (at IS NULL)) STORED
SELECT m FROM z -- 2
DELETE FROM z WHERE id = 1
SET time_zone = '+00:00'

-- Huge numbers in strings, and an explicit collation next to bytes
CREATE TABLE odd (s VARCHAR(9), data VARBINARY(5))
INSERT INTO odd VALUES ('1e999', 'a'), ('-1e999', NULL), (NULL, 'c')
SELECT s + 0, CONCAT(data, 'b' COLLATE utf8mb4_general_ci) = 'AB' FROM odd -- 1.7976931348623157e308,1 -1.7976931348623157e308, ,0

-- information_schema
CREATE DATABASE elsewhere
CREATE TABLE elsewhere.far (a INT)
SELECT table_name FROM information_schema.tables WHERE table_name = 'far' AND table_name NOT IN (SELECT table_name FROM information_schema.tables WHERE table_schema = 'main') -- far
SELECT table_schema = 'main' FROM information_schema.tables WHERE table_name = 'far' -- 0
SELECT table_name FROM information_schema.tables WHERE CASE WHEN 1 AND table_schema = 'main' AND 1 THEN 0 ELSE table_name = 'far' END -- far
SELECT table_name FROM information_schema.tables WHERE (table_schema = 'main') = 0 AND table_name = 'far' -- far
SELECT b.table_name FROM information_schema.tables a JOIN information_schema.tables b ON b.table_name = 'far' WHERE a.table_schema = 'main' AND a.table_name = 'g' -- far
SELECT a.table_name FROM information_schema.tables a LEFT JOIN information_schema.columns c ON a.table_schema = 'main' AND c.table_schema = 'main' WHERE a.table_name = 'far' -- far
SELECT (SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'far') FROM information_schema.tables WHERE table_schema = 'main' AND table_name = 'g' -- 1

-- Named locks
SELECT GET_LOCK('a', 0) -- 1
USE main
USE elsewhere -- 1235
SELECT RELEASE_LOCK('a') -- 1
USE elsewhere

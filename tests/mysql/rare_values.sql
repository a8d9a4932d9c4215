-- Each line is a statement. The text after "-- " is MySQL 8's result, or error 1235 where walraft rejects the statement.

-- SQLite's NOCASE, LIKE and GLOB stop at a NUL
CREATE TABLE s (id INT PRIMARY KEY, t VARCHAR(20), k VARCHAR(20), b VARCHAR(20) COLLATE utf8mb4_bin, KEY (k))
INSERT INTO s VALUES (1, 'a\0b', 'a\0b', 'a\0b'), (2, 'a\0c', 'a\0c', 'a\0c'), (3, 'A\0B', 'A\0B', '\\u0000\0')
SELECT id FROM s WHERE t = 'a\0b' -- 1 3
SELECT id FROM s WHERE k = 'a\0c' -- 2
SELECT id FROM s WHERE k IN ('a\0c', 'x') -- 2
SELECT id FROM s WHERE k LIKE 'a\0c' -- 2
SELECT t LIKE '%c', t LIKE 'a', t LIKE 'a_b', t LIKE '%\0b', k LIKE '%c', b LIKE '%c', b LIKE '_u0000_' FROM s -- 0,0,1,1,0,0,0 1,0,0,0,1,1,0 0,0,1,1,0,0,1
SELECT b LIKE CONCAT(t), CONCAT(b) LIKE '%\0c', CONCAT(b, NULL) LIKE '%' FROM s -- 1,0, 1,1, 0,0,
PREPARE found FROM 'SELECT id FROM s WHERE k = ?'
SET @k = 'a\0c'
EXECUTE found USING @k -- 2
CREATE TABLE cache (k VARCHAR(9) PRIMARY KEY, v INT)
INSERT INTO cache VALUES ('a\0b', 1)
REPLACE INTO cache VALUES ('a\0c', 2) -- 1235
INSERT INTO cache VALUES ('a\0c', 2) ON DUPLICATE KEY UPDATE v = 2 -- 1235
INSERT IGNORE INTO cache VALUES ('a\0c', 2) -- 1235

-- An explicit collation ignores control characters
SELECT id FROM s WHERE k = 'ab' COLLATE utf8mb4_0900_ai_ci ORDER BY id -- 1 3
SELECT 'a\Z' = 'á' COLLATE utf8mb4_unicode_ci, 'a\Z' = 'a' COLLATE utf8mb4_general_ci, 'a\tb' = 'ab' COLLATE utf8mb4_0900_ai_ci, '\Zz' > 'b' COLLATE utf8mb4_0900_ai_ci -- 1,0,0,1

-- Collations whose order walraft lacks
CREATE TABLE c (a VARCHAR(9) COLLATE utf8mb4_0900_as_cs) -- 1235
CREATE TABLE c1 (a VARCHAR(9) COLLATE utf8mb4_ja_0900_as_cs_ks) -- 1235
CREATE TABLE c2 (a VARCHAR(9)) COLLATE utf8mb4_swedish_ci -- 1235
CREATE TABLE c3 (a VARCHAR(9)) DEFAULT CHARSET = gbk -- 1235
CREATE TABLE c4 (a VARCHAR(9)) DEFAULT CHARSET = gbk COLLATE = gbk_bin
CREATE TABLE c5 (a VARCHAR(9) COLLATE utf8mb4_unicode_520_ci, b VARCHAR(9) CHARSET latin1, c VARCHAR(9) COLLATE ascii_general_ci)
ALTER TABLE c5 MODIFY a VARCHAR(9) COLLATE utf8mb4_de_pb_0900_ai_ci -- 1235
ALTER TABLE c5 CONVERT TO CHARACTER SET latin1 COLLATE latin1_general_cs -- 1235
ALTER TABLE c5 COLLATE utf8mb4_turkish_ci -- 1235
ALTER DATABASE main COLLATE utf8mb4_danish_ci -- 1235
CREATE DATABASE danish COLLATE utf8mb4_danish_ci -- 1235
SHOW DATABASES LIKE 'danish'

-- Numbers beyond a DOUBLE
CREATE TABLE n (t VARCHAR(20), d DOUBLE)
INSERT INTO n VALUES ('1e999', 1.7976931348623157e308), ('-1e999', -1.7976931348623157e308)
SELECT t = d, t > d, t IN (d), t BETWEEN d AND d FROM n -- 1,0,1,1 1,0,1,1
SELECT d * 10 FROM n -- 1690
SELECT 1, -1e308 - 1e308 -- 1690
SELECT COUNT(*) FROM n -- 2
INSERT INTO n (d) VALUES ('1e999' + 0) -- 1292
UPDATE n SET d = t + 0 -- 1292
CREATE TABLE g (t VARCHAR(20), long_text TEXT, e DOUBLE, a INT AS (t > 1) STORED, b DOUBLE AS (long_text + 0) STORED, c DOUBLE AS (e * 10) STORED)
INSERT INTO g (t) VALUES ('1e999') -- 1292
INSERT INTO g (t) VALUES ('Inf') -- 1292
INSERT INTO g (e) VALUES (1e308) -- 1690
INSERT INTO g (long_text) VALUES ('1e999'), ('Inf')
CREATE TABLE m (a INT, b INT AS (a + '1e999' > 0) STORED, c INT AS (a = '5') STORED)
INSERT INTO m (a) VALUES (1) -- 1292
CREATE TABLE m2 (a INT, b INT AS (a = '' OR a = ' 5' OR a + '1.5' > 0) STORED)
INSERT INTO m2 (a) VALUES (1)
SELECT b FROM g -- 1.7976931348623157e308 0

-- MySQL truncates a quotient, so a result that would be exact falls just short
CREATE TABLE q (a DECIMAL(10,2), b DECIMAL(10,2), c DECIMAL(10,2), price DECIMAL(10,2) AS (a / b * c) STORED, points INT AS (a / b * c) STORED)
INSERT INTO q (a, b, c) VALUES (1, 3, 3), (0.01, 4, 2), (2, 3, 100)
SELECT price, points FROM q -- 1.00,1 0.01,0 66.67,67
INSERT INTO q (a, b, c) VALUES (0.01, 3, 1.5) -- 1235
INSERT INTO q (a, b, c) VALUES (-1, 3, 1.5) -- 1235
CREATE TABLE r (a DECIMAL(10,2), b DECIMAL(10,2), form INT, v DECIMAL(10,2) AS (CASE form WHEN 1 THEN a / b * 3 = 1 WHEN 2 THEN FLOOR(a / b + 2 * a / b) WHEN 3 THEN a / b * 3 DIV 1 WHEN 4 THEN a / b * 3 % 1 ELSE a / b * 100 <= 50 END) STORED)
INSERT INTO r (a, b, form) VALUES (1, 3, 1) -- 1235
INSERT INTO r (a, b, form) VALUES (1, 3, 2) -- 1235
INSERT INTO r (a, b, form) VALUES (1, 3, 3) -- 1235
INSERT INTO r (a, b, form) VALUES (1, 3, 4) -- 1235
INSERT INTO r (a, b, form) VALUES (1, 3, 5), (1, 2, 5), (1, 7, 1), (4, 4, 2), (2, 2, 3), (1, 4, 4)
SELECT v FROM r -- 1.00 1.00 0.00 3.00 3.00 0.75
CREATE TABLE printed (a DECIMAL(10,2), v VARCHAR(40) AS (a / 3.0) STORED) -- 1235
CREATE TABLE whole (a INT, v VARCHAR(40) AS (a / 3) STORED)
INSERT INTO whole (a) VALUES (1)
SELECT v FROM whole -- 0.333333333

-- The order of punctuation in a schema
CREATE TABLE o (a VARCHAR(30), b VARCHAR(30), less INT AS (a < b) STORED)
INSERT INTO o (a, b) VALUES ('2026-01-02 03:04:05', '2026-01-02 03:09:00'), ('a_b@x.org', 'A_B@y.org'), ('(x)', 'a'), ('b+', 'a~'), ('maü', 'mb'), ('', '~'), ('a+', 'A+')
SELECT less FROM o -- 1 1 1 0 1 1 0
INSERT INTO o (a, b) VALUES ('a_', 'a1') -- 1235
INSERT INTO o (a, b) VALUES ('a.', 'a@')
INSERT INTO o (a, b) VALUES ('a/', 'a@') -- 1235
INSERT INTO o (a, b) VALUES ('a~', 'ab') -- 1235
INSERT INTO o (a, b) VALUES ('a-', 'a+') -- 1235
INSERT INTO o (a, b) VALUES ('a\Zz', 'ab') -- 1235
CREATE TABLE three (a TEXT, b TEXT, c TEXT, v TEXT AS (LEAST(a, b, c)) STORED)
INSERT INTO three (a, b, c) VALUES ('a_', 'a1', 'b') -- 1235
CREATE TABLE general (a VARCHAR(9), b VARCHAR(9), less INT AS (a < b) STORED) COLLATE utf8mb4_general_ci
INSERT INTO general (a, b) VALUES ('a_', 'a1'), ('a+', 'a-')
SELECT less FROM general -- 0 1
INSERT INTO general (a, b) VALUES ('a_', 'ab') -- 1235

-- Dates with a zero month or day
CREATE TABLE z (t VARCHAR(20), d DATE)
INSERT INTO z (t) VALUES ('2026-00-10'), ('0000-00-00'), ('2026-1-0'), ('2026/1/2')
SELECT CAST(t AS DATE), TIMESTAMP(t) IS NULL, YEAR(t) FROM z -- ,1,2026 ,1, ,1,2026 2026-01-02,0,2026
UPDATE z SET t = DATE(t) WHERE t = '2026-00-10' -- 1292
PREPARE day FROM 'SELECT DATE(?)'
SET @day = '2026-00-10'
EXECUTE day USING @day -- 2026-00-10
SELECT DATE(@day)
SET sql_mode = ''
SELECT DATE(t) FROM z -- 2026-00-10 0000-00-00 2026-01-00 2026-01-02
CREATE TABLE y (a DATE, b DATE, c DATETIME, d DATETIME(3), e VARCHAR(10) AS (DATE_FORMAT(a, '%d.%m.%Y')) STORED, f INT AS (b + 0) STORED, g DATETIME AS (d) STORED)
INSERT INTO y (a) VALUES ('2026-00-10') -- 1235
INSERT INTO y (b) VALUES ('2026-00-10') -- 1235
INSERT INTO y (d) VALUES ('2026-00-10') -- 1235
INSERT INTO y (a, b, d) VALUES ('2026-01-10', '2026-01-10', '2000-01-10')
CREATE TRIGGER seconds AFTER INSERT ON y FOR EACH ROW INSERT INTO whole (a) VALUES (UNIX_TIMESTAMP(NEW.c))
INSERT INTO y (c) VALUES ('2026-00-10') -- 1235
INSERT INTO y (c) VALUES ('0000-00-00'), (NULL)

-- TIMEDIFF of a datetime and a date is NULL in MySQL
CREATE TABLE spans (at DATETIME, b DATETIME)
CREATE TABLE lengths (v TIME)
CREATE TRIGGER measured AFTER INSERT ON spans FOR EACH ROW INSERT INTO lengths VALUES (TIMEDIFF(NEW.at, '2026-02-01')), (TIMEDIFF(NEW.b, '2026-02-01 00:00:00'))
INSERT INTO spans (b) VALUES ('2026-02-01 01:00:00')
INSERT INTO spans (at) VALUES ('2026-02-01 01:00:00') -- 1235

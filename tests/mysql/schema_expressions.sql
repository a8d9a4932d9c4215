-- Each result is MySQL 8.4's, except where a comment says that walraft rejects the statement.
SET sql_mode = 'STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO'

-- Decimals
CREATE TABLE sale (p DECIMAL(10,2), r DECIMAL(5,2), half DECIMAL(10,2) AS (p * 0.5) STORED, share DECIMAL(14,2) AS (p / r * 1000000), net DECIMAL(10,2) AS (ROUND(p / 1.19, 2)), rest DECIMAL(6,2) AS (p % 0.05), n INT AS (p DIV 0.05), third DECIMAL(12,2) AS (-(p / 3) * 1000))
INSERT INTO sale (p, r) VALUES (4.35, 7), (-1.15, 0.03)
SELECT * FROM sale -- 4.35,7.00,2.18,621428.57,3.66,0.00,87,-1450.00 -1.15,0.03,-0.58,-38333333.33,-0.97,0.00,-23,383.33
CREATE TABLE parts (a DECIMAL(9,2), b DECIMAL(9,2), c DECIMAL(9,2), CHECK (a + b = c))
INSERT INTO parts VALUES (0.1, 0.2, 0.3), (0.7, 0.1, 0.8)
INSERT INTO parts VALUES (0.1, 0.2, 0.31) -- 3819
CREATE VIEW unpaid AS SELECT c FROM parts WHERE a + b < c
SELECT COUNT(*) FROM unpaid -- 0
CREATE VIEW totals AS SELECT c, SUM(a) FROM parts GROUP BY c
SELECT COUNT(*) FROM totals -- 2
CREATE TABLE ledger (n DECIMAL(10,2), whole INT)
CREATE TRIGGER refund AFTER DELETE ON sale FOR EACH ROW INSERT INTO ledger (n, whole) VALUES (OLD.p * 0.5, OLD.p * 10)
DELETE FROM sale
SELECT * FROM ledger ORDER BY n -- -0.58,-12 2.18,44
CREATE TABLE wide (a DECIMAL(65,30), b DECIMAL(65,30), c DECIMAL(10,2) AS (a * b + a))
INSERT INTO wide (a, b) VALUES (1.45, 0.5)
SELECT c FROM wide -- 2.18
CREATE TABLE doubles (x DOUBLE, n INT AS (ROUND(x)), d DECIMAL(6,2) AS (x))
INSERT INTO doubles (x) VALUES (2.5), (1.005), (0)
SELECT n, d FROM doubles -- 2,2.50 1,1.01 0,0.00
-- walraft rejects this statement.
INSERT INTO wide (a, b) VALUES (0.1234567, 1) -- 1235

-- Range and length
CREATE TABLE stock (n INT UNSIGNED, code VARCHAR(3), price DECIMAL(4,2), day DATE, at DATETIME)
CREATE TABLE moves (n INT, code TEXT, price DECIMAL(9,3), day TEXT, at DATETIME(6))
INSERT INTO stock (n) VALUES (1)
CREATE TRIGGER moved AFTER INSERT ON moves FOR EACH ROW UPDATE stock SET n = NEW.n, code = NEW.code, price = NEW.price, day = NEW.day, at = NEW.at + INTERVAL 1 DAY
INSERT INTO moves (n) VALUES (-4) -- 1264
INSERT INTO moves (code) VALUES ('abcd') -- 1406
INSERT INTO moves (price) VALUES (99.995) -- 1264
INSERT INTO moves (day) VALUES ('2026-02-30') -- 1292
INSERT INTO moves VALUES (1, 'äöü', 99.994, '2026-02-28', '2026-01-01 23:59:59.500001')
SELECT * FROM stock -- 1,äöü,99.99,2026-02-28,2026-01-03 00:00:00
CREATE TABLE derived (n INT, s VARCHAR(20), tiny TINYINT AS (n * 2), tag VARCHAR(4) AS (CONCAT('#', n)), day DATE AS (CAST(s AS DATE)) STORED)
INSERT INTO derived (n) VALUES (64) -- 1264
INSERT INTO derived (s) VALUES ('2026-02-30') -- 1292
INSERT INTO derived (n, s) VALUES (63, '2026-02-28')
SELECT tiny, tag, day FROM derived -- 126,#63,2026-02-28
-- walraft rejects a virtual column that it could not read.
ALTER TABLE derived ADD huge TINYINT AS (n * 3) -- 1264

-- Non-ASCII letters
CREATE TABLE people (name VARCHAR(20), other VARCHAR(20), CHECK (name <> 'Ärger'), CHECK (name NOT LIKE '%cafe%'), CHECK (name <> other))
CREATE TRIGGER shout BEFORE INSERT ON people FOR EACH ROW SET NEW.other = UPPER(NEW.other)
INSERT INTO people VALUES ('Müller', 'mÖller'), ('Иван', 'ПЕТР'), ('東京', '大阪')
INSERT INTO people (name) VALUES ('äRGER') -- 3819
INSERT INTO people (name) VALUES ('Le CAFÉ') -- 3819
CREATE VIEW quiet AS SELECT HEX(LOWER(other)) AS h, DATE('2026/01/02') AS d FROM people WHERE name = 'MÜLLER'
SELECT * FROM quiet -- 6DC3B66C6C6572,2026-01-02
-- walraft rejects these statements.
INSERT INTO people (other) VALUES ('müller') -- 1235
INSERT INTO people VALUES ('émile', 'ÉMILE') -- 1235

-- Indexes
CREATE TABLE users (name VARCHAR(50) PRIMARY KEY, email VARCHAR(50), KEY ((LOWER(email))))
CREATE TABLE posts (name VARCHAR(50), email VARCHAR(50))
INSERT INTO users VALUES ('Émile', 'ÉMILE@x')
INSERT INTO posts VALUES ('émile', 'émile@X'), ('Zoe', NULL)
SELECT p.name FROM posts p LEFT JOIN users u ON u.name = p.name WHERE u.name IS NULL -- Zoe
SELECT COUNT(*) FROM users WHERE name IN (SELECT name FROM posts) -- 1
SELECT name FROM posts WHERE name NOT IN (SELECT name FROM users) -- Zoe
SELECT COUNT(*) FROM posts p WHERE EXISTS (SELECT 1 FROM users u WHERE u.name <=> p.name) -- 1
SELECT COUNT(*) FROM posts NATURAL JOIN users -- 1
SELECT name, users.email FROM users RIGHT JOIN posts USING (name) ORDER BY name -- émile,ÉMILE@x Zoe,
SELECT * FROM users RIGHT JOIN posts USING (name) ORDER BY 1 -- émile,émile@X,ÉMILE@x Zoe,,
SELECT COUNT(*) FROM posts p JOIN users u ON LOWER(u.email) = LOWER(p.email) -- 1
SELECT COUNT(*) FROM posts p JOIN (SELECT name FROM users) u USING (name) -- 1

CREATE TABLE farewells (name VARCHAR(50))
CREATE TRIGGER gone AFTER INSERT ON farewells FOR EACH ROW DELETE FROM users WHERE name = NEW.name
INSERT INTO farewells VALUES ('Ödile'), ('Émily')
-- walraft rejects this statement.
INSERT INTO farewells VALUES ('émile') -- 1235
INSERT INTO farewells VALUES ('ÉMILE')
SELECT COUNT(*) FROM users -- 0

-- A view in a trigger
CREATE TABLE words (w VARCHAR(9))
CREATE VIEW loud AS SELECT LOWER(w) AS w FROM words
CREATE TRIGGER copied AFTER INSERT ON words FOR EACH ROW INSERT INTO farewells SELECT w FROM loud
CREATE OR REPLACE VIEW loud AS SELECT UPPER(w) AS w FROM words
INSERT INTO words VALUES ('abc')
SELECT name FROM farewells WHERE name = 'abc' -- ABC
-- walraft rejects this statement.
INSERT INTO words VALUES ('müller') -- 1235

-- Times
CREATE TABLE shifts (starts TIME, ends TIME AS (starts + INTERVAL 8 HOUR))
INSERT INTO shifts (starts) VALUES ('09:00:00')
SELECT ends FROM shifts -- 17:00:00
-- walraft rejects this statement.
INSERT INTO shifts (starts) VALUES ('22:00:00') -- 1235

-- JSON
CREATE TABLE docs (j JSON, isSet INT AS (j->'$.a' = TRUE))
INSERT INTO docs (j) VALUES ('{"a": true}'), ('{}')
SELECT isSet FROM docs WHERE isSet -- 1
-- walraft rejects this statement.
INSERT INTO docs (j) VALUES ('{"a": 1}') -- 1235

-- Time zones
CREATE TABLE spans (a TIMESTAMP NULL, b TIMESTAMP NULL, CHECK (a < b))
CREATE TABLE visits (at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED)
SET time_zone = '+09:00'
INSERT INTO spans VALUES ('2026-01-02 03:00:00', '2026-01-02 04:00:00')
-- walraft rejects this statement.
INSERT INTO visits (at) VALUES ('2026-01-02 03:00:00') -- 1235
SET time_zone = '+00:00'

-- Renames
CREATE TABLE trips (a DATE, e DATE, CHECK (a + INTERVAL 1 DAY <= e))
ALTER TABLE trips CHANGE a b DATETIME -- 3959
-- walraft rejects the changes of type, because the trigger follows the rename.
ALTER TABLE ledger CHANGE n amount DECIMAL(10,4) -- 3959
ALTER TABLE ledger CHANGE n amount DECIMAL(10,2)
ALTER TABLE ledger MODIFY amount DECIMAL(10,4) -- 3959
DROP TRIGGER refund
ALTER TABLE ledger MODIFY amount DECIMAL(10,4)

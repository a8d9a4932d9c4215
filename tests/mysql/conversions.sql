-- Each result is MySQL 8.4's, except where a comment says that walraft rejects the statement.

-- Character sets
CREATE TABLE legacy (s VARCHAR(9) CHARACTER SET latin1, size INT AS (LENGTH(s)), t VARCHAR(9))
INSERT INTO legacy (s, t) VALUES ('é€', 'b')
SELECT HEX(s), LENGTH(s), size, CRC32(s), HEX(CAST(s AS BINARY)), HEX(CONVERT(s USING utf8mb4)) FROM legacy -- E980,2,2,601741690,E980,C3A9E282AC
SELECT CONVERT(CAST(CONVERT('Ã©' USING latin1) AS BINARY) USING utf8mb4), CONVERT(t USING ascii) FROM legacy -- é,b
SELECT UPPER(CONCAT(CONCAT('x', 0x61), t)), UPPER(CONCAT(CONCAT(CAST('a' AS BINARY)), t)) FROM legacy -- XAB,ab
-- walraft rejects these statements.
SELECT CONVERT(s USING ascii) FROM legacy -- 1235
SELECT CONVERT('ж' USING latin1) -- 1235
SELECT CONVERT(0xC3A9 USING latin1) -- 1235
SELECT CONVERT(0x0041 USING utf16) -- 1235
CREATE VIEW plain AS SELECT CONVERT(s USING ascii) AS s FROM legacy -- 1235
ALTER TABLE legacy ADD digits VARCHAR(20) AS (HEX(s)) STORED -- 1235

-- BIT columns
CREATE TABLE flags (id INT, b BIT(8))
INSERT INTO flags VALUES (1, 65), (2, 1)
SELECT SUM(IF(id = 1, b, 0)), MAX(CASE WHEN id = 1 THEN b + 0 END) FROM flags -- 65,65
SELECT CAST(IF(id = 1, b, 0) AS UNSIGNED), IF(id = 1, b, 0) = 65, COALESCE(b, 0) FROM flags WHERE id = 1 -- 65,1,65
-- walraft rejects these statements.
SELECT IF(id = 1, b, 0) FROM flags -- 1235
SELECT CONCAT(CASE WHEN id = 1 THEN b END) FROM flags -- 1235

-- Computed strings that are not dates
CREATE TABLE days (id INT, day DATE, s VARCHAR(20))
INSERT INTO days VALUES (1, '2026-01-02', '2026-02-30'), (2, '2026-01-02', '2026-1-2'), (3, '2026-01-02', NULL), (4, '2026-01-02', 'soon')
SELECT day < s, day = s, day BETWEEN s AND '2027-01-01' FROM days ORDER BY id -- 0,0,1 0,1,1 ,, 0,0,1
SELECT COUNT(*) FROM days WHERE day > DATE_FORMAT(NOW(), '%Y-%m') -- 4
DELETE FROM days WHERE day < s -- 1292
DELETE FROM days WHERE id IN (2, 3) AND day = IF(id = 2, s, NULL)
SELECT COUNT(*) FROM days -- 3

-- JSON in a schema
CREATE TABLE pairs (a JSON, b JSON, same INT AS (a->'$[0]' = b->'$[0]'))
INSERT INTO pairs (a, b) VALUES ('[null]', '[null]'), ('[true]', '[1]'), ('["[1]"]', '[[1]]'), ('[1.0]', '[1]'), ('[]', '[1]')
SELECT COALESCE(same, 'none') FROM pairs -- 1 0 0 1 none
CREATE TABLE amounts (j JSON, n INT AS (j->'$.n' + 0), CHECK (j->'$.n' <= j->'$.max'))
INSERT INTO amounts (j) VALUES ('{"n": 1, "max": 2}'), ('{}')
INSERT INTO amounts (j) VALUES ('{"n": null}') -- 3156
-- walraft rejects this statement.
INSERT INTO amounts (j) VALUES ('{"n": 1, "max": [2]}') -- 1235
CREATE TABLE sums (j JSON, n DOUBLE AS (j->>'$.n' + 2) STORED)
INSERT INTO sums (j) VALUES ('{"n": 1.5}'), ('{"n": "3"}')
SELECT n FROM sums -- 3.5 5
INSERT INTO sums (j) VALUES ('{"n": true}') -- 1292

-- NEW in the query of a trigger's INSERT
CREATE TABLE sales (price DECIMAL(9,2), tags JSON)
CREATE TABLE halves (half DECIMAL(9,2), kind TEXT)
CREATE TRIGGER halved AFTER INSERT ON sales FOR EACH ROW INSERT INTO halves SELECT NEW.price * 0.5, JSON_UNQUOTE(JSON_EXTRACT(JSON_ARRAY(NEW.tags), '$[0][0]')) FROM DUAL WHERE NEW.price > 0
INSERT INTO sales VALUES (4.35, '["new"]')
SELECT * FROM halves -- 2.18,new

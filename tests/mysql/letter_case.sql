-- Each result is MySQL 8.4's, except where a comment says that walraft rejects the statement.

-- Unique keys that a trigger writes
CREATE TABLE tags (id INT AUTO_INCREMENT PRIMARY KEY, owner INT UNSIGNED, name VARCHAR(20), n INT DEFAULT 1, UNIQUE KEY k (owner, name))
CREATE TABLE steps (verb CHAR(6), owner INT, name VARCHAR(20))
CREATE TRIGGER tag AFTER INSERT ON steps FOR EACH ROW IF NEW.verb = 'insert' THEN INSERT INTO tags (owner, name) VALUES (NEW.owner, NEW.name); ELSEIF NEW.verb = 'ignore' THEN INSERT IGNORE INTO tags (owner, name) VALUES (NEW.owner, NEW.name); ELSEIF NEW.verb = 'upsert' THEN INSERT INTO tags (owner, name) VALUES (NEW.owner, NEW.name) ON DUPLICATE KEY UPDATE n = n + 1; ELSEIF NEW.verb = 'update' THEN UPDATE tags SET name = NEW.name WHERE id = NEW.owner; ELSEIF NEW.verb = 'copy' THEN INSERT INTO tags (owner, name) SELECT 9, name FROM steps WHERE owner = NEW.owner AND verb = 'none'; END IF
INSERT INTO steps VALUES ('insert', 1, 'Émile'), ('insert', 1, 'émily'), ('insert', 2, 'émile'), ('insert', 1, 'ΟΔΟΣ'), ('insert', 1, 'istanbul'), ('insert', NULL, 'Ж'), ('insert', NULL, 'ж')
INSERT INTO steps VALUES ('insert', 1, 'éMILE') -- 1062
INSERT INTO steps VALUES ('insert', 1, 'οδος') -- 1062
INSERT INTO steps VALUES ('insert', 1, 'İstanbul') -- 1062
INSERT INTO steps VALUES ('none', 1, 'éMILE'), ('none', -1, 'unsigned')
INSERT INTO steps VALUES ('ignore', 1, 'éMILE'), ('upsert', 1, 'ÉMILE'), ('update', 1, 'éMILE')
INSERT INTO steps VALUES ('update', 2, 'Émile') -- 1062
INSERT INTO steps VALUES ('none', 3, 'Éé'), ('none', 3, 'éÉ'), ('none', 4, 'Ж'), ('none', 4, 'я')
INSERT INTO steps VALUES ('copy', 3, NULL) -- 1062
INSERT INTO steps VALUES ('copy', 4, NULL)
SELECT owner, name, n FROM tags WHERE owner > 0 ORDER BY id -- 1,éMILE,2 1,émily,1 2,émile,1 1,ΟΔΟΣ,1 1,istanbul,1 9,Ж,1 9,я,1
ALTER TABLE tags DROP KEY k
INSERT INTO steps VALUES ('insert', 1, 'οδος')
DELETE FROM tags
CREATE UNIQUE INDEX k ON tags (name(3))
INSERT INTO steps VALUES ('insert', 1, 'Émile'), ('insert', 2, 'émilia') -- 1062
-- walraft rejects this statement.
INSERT INTO steps VALUES ('upsert', 1, 'Émile'), ('upsert', 1, 'émile') -- 1235
CREATE TABLE pages (title VARCHAR(9), site VARCHAR(9), slug VARCHAR(9), UNIQUE (site, slug))
CREATE TRIGGER slug BEFORE INSERT ON pages FOR EACH ROW SET NEW.slug = NEW.title
INSERT INTO pages (title, site) VALUES ('É', 'ö'), ('ü', 'Ö'), ('é', 'a')
INSERT INTO pages (title, site) VALUES ('é', 'Ö') -- 1062
CREATE TRIGGER early AFTER DELETE ON pages FOR EACH ROW INSERT INTO late VALUES (OLD.title)
CREATE TABLE late (title VARCHAR(9) PRIMARY KEY)
DELETE FROM pages -- 1062

-- Groups, subqueries and order in a trigger
CREATE TABLE words (w VARCHAR(9), kind ENUM('a', 'b')) COLLATE utf8mb4_0900_as_ci
CREATE TABLE counts (what VARCHAR(9), n INT)
CREATE TABLE runs (w VARCHAR(9))
INSERT INTO words (w) VALUES ('É'), ('é'), ('a'), ('A'), ('ΟΣ'), ('ος'), ('e')
CREATE TRIGGER counted AFTER INSERT ON runs FOR EACH ROW BEGIN INSERT INTO counts SELECT 'group', COUNT(*) FROM words GROUP BY w HAVING COUNT(*) = 1; INSERT INTO counts SELECT w, COUNT(*) FROM words WHERE w LIKE 'É' GROUP BY 1; INSERT INTO counts SELECT 'distinct', COUNT(DISTINCT w) * 10 + COUNT(DISTINCT w, 1) FROM words; INSERT INTO counts SELECT 'window', SUM(n) FROM (SELECT COUNT(*) OVER (PARTITION BY w) AS n FROM words) p; IF NEW.w IN (SELECT w FROM words WHERE w <> 'É') THEN SIGNAL SQLSTATE '45000'; END IF; END
INSERT INTO runs VALUES ('é')
SELECT * FROM counts ORDER BY n -- group,1 É,2 window,13 distinct,44
INSERT INTO runs VALUES ('οΣ') -- 1644
CREATE TRIGGER exact AFTER UPDATE ON runs FOR EACH ROW INSERT INTO counts SELECT MAX(w COLLATE utf8mb4_bin), 1 FROM words GROUP BY kind ORDER BY kind
-- walraft rejects these statements.
CREATE TRIGGER g AFTER DELETE ON runs FOR EACH ROW INSERT INTO counts SELECT MAX(w), 1 FROM words -- 1235
CREATE TRIGGER g AFTER DELETE ON runs FOR EACH ROW INSERT INTO counts SELECT DISTINCT w, 1 FROM words -- 1235
CREATE TRIGGER g AFTER DELETE ON runs FOR EACH ROW DELETE FROM words ORDER BY w LIMIT 1 -- 1235

-- A stored trigger follows a change of its table, although a new one would be rejected.
CREATE TABLE codes (code VARCHAR(9) COLLATE utf8mb4_bin)
CREATE TRIGGER newest AFTER INSERT ON codes FOR EACH ROW INSERT INTO counts SELECT MAX(code), 99 FROM codes
ALTER TABLE codes MODIFY code VARCHAR(9) COLLATE utf8mb4_general_ci
INSERT INTO codes VALUES ('Z'), ('a')
SELECT what FROM counts WHERE n = 99 -- Z Z

-- Parenthesized joins
CREATE TABLE a (name VARCHAR(9), x INT, KEY (name))
CREATE TABLE b (name VARCHAR(9), y INT)
CREATE TABLE c (z INT, x INT)
INSERT INTO a VALUES ('Émile', 1)
INSERT INTO b VALUES ('émile', 2)
INSERT INTO c VALUES (3, 1)
SELECT * FROM (a JOIN b USING (name)) JOIN c USING (x) -- 1,Émile,2,3
SELECT name, y FROM c LEFT JOIN (a NATURAL JOIN b) ON a.x = c.x -- Émile,2
SELECT * FROM (a) JOIN (b) USING (name) -- Émile,1,2
SELECT z, y FROM c JOIN (a JOIN b USING (name)) USING (x) -- 3,2
-- walraft rejects these statements.
SELECT y FROM b JOIN (a JOIN c USING (x)) USING (name) -- 1235
SELECT * FROM c JOIN (a JOIN b USING (name)) USING (x) -- 1235

-- Unique keys on expressions
CREATE TABLE logins (name VARCHAR(9) COLLATE utf8mb4_bin, mail VARCHAR(9) COLLATE utf8mb4_bin, KEY ((LOWER(name))))
CREATE UNIQUE INDEX n ON logins ((LOWER(name) COLLATE utf8mb4_0900_as_ci))
CREATE UNIQUE INDEX m ON logins ((mail COLLATE utf8mb4_0900_as_ci))
INSERT INTO logins VALUES ('É', 'Ö')
INSERT INTO logins VALUES ('é', 'a') -- 1062
INSERT INTO logins VALUES ('a', 'ö') -- 1062
-- walraft rejects these statements.
CREATE UNIQUE INDEX l ON logins ((LOWER(name))) -- 1235
CREATE TABLE accounts (name VARCHAR(9) COLLATE utf8mb4_bin, UNIQUE ((UPPER(name)))) -- 1235

-- Collations in an expression
SELECT 'a' = 'A' COLLATE utf8mb4_0900_as_cs, 'a' < 'B' COLLATE utf8mb4_unicode_520_ci -- 0,1
-- walraft rejects these statements.
SELECT 'a' < 'B' COLLATE utf8mb4_0900_as_cs -- 1235
SELECT name FROM logins ORDER BY name COLLATE utf8mb4_0900_as_cs -- 1235
SELECT 'ä' = 'a' COLLATE utf8mb4_swedish_ci -- 1235

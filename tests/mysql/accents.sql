-- Each result is MySQL 8.4's, except in the last section.
CREATE TABLE t (id INT, n VARCHAR(20), g VARCHAR(20) COLLATE utf8mb4_general_ci, s VARCHAR(20) COLLATE utf8mb4_0900_as_ci, l VARCHAR(20) CHARSET latin1, KEY (n))
INSERT INTO t VALUES (1, 'Café', 'Straße', 'Café', 'Ängel é'), (2, 'cafe', 'strasse', 'cafe', 'angel e'), (3, 'Łódź', 'й', 'CAFÉ', NULL)
SELECT id FROM t WHERE n LIKE '%cafe%' ORDER BY id -- 1 2
SELECT id FROM t WHERE n LIKE '%CAFÉ' ORDER BY id -- 1 2
SELECT id FROM t WHERE n LIKE '_afe' ORDER BY id -- 1 2
SELECT id FROM t WHERE n NOT LIKE CONCAT('%', 'lodz') ORDER BY id -- 1 2
SELECT id FROM t WHERE 'le cafè' LIKE CONCAT('%', n) ORDER BY id -- 1 2
SELECT id FROM t WHERE n LIKE '%é!%' ESCAPE '!'
SELECT id FROM t WHERE g LIKE '%strase%' OR g LIKE '%и' -- 1
SELECT id FROM t WHERE s LIKE '%café' ORDER BY id -- 1 3
SELECT id FROM t WHERE l LIKE '% e' ORDER BY id -- 1 2
SELECT id FROM t WHERE l LIKE '%angel%' -- 2
SELECT id FROM t WHERE n LIKE '%cafe' COLLATE utf8mb4_0900_as_ci -- 2
SELECT id FROM t WHERE n LIKE BINARY '%cafe' -- 2
PREPARE search FROM 'SELECT id FROM t WHERE n LIKE ? ORDER BY id'
SET @p = 'Łó%'
EXECUTE search USING @p -- 3
SET @p = '%cafe'
EXECUTE search USING @p -- 1 2

-- An explicit collation
SELECT 'café' = 'cafe' COLLATE utf8mb4_0900_ai_ci, 'ß' = 'ss' COLLATE utf8mb4_0900_ai_ci, 'é' = 'e' COLLATE utf8mb4_0900_as_ci -- 1,1,0
SELECT id FROM t WHERE n = 'cafe' COLLATE utf8mb4_0900_ai_ci ORDER BY id -- 1 2
SELECT id FROM t WHERE n COLLATE utf8mb4_general_ci IN ('CAFÈ', 'x') ORDER BY id -- 1 2
SELECT id FROM t WHERE s COLLATE utf8mb4_unicode_ci LIKE 'cafe%' ORDER BY id -- 1 2 3
SELECT id FROM t WHERE n <= 'cafe' COLLATE utf8mb4_0900_ai_ci ORDER BY id -- 1 2
SELECT COUNT(*) FROM t a JOIN t b ON a.n = b.s COLLATE utf8mb4_0900_ai_ci -- 6
SELECT COUNT(DISTINCT s COLLATE utf8mb4_0900_ai_ci), COUNT(DISTINCT s) FROM t -- 1,2
SELECT id FROM t ORDER BY n COLLATE utf8mb4_0900_ai_ci, id LIMIT 1 -- 1

-- An accent-sensitive collation survives a dump
SELECT COLLATION_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND COLUMN_NAME = 's' -- utf8mb4_0900_as_ci
CREATE TABLE u (n TEXT, i TEXT COLLATE utf8mb4_unicode_ci) COLLATE utf8mb4_0900_as_ci
INSERT INTO u VALUES ('é', 'é')
SELECT n LIKE '%e', i LIKE '%e' FROM u -- 0,1
SELECT COLLATION_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'u' ORDER BY ORDINAL_POSITION -- utf8mb4_0900_as_ci utf8mb4_unicode_ci

-- Comparisons that an index can serve keep accents
SELECT id FROM t WHERE n = 'cafe' -- 2
SELECT id FROM t WHERE n LIKE 'cafe%' -- 2

CREATE TABLE foreign_key_switches_1 (client TEXT NOT NULL, id TEXT NOT NULL, node INTEGER, created_ms INTEGER NOT NULL, UNIQUE (client, id)) STRICT
INSERT INTO foreign_key_switches_1 VALUES ('main ["admin",[]]', '0123456789abcdef', 2, 1767225600000)

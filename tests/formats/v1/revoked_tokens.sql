CREATE TABLE revoked_tokens_1 (id TEXT, created_ms INTEGER, PRIMARY KEY (id, created_ms)) STRICT, WITHOUT ROWID
INSERT INTO revoked_tokens_1 VALUES ('d508bacf969a', 1798069248228)

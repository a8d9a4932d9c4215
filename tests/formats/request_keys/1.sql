CREATE TABLE request_keys_1 (database TEXT NOT NULL, key TEXT NOT NULL, request TEXT NOT NULL, created_ms INTEGER NOT NULL, plan TEXT, response TEXT, is_shared INTEGER NOT NULL DEFAULT 0, UNIQUE (database, key)) STRICT
INSERT INTO request_keys_1 VALUES ('main', 'finished', '["drop"]', 4102444800000, NULL, '{"index":77}', 0)
INSERT INTO request_keys_1 VALUES ('main', 'interrupted', '["drop"]', 4102444800000, '{"id":"00112233aabbccdd","call":{"method":"drop_database","request":{"name":"main","expectedId":900}},"facts":{},"before":{"id":900,"since":900}}', NULL, 0)

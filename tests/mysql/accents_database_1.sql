CREATE VIEW "walraft mysql order 1 accents" AS SELECT 1;
CREATE TABLE u (a VARCHAR(9) COLLATE /* walraft order 1 accents */ NOCASE,
CONSTRAINT "walraft mysql 1" CHECK (1),
CONSTRAINT "walraft mysql order 1 accents" CHECK (1));
CREATE VIEW v AS /* walraft mysql 1 eyJjb2x1bW5zIjpbeyJuYW1lIjoiYSIsImRlY2xhcmVkIjoidmFyY2hhcig5KSIsImNvbGxhdGlvbiI6Imluc2Vuc2l0aXZlIiwib3JkZXIiOiJhY2NlbnRzIiwic3RvcmVkIjp7ImlzTWFya2VkIjp0cnVlLCJpc0luZGV4ZWQiOmZhbHNlfX1dLCJzb3VyY2UiOiJTRUxFQ1QgYSBGUk9NIHUiLCJjaGVja3N1bSI6OTY1NjIyOTAxfQ== */ SELECT a FROM u;

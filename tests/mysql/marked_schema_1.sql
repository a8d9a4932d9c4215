CREATE TABLE a (id INT PRIMARY KEY NOT NULL,
s VARCHAR(9) COLLATE NOCASE,
CONSTRAINT "walraft mysql 1" CHECK (1));
CREATE TABLE b (n INT,
CONSTRAINT "walraft mysql 1" CHECK (1),
CONSTRAINT "walraft mysql case-sensitive" CHECK (1));

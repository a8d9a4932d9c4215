CREATE TABLE t (n INT,
tiny TINYINT AS /* walraft mysql 1 eyJzb3VyY2UiOiJuICogMiIsImNoZWNrc3VtIjoxODEyODM4NjUyfQ== */ (CASE WHEN (n * 2) NOT BETWEEN -128 AND 127 THEN json_extract('0', 'MySQL error 1264 (22003): Out of range value for column ''tiny''') ELSE n * 2 END) STORED,
CONSTRAINT "walraft mysql 1" CHECK (1));

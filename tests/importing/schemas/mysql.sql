-- What only MySQL has, or spells in its own way.
CREATE TABLE own (
  id BINARY(16) DEFAULT (uuid_to_bin(uuid())) PRIMARY KEY, j JSON, a INT, e VARCHAR(20) COLLATE utf8mb4_0900_as_ci, p POINT SRID 4326,
  k VARCHAR(9) AS (j->>'$.k') STORED, cs VARCHAR(9) COLLATE utf8mb4_0900_as_cs, bin VARCHAR(9) COLLATE utf8mb4_0900_bin,
  fixed INT COLUMN_FORMAT FIXED STORAGE DISK,
  UNIQUE KEY (e), UNIQUE KEY ((lower(e))), KEY hidden (a) INVISIBLE, KEY several ((CAST(j->'$.n' AS UNSIGNED ARRAY))), UNIQUE KEY (cs),
  CHECK (a > 0) NOT ENFORCED, CHECK (regexp_like(bin, '^[a-z]'))
);
INSERT INTO own (j, a, e, p, cs, bin) VALUES
  ('{"n": [1, 2], "k": "é"}', -2, 'a', ST_GeomFromText('POINT(48.1 11.5)', 4326), 'a', 'a'), (NULL, 4, 'á', NULL, 'A', NULL);
CREATE TABLE required (a INT, h INT NOT NULL INVISIBLE);
INSERT INTO required (a, h) VALUES (1, 2);
CREATE TABLE hashed (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 3;
INSERT INTO hashed VALUES (1), (2);
SET sql_generate_invisible_primary_key = ON;
CREATE TABLE keyless (a INT);
INSERT INTO keyless VALUES (7), (7);
SET sql_generate_invisible_primary_key = OFF;
CREATE TABLE embeddings (id INT PRIMARY KEY, v /*!90000 VECTOR(3), older */ VARBINARY(12));
/*!90000 INSERT INTO embeddings (id, v) VALUES (1, STRING_TO_VECTOR('[1, 2.5, -3]')) */;

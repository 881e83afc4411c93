-- What only MariaDB has, or spells in its own way.
CREATE SEQUENCE tickets START WITH 10 INCREMENT BY 5;
CREATE SEQUENCE small AS SMALLINT UNSIGNED;
CREATE TABLE own (
  id UUID DEFAULT uuid() PRIMARY KEY, newer UUID DEFAULT uuid_v7(), ticket INT DEFAULT nextval(tickets), ip INET6, ip4 INET4, a INT CHECK (a > 0),
  packed TEXT COMPRESSED, p POINT REF_SYSTEM_ID = 4326, e VARCHAR(20) COLLATE uca1400_as_ci, cs VARCHAR(9) COLLATE utf8mb4_uca1400_nopad_as_cs,
  kept INT AS (a + 1) PERSISTENT, long_key TEXT, UNIQUE KEY (e), UNIQUE KEY (cs), UNIQUE KEY (long_key), KEY hidden (a) IGNORED
) PAGE_COMPRESSED = 0;
INSERT INTO own (ip, ip4, a, packed, p, e, cs, long_key) VALUES
  ('2001:db8::1', '192.0.2.1', 1, REPEAT('z', 500), POINT(1, 2), 'a', 'a', 'k'), (NULL, NULL, NULL, NULL, NULL, 'á', 'a ', NULL);
CREATE TABLE versioned (id INT PRIMARY KEY, a INT, b INT WITHOUT SYSTEM VERSIONING) WITH SYSTEM VERSIONING;
INSERT INTO versioned VALUES (1, 1, 1);
UPDATE versioned SET a = 2;
CREATE TABLE periods (id INT, since DATE, until DATE, PERIOD FOR valid (since, until));
INSERT INTO periods VALUES (1, '2020-01-01', '2021-01-01');
CREATE TABLE aria (a INT) ENGINE = Aria TRANSACTIONAL = 1;
INSERT INTO aria VALUES (1);
CREATE TABLE bookings (
  room INT, since DATE, until DATE, PERIOD FOR stay (since, until), UNIQUE KEY once (room, stay WITHOUT OVERLAPS)
);
INSERT INTO bookings VALUES (1, '2020-01-01', '2020-01-05'), (1, '2020-01-05', '2020-01-09');
CREATE TABLE stamped (
  id INT PRIMARY KEY, born TIMESTAMP(6) GENERATED ALWAYS AS ROW START, died TIMESTAMP(6) GENERATED ALWAYS AS ROW END,
  PERIOD FOR SYSTEM_TIME (born, died)
) WITH SYSTEM VERSIONING;
INSERT INTO stamped (id) VALUES (1);
CREATE TABLE embeddings (id INT PRIMARY KEY, v VECTOR(3) NOT NULL, VECTOR INDEX (v) M = 8 DISTANCE = cosine);
INSERT INTO embeddings VALUES (1, VEC_FromText('[1, 2.5, -3]'));
CREATE SEQUENCE huge AS BIGINT UNSIGNED;

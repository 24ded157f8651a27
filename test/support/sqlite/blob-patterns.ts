/** Statements with LIKE and GLOB on blobs, whose reference is any build but that of better-sqlite3. */

export const BLOB_SCHEMA = [
  `CREATE TABLE b (id INTEGER PRIMARY KEY, v BLOB, "the p" VARBINARY, name TEXT, hit,
    kept AS (v GLOB '*keep*'), CHECK (v IS NULL OR v LIKE '%'))`,
  "CREATE INDEX names ON b (name)",
  `INSERT INTO b (v, "the p", name) VALUES (CAST('{"keep":1}' AS BLOB), CAST('%KEEP%' AS BLOB), 'keep'),
    (x'6f74686572', x'6f25', 'other'), ('keep', '%', NULL), (NULL, NULL, 'k'), (1.5, x'31255f', '1.5')`,
  "CREATE VIEW renamed AS SELECT id, v AS w FROM b",
  "CREATE VIEW matching AS SELECT id FROM b WHERE v LIKE '%keep%'",
  "CREATE TABLE like (id, glob)",
  `CREATE TRIGGER noted AFTER DELETE ON b WHEN old.v LIKE 'oth%'
    BEGIN INSERT INTO like (id, glob) VALUES (old.id, 'g'); END`,
];

const CONDITIONS = [
  "v LIKE '%keep%'",
  "b.v NOT LIKE '%KEEP%'",
  `main."b"."v" GLOB '*keep*'`,
  "NOT v NOT GLOB'*keep*'",
  "v COLLATE NOCASE LIKE '%ke!%' ESCAPE '!' OR [v] LIKE '%' || name || '%'",
  `name LIKE "the p"`,
  `v LIKE b."the p" AND v LIKE x'25'`,
  `v LIKE coalesce("the p", '')`,
  "like('%keep%', v) AND NOT glob('o*', (v))",
  "coalesce(v, '') LIKE '%keep%'",
  "substr(v, 3) LIKE 'keep%'",
  "CASE WHEN id > 0 THEN v END LIKE '%keep%'",
  "(SELECT max(v) FROM b AS c WHERE c.id = b.id) LIKE '%keep%'",
  "CAST(v AS TEXT) LIKE '%keep%' AND CAST(v AS BLOB) LIKE '%keep%'",
  "v LIKE 1.5",
  "name LIKE 'k%'",
];

export const BLOB_STATEMENTS = [
  ...CONDITIONS.map((condition) => `SELECT id FROM b WHERE ${condition} ORDER BY id`),
  "SELECT id, v LIKE '%keep%', kept FROM b",
  "SELECT id FROM renamed WHERE w LIKE '%keep%'",
  "SELECT id FROM matching",
  "SELECT id FROM (SELECT id, v AS name FROM b) WHERE name LIKE '%keep%'",
  "WITH c (n, x) AS (SELECT id, v FROM b) SELECT n FROM c WHERE x LIKE '%keep%'",
  "UPDATE b SET hit = v LIKE '%keep%' RETURNING id, hit",
  "DELETE FROM b WHERE v NOT LIKE '%keep%' RETURNING id",
  "SELECT like.id, glob FROM like, b WHERE glob LIKE 'g'",
];

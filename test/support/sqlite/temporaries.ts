/** Scripts for one connection, in which temporary objects outlast their transaction. */

const lines = (script: string): string[] => script.split(";").map((sql) => sql.trim());
const leave = (name: string) => `BEGIN; CREATE TEMP TABLE ${name} AS SELECT 1 AS v; COMMIT`;
const reuse = (name: string, work: string) =>
  `BEGIN; CREATE TEMP TABLE IF NOT EXISTS ${name} (v); ${work}; COMMIT`;

/** Each statement has the result that it has on a file. */
export const HARMLESS_TEMPORARIES = lines(`CREATE TABLE kept (v, a); INSERT INTO kept VALUES (7, 8);
  ${leave("a")}; SELECT a, kept.a FROM kept; SELECT a.v FROM kept a JOIN kept b ON a.v = b.v;
  WITH a AS (SELECT 2) SELECT * FROM a; DROP TABLE IF EXISTS a;
  CREATE TABLE a (v); INSERT INTO a VALUES (3); SELECT * FROM a;
  BEGIN; CREATE TEMP TABLE r (v); ROLLBACK; CREATE TABLE r (v); SELECT * FROM r;
  ${leave("c")}; BEGIN; DROP TABLE IF EXISTS c; CREATE TEMP TABLE c (v); SELECT * FROM c; COMMIT;
  ${Array(2).fill(reuse("d", "DELETE FROM d; INSERT INTO d VALUES (1); SELECT * FROM d")).join(";")};
  ${Array(2).fill(reuse("e", "INSERT INTO e VALUES (1); SELECT * FROM e; DELETE FROM e")).join(";")}`);

/** The last statement of each succeeds on a file, and must fail where it would have another effect. */
export const HARMFUL_TEMPORARIES = [
  "BEGIN; DELETE FROM kept; CREATE TEMP TABLE kept (v); COMMIT",
  "SAVEPOINT a; CREATE TEMP VIEW kept AS SELECT 1; RELEASE a",
  `${leave("f")}; CREATE TABLE f (v)`,
  `${leave("g")}; BEGIN; CREATE TEMP TABLE IF NOT EXISTS g (v); INSERT INTO g VALUES (2)`,
  `${leave("h")}; CREATE TABLE main.h (v); SELECT * FROM main.h; SELECT * FROM H`,
  `${leave("i")}; CREATE TABLE main.i (v); BEGIN; DELETE FROM main.i; UPDATE "i" SET v = 2`,
  `${leave("j")}; CREATE TABLE main.j (v); BEGIN; SELECT * FROM main.j; COMMIT; SELECT * FROM j`,
  `${leave("k")}; BEGIN; SAVEPOINT a; DROP TABLE IF EXISTS k; ROLLBACK TO a; CREATE TABLE k (v)`,
]
  .map(lines)
  .concat([["BEGIN", "CREATE TEMP TRIGGER t AFTER INSERT ON kept BEGIN SELECT 1; END", "COMMIT"]]);

/** Whole rows, NUL and inquiry functions, on a node and on PostgreSQL. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { ALL_PROTOCOLS, basic, sqlClient } from "../../harness/users.ts";

const PASSWORD = "long-password";
const SCHEMA = `create schema "Other";
  create table n(id int primary key, v text); insert into n values (1, null), (2, 'x'), (3, null);
  create table u(a int, b text); insert into u values (null, null), (2, null);
  create view w as select b from u; comment on table n is 'numbers'`;

/** Each has a row of NULLs. */
const SOURCES = [
  "u x",
  "w x",
  "c x",
  "n x",
  "(select null::text as note) x",
  "(values (null::int, null::text)) x(a, b)",
  "(select max(a) from u where false) x",
  "lateral (select null::int as a) x",
  "unnest(array[null::int], array[null::text]) x(a, b)",
  "unnest(array[null::int]) x(a)",
  "(u join (select null::int as z) y on true) x",
  "(u left join (select null::int as z) y on false) x",
];
const ROWS = SOURCES.flatMap((source) => [
  `select to_json(x)::text from ${source}`,
  `select count(x), count(x.*), jsonb_array_length(jsonb_agg(x)) from ${source}`,
  `select o.id, to_jsonb(x)::text from n o left join ${source} on o.id = 1`,
  `select o.id, count(x) from ${source} right join n o on o.id > 1 group by o.id`,
  `select (select to_json(x)::text) from n o left join (n p cross join ${source}) on o.id = 1`,
]).map((statement) => `with c as (select null::int as a) ${statement}`);

const INQUIRIES = `has_table_privilege('n', 'INSERT')
has_table_privilege('n'::regclass, 'select, Truncate WITH GRANT OPTION')
has_table_privilege(current_user, 'public.w', 'delete')
has_table_privilege('missing', 'SELECT')
has_table_privilege('n', 'usage')
has_table_privilege('n', null)
has_schema_privilege('public', 'CREATE')
has_schema_privilege('Other', 'USAGE')
has_schema_privilege('other', 'USAGE')
has_database_privilege(current_database(), 'create, temp')
has_column_privilege('n', 'v', 'update')
has_column_privilege('n'::regclass, 2::int2, 'insert')
has_column_privilege('n'::regclass, 3::int2, 'insert')
has_column_privilege('n', 'missing', 'select')
has_column_privilege('n', 'v', 'delete')
has_any_column_privilege('n', 'references')
has_table_privilege(7::oid, 'select')
pg_has_role(current_user, 'member')
has_table_privilege('pg_tables', 'select'), has_table_privilege('information_schema.tables', 'select')
has_column_privilege('n', 'xmax', 'select'), has_column_privilege('n', (-6)::int2, 'select')
pg_has_role('pg_monitor', 'member'), pg_has_role('pg_write_all_data', 'usage')
pg_has_role('missing', 'member')
pg_has_role(current_user, 'select')
pg_table_is_visible(7), pg_type_is_visible(7), pg_function_is_visible(7), pg_opclass_is_visible(7)
pg_table_is_visible('n'::regclass), pg_type_is_visible(23), pg_collation_is_visible(950)
pg_get_userbyid(7), pg_get_functiondef(7), pg_get_ruledef(7), pg_get_ruledef('n'::regclass, true)
regexp_replace(pg_get_ruledef(oid, true), '(?i) *select +(u.)?b.*', '') from pg_rewrite where ev_class = 'w'::regclass
pg_relation_is_publishable('n'), pg_relation_is_publishable('w'), pg_relation_is_publishable(7)
* from pg_options_to_table(array['a=1', 'b', 'a=x=y', '=']) with ordinality
o.* from (select array['a=1'] as list) t, pg_options_to_table(t.list) o
pg_table_size('w'), pg_indexes_size('u'), pg_indexes_size('n_pkey'), pg_relation_size(7), pg_table_size(null)
pg_database_size(oid) = pg_database_size(datname) from pg_database where datname = current_database()
pg_table_size('missing')
obj_description('n'::regclass, 'pg_class'), obj_description('n'::regclass, 'pg_proc')
pg_table_size(quote_ident('w')), pg_size_pretty(sum(pg_table_size('w'))), format_type(0, null)
pg_size_pretty(-0.5), pg_size_pretty(10239.9), pg_size_pretty(10240.0), pg_size_pretty(1e30)
pg_size_pretty(s * (n * (1::int8 << b) - d)) from unnest(array[1, -1]) s, unnest(array[10, 21, 20479]) n, generate_series(0, 48) b, generate_series(0, 1) d
pg_get_function_result(oid), pg_get_function_arguments(oid) from pg_proc where proname = 'chr'
n, pg_encoding_to_char(n), pg_char_to_encoding(pg_encoding_to_char(n)) from generate_series(0, 42) n
inet_client_addr(), inet_server_addr(), inet_client_port() <> inet_server_port()
E'a\\000b'
E'a\\x00'
E'a\\u0000'
chr(0)
'"a\\u0000"'::jsonb
'"a\\u0000"'::json #>> '{}'
json_object_keys('{"a\\u0000":1}')
* from json_each_text('{"a":"\\u0000"}')
* from json_each('{"\\u0000":1}')
json_array_elements('["\\u0000"]')::text
json_array_elements_text('["\\u0000"]')
to_jsonb('{"\\u0000":1}'::json)
jsonb_build_array('"\\u0000"'::json)
jsonb_agg('"\\u0000"'::json)
jsonb_object_agg('a', '"\\u0000"'::json)`
  .split("\n")
  .map((list) => `select ${list}`);

describe("compared with PostgreSQL", { ...requires("postgres"), timeout: 60_000 }, () => {
  const dataDir = mkdtempSync(`${tmpdir()}/sql-inquiries-`);
  let node: Nornicd;
  let postgres: PostgresProcess;
  let clients: readonly pg.Client[] = [];

  beforeAll(async () => {
    const environment = { ...ALL_PROTOCOLS, NORNICDB_AUTH: `postgres:${PASSWORD}` };
    [node, postgres] = await Promise.all([
      startNornicd({ dataDir, environment }),
      PostgresProcess.start(),
    ]);
    const ports = [Number(new URL((await httpRequest(node.url)).body.sql).port), postgres.port];
    const account = { host: "127.0.0.1", user: "postgres", password: PASSWORD };
    clients = ports.map((port) => new pg.Client({ ...account, port, database: "postgres" }));
    for (const client of clients) {
      await client.connect();
      await client.query(SCHEMA);
    }
  }, 120_000);

  afterAll(async () => {
    await Promise.all(clients.map((client) => client.end()));
    await Promise.all([node.kill("SIGKILL"), postgres.stop()]);
    rmSync(dataDir, { recursive: true });
  });

  async function expectSame(text: string, values: unknown[] = []): Promise<void> {
    const [ours, theirs] = await Promise.all(
      clients.map((client) =>
        client.query({ text, values, rowMode: "array" }).then(
          ({ rows }) => rows.map((row) => JSON.stringify(row)).sort(),
          ({ code }) => code,
        ),
      ),
    );
    expect.soft(ours, text).toEqual(theirs);
  }

  it("a row of NULLs differs from the missing row of an outer join", async () => {
    for (const statement of ROWS) await expectSame(statement);
    await expectSame("select json_agg(x) from (select null::text as note) x");
    await expectSame("select to_json(u), to_json(n) from u full join n on u.a = n.id");
    await expectSame("select count(u), count(x) from u full join u x using (a)");
    await expectSame("select row_to_json(x)::text from n left join u x on id = 1");
    await expectSame("select jsonb_agg(x order by id, a)::text from n left join u x on id = 1");
    await expectSame("select count(a.*), count(a) from u a");
  });

  it("text cannot contain NUL", async () => {
    await expectSame("insert into n values (8, $1), (9, 'x')", ["a\0b"]);
    for (const type of ["text", "varchar", "name", "json", "jsonb", "int", "date"])
      await expectSame(`select $1::${type}`, ['"a\0b"']);
    await expectSame("select $1::text[]", [["a", "b\0"]]);
    // A buffer is sent in binary format.
    for (const type of ["text", "bytea"])
      await expectSame(`select $1::${type}`, [Buffer.of(97, 0)]);
  });

  it("a string of the graph with NUL can be read only as JSON", async () => {
    const [client] = clients as [pg.Client];
    const query = { statement: "CREATE (:Z {s: $s, list: [$s]})", parameters: { s: "a\0b" } };
    await httpRequest(`${node.url}/query`, "POST", query, basic("postgres", PASSWORD));
    for (const value of ["length(s)", "list"])
      await expect(client.query(`select ${value} from "Z"`)).rejects.toMatchObject({
        code: "0A000",
      });
    const from = "from nodes where 'Z' = any (labels)";
    for (const value of ["properties ->> 's'", "jsonb_array_elements_text(properties -> 'list')"])
      await expect(client.query(`select ${value} ${from}`)).rejects.toMatchObject({
        code: "22P05",
      });
    const { rows } = await client.query(`select properties -> 's' as s ${from}`);
    expect(rows).toEqual([{ s: "a\0b" }]);
  });

  it("sizes cover the stored rows, and add up", async () => {
    for (const client of clients) {
      await client.query(`create table big(id int primary key, k text unique, v text, p int references n);
        create index on big(v);
        insert into big select i, md5(i::text), repeat(md5(i::text), 8), 1 from generate_series(1, 500) i`);
      const { rows } = await client.query(`select
        pg_relation_size('big') between 500 * 288 and 1000 * 288 as heap,
        pg_relation_size('big_v_idx') between 500 * 256 and 1500 * 256 as index,
        pg_table_size('big') >= pg_relation_size('big') as table,
        pg_indexes_size('big') = (select sum(pg_table_size(indexrelid)) from pg_index
          where indrelid = 'big'::regclass) as indexes,
        pg_total_relation_size('big') = pg_table_size('big') + pg_indexes_size('big') as total,
        pg_database_size(current_database()) > pg_total_relation_size('big') as database`);
      expect(Object.keys(rows[0]).filter((check) => rows[0][check] !== true)).toEqual([]);
    }
  });

  it("functions answer as in PostgreSQL", async () => {
    for (const statement of INQUIRIES) await expectSame(statement);
  });

  it("privileges follow the user's role", async () => {
    const user = { name: "ann", password: PASSWORD, roles: ["read"] };
    await httpRequest(`${node.url}/admin/users`, "POST", user, basic("postgres", PASSWORD));
    const { client } = await sqlClient(node, "ann", PASSWORD);
    const { rows } = await client.query(`select has_table_privilege('n', 'select') as reads,
      has_table_privilege('n', 'insert') as inserts, has_schema_privilege('public', 'create') as creates,
      pg_has_role('pg_monitor', 'member') as monitors`);
    expect(rows).toEqual([{ reads: true, inserts: false, creates: false, monitors: false }]);
    const other = client.query("select has_table_privilege('postgres', 'n', 'insert')");
    await expect(other).rejects.toMatchObject({ code: "0A000" });
  });
});

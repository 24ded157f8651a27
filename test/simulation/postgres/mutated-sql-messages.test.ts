import { expect, it } from "vitest";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/seeded-random.ts";
import {
  messageOf,
  openBareConnection,
  requests,
  STARTUP,
  settle,
} from "../../support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../support/sql/sql-fixture.ts";

/** The number of corrupted messages, each sent among valid ones. `SIM_COUNT` overrides it. */
const COUNT = Number(process.env.SIM_COUNT ?? 500);
const SEED = Number(process.env.SIM_SEED ?? 1);
const MESSAGES_PER_CONNECTION = 20;
/** The store is then recreated, because tables with corrupted names would accumulate. */
const CONNECTIONS_PER_FIXTURE = 200;

const THREE = "select n, 'a' || n from generate_series(1, 3) n";

const TABLE =
  "create table if not exists t (id serial primary key, name text not null, n int default 1)";
const INSERT = "insert into t (name, n) values ($1, 2) on conflict (id) do nothing returning id";
/** The Bind fields for one text-format parameter. */
const ONE_PARAMETER = Buffer.from([0, 0, 0, 1, 0, 0, 0, 2, 0x61, 0x62, 0, 0]);
const copy = (text: string) => messageOf("d", Buffer.from(text));

/** Client request sequences, in which any byte may be corrupted. */
const SCRIPTS: readonly (readonly Buffer[])[] = [
  [
    requests.query(TABLE),
    requests.query("insert into t (name) values ('a'), ('b') returning id, name"),
  ],
  [
    requests.query(TABLE),
    requests.parse(INSERT),
    messageOf("B", "", "", ONE_PARAMETER),
    requests.execute(),
    requests.sync(),
  ],
  [
    requests.query("begin; update t set n = n + 1 where id < 3; savepoint s"),
    requests.query("delete from t where name = 'b'; rollback to s"),
    requests.query("commit"),
  ],
  [
    requests.query(TABLE),
    requests.query("copy t (name) from stdin"),
    copy("x\ny"),
    copy("z\n"),
    messageOf("c"),
  ],
  [requests.query("copy t (id, name) from stdin csv"), copy('7,"a'), messageOf("f", "enough")],
  [
    requests.query("listen x; notify x, 'a'"),
    requests.query("select pg_notify('x', name) from t limit 2"),
  ],
  [requests.query("begin; listen y; unlisten *; notify y; rollback"), requests.query("notify x")],
  [
    requests.query("begin; declare c cursor for select * from t"),
    requests.query("fetch 1 from c"),
    requests.query("close c; end"),
  ],
  [
    requests.query("alter table t add column if not exists d date default '2024-01-01'"),
    requests.query("alter table t rename column n to m; alter table t alter column m set not null"),
    requests.query("alter table t drop column if exists d; create index on t (name)"),
  ],
  [requests.query("truncate t"), requests.query("drop table if exists t")],
  [requests.query("select 1; select 'x'")],
  [
    requests.parse(THREE),
    requests.bind(),
    requests.describe(),
    requests.execute(2),
    requests.execute(),
    requests.sync(),
  ],
  [
    requests.query("begin"),
    requests.parse(THREE, "s"),
    requests.bind("p", "s"),
    requests.execute(1, "p"),
    requests.sync(),
  ],
  [requests.query("commit"), requests.query("deallocate all")],
  [requests.query("copy (select 1) to stdout"), requests.query("set application_name = 'x'")],
  [requests.sync()],
];

/** Replaces, deletes or inserts some bytes. */
function mutate(bytes: Buffer, random: SeededRandom): Buffer {
  const at = random.below(bytes.length);
  const [before, after] = [bytes.subarray(0, at), bytes.subarray(at)];
  const kind = random.below(4);
  if (kind === 0) return Buffer.concat([before, after.subarray(1)]);
  if (kind === 1) return Buffer.concat([before, random.bytes(3), after]);
  const changed = Buffer.from(bytes);
  changed[at] = random.below(256);
  return changed;
}

/** Opens a well-behaved client, which the corrupted input must not affect. */
async function openBystander(fixture: SqlFixture) {
  const { stream, letters } = openBareConnection(fixture);
  stream.push(STARTUP);
  await settle();
  letters();
  return async () => {
    stream.push(requests.query("select count(*) from nodes"));
    await settle();
    return letters();
  };
}

it(`${COUNT} corrupted messages each get a response or a closed connection`, async () => {
  const random = seededRandom(SEED);
  const seen = new Set<string>();
  for (let mutations = 0; mutations < COUNT;) {
    const fixture = await openSqlFixture();
    const queryBystander = await openBystander(fixture);
    for (let many = 0; many < CONNECTIONS_PER_FIXTURE && mutations < COUNT; many += 1) {
      const peer = openBareConnection(fixture, { messageBytesMax: 10_000 });
      peer.stream.push(STARTUP);
      for (let at = 0; at < MESSAGES_PER_CONNECTION && !peer.connection.isClosed; at += 1) {
        const bytes = Buffer.concat(random.pick(SCRIPTS));
        const isCorrupted = random.chance(1, 2);
        const sent = isCorrupted ? mutate(bytes, random) : bytes;
        mutations += isCorrupted ? 1 : 0;
        const cut = random.below(sent.length);
        peer.stream.push(sent.subarray(0, cut));
        peer.stream.push(sent.subarray(cut));
        if (random.chance(1, 3)) await settle();
      }
      await settle();
      const label = `seed ${SEED}, mutation ${mutations}`;
      expect(peer.loggedErrors, label).toEqual([]);
      for (const { type } of peer.received) seen.add(type);
      peer.connection.close();
      expect(await queryBystander(), label).toBe("T D C ZI");
    }
    await fixture.close();
  }
  expect([..."RSKZTDC12sEHGA"].filter((type) => !seen.has(type))).toEqual([]);
});

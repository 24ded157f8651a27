import { expect, it } from "vitest";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/seeded-random.js";
import {
  ask,
  messageOf,
  openBareConnection,
  STARTUP,
  settle,
} from "../../support/sql/bare-connection.js";
import { openSqlRoom, type SqlRoom } from "../../support/sql/sql-room.js";

/** The number of corrupted messages, each sent among valid ones. `SIM_COUNT` overrides it. */
const COUNT = Number(process.env.SIM_COUNT ?? 500);
const SEED = Number(process.env.SIM_SEED ?? 1);
const MESSAGES_PER_CONNECTION = 20;
/** The store is then recreated, because tables with corrupted names would accumulate. */
const CONNECTIONS_PER_ROOM = 200;

const THREE = "select n, 'a' || n from generate_series(1, 3) n";

const TABLE =
  "create table if not exists t (id serial primary key, name text not null, n int default 1)";
const INSERT = "insert into t (name, n) values ($1, 2) on conflict (id) do nothing returning id";
/** The Bind fields for one text-format parameter. */
const GIVEN = Buffer.from([0, 0, 0, 1, 0, 0, 0, 2, 0x61, 0x62, 0, 0]);
const copy = (text: string) => messageOf("d", Buffer.from(text));

/** Client request sequences, in which any byte may be corrupted. */
const PLAYS: readonly (readonly Buffer[])[] = [
  [ask.query(TABLE), ask.query("insert into t (name) values ('a'), ('b') returning id, name")],
  [ask.query(TABLE), ask.parse(INSERT), messageOf("B", "", "", GIVEN), ask.execute(), ask.sync()],
  [
    ask.query("begin; update t set n = n + 1 where id < 3; savepoint s"),
    ask.query("delete from t where name = 'b'; rollback to s"),
    ask.query("commit"),
  ],
  [
    ask.query(TABLE),
    ask.query("copy t (name) from stdin"),
    copy("x\ny"),
    copy("z\n"),
    messageOf("c"),
  ],
  [ask.query("copy t (id, name) from stdin csv"), copy('7,"a'), messageOf("f", "enough")],
  [ask.query("listen x; notify x, 'a'"), ask.query("select pg_notify('x', name) from t limit 2")],
  [ask.query("begin; listen y; unlisten *; notify y; rollback"), ask.query("notify x")],
  [
    ask.query("begin; declare c cursor for select * from t"),
    ask.query("fetch 1 from c"),
    ask.query("close c; end"),
  ],
  [
    ask.query("alter table t add column if not exists d date default '2024-01-01'"),
    ask.query("alter table t rename column n to m; alter table t alter column m set not null"),
    ask.query("alter table t drop column if exists d; create index on t (name)"),
  ],
  [ask.query("truncate t"), ask.query("drop table if exists t")],
  [ask.query("select 1; select 'x'")],
  [ask.parse(THREE), ask.bind(), ask.describe(), ask.execute(2), ask.execute(), ask.sync()],
  [ask.query("begin"), ask.parse(THREE, "s"), ask.bind("p", "s"), ask.execute(1, "p"), ask.sync()],
  [ask.query("commit"), ask.query("deallocate all")],
  [ask.query("copy (select 1) to stdout"), ask.query("set application_name = 'x'")],
  [ask.sync()],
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
async function openBystander(room: SqlRoom) {
  const { stream, letters } = openBareConnection(room);
  stream.push(STARTUP);
  await settle();
  letters();
  return async () => {
    stream.push(ask.query("select count(*) from nodes"));
    await settle();
    return letters();
  };
}

it(`PW-10 ${COUNT} corrupted messages each get a response or a closed connection`, async () => {
  const random = seededRandom(SEED);
  const seen = new Set<string>();
  for (let damages = 0; damages < COUNT; ) {
    const room = await openSqlRoom();
    const askBystander = await openBystander(room);
    for (let many = 0; many < CONNECTIONS_PER_ROOM && damages < COUNT; many += 1) {
      const peer = openBareConnection(room, { messageBytesMax: 10_000 });
      peer.stream.push(STARTUP);
      for (let at = 0; at < MESSAGES_PER_CONNECTION && !peer.connection.isClosed; at += 1) {
        const bytes = Buffer.concat(random.pick(PLAYS));
        const isDamaged = random.chance(1, 2);
        const sent = isDamaged ? mutate(bytes, random) : bytes;
        damages += isDamaged ? 1 : 0;
        const cut = random.below(sent.length);
        peer.stream.push(sent.subarray(0, cut));
        peer.stream.push(sent.subarray(cut));
        if (random.chance(1, 3)) await settle();
      }
      await settle();
      const place = `seed ${SEED}, damage ${damages}`;
      expect(peer.surprises, place).toEqual([]);
      for (const { type } of peer.received) seen.add(type);
      peer.connection.close();
      expect(await askBystander(), place).toBe("T D C ZI");
    }
    await room.close();
  }
  expect([..."RSKZTDC12sEHGA"].filter((type) => !seen.has(type))).toEqual([]);
}, 36_000_000);

import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import { bit, type Family, key, several } from "./family.ts";
import type { Step } from "./schedule.ts";

export const SQL_SCHEMA = [
  "CREATE TABLE item (id int PRIMARY KEY, v int NOT NULL)",
  "CREATE TABLE link (id int PRIMARY KEY, item int NOT NULL)",
  "CREATE TABLE booking (id int PRIMARY KEY, item int NOT NULL)",
  "CREATE TABLE tag (id int PRIMARY KEY, k int UNIQUE, v int)",
  "CREATE TABLE parent (id int PRIMARY KEY, v int)",
  "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent (id))",
  "INSERT INTO link VALUES (1, 1), (2, 2)",
];

/** PostgreSQL's stand-in for the view of the nodes with the label `Flag`. */
export const FLAG_TABLE = [
  `CREATE TABLE "Flag" (_id text PRIMARY KEY, v bigint)`,
  `INSERT INTO "Flag" VALUES ('f1', 0), ('f2', 0)`,
];

const write = (text: string): Step => ({ kind: "statement", text });
const read = (text: string): Step => ({ ...write(text), isReadOnly: true });
const probe = (text: string): Step => ({ ...write(text), probesLocks: true });

const items = (first: number, second: number) =>
  write(`DELETE FROM item; INSERT INTO item VALUES (1, ${first}), (2, ${second})`);
const randomItems = (random: SeededRandom) => [items(bit(random), bit(random))];
const ITEMS = read("SELECT id, v FROM item");

/** A predicate for one item: by primary key, by a scan, or through another table. */
const reach = (random: SeededRandom, id = key(random)) =>
  random.pick([
    `id = ${id}`,
    `id = ${id}`,
    `id + 0 = ${id}`,
    `id = (SELECT item FROM link WHERE link.id = ${id})`,
  ]);

const flip = (random: SeededRandom) =>
  write(`UPDATE item SET v = 1 - v WHERE ${reach(random)} RETURNING v`);

function rowStatement(random: SeededRandom): Step {
  return random.pick([
    read(`SELECT v FROM item WHERE ${reach(random)}`),
    read(`SELECT id FROM item WHERE v = ${bit(random)}`),
    write(`SELECT v FROM item WHERE ${reach(random)} FOR UPDATE`),
    write(`UPDATE item SET v = ${bit(random)} WHERE ${reach(random)}`),
    write(`UPDATE item SET v = v WHERE ${reach(random)}`),
    write(`UPDATE item SET v = ${bit(random)} WHERE ${reach(random)} AND v = ${bit(random)}`),
    // The range makes PostgreSQL lock the rows in key order, whatever their physical order is.
    write(`UPDATE item SET v = 1 - v WHERE id > 0 AND v = ${bit(random)}`),
    write(`DELETE FROM item WHERE ${reach(random)} AND v = ${bit(random)}`),
    flip(random),
  ]);
}

const rows: Family = {
  name: "rows",
  setup: randomItems,
  body: (random) => several(random, 3, () => rowStatement(random)),
  inspection: [ITEMS],
};

const counters: Family = {
  name: "counters",
  setup: randomItems,
  body: (random) =>
    several(random, 2, () => write(`UPDATE item SET v = v + 1 WHERE ${reach(random)} RETURNING v`)),
  inspection: [ITEMS],
};

const writeSkew: Family = {
  name: "write-skew",
  setup: () => [items(1, 1)],
  body: (random, transaction) => {
    const own = reach(random, 1 + (transaction % 2));
    const clear = `UPDATE item SET v = 0 WHERE ${own}`;
    return random.pick([
      [write(`${clear} AND (SELECT sum(v) FROM item) = 2`)],
      [read("SELECT sum(v) FROM item"), write(clear)],
      [read(`SELECT v FROM item WHERE id = ${2 - (transaction % 2)}`), write(clear)],
    ]);
  },
  inspection: [ITEMS],
};

const booking: Family = {
  name: "booking",
  setup: (random) => [...randomItems(random), write("DELETE FROM booking; DELETE FROM tag")],
  body: (random, transaction) => {
    const isFree = "NOT EXISTS (SELECT 1 FROM booking WHERE item = 1)";
    const book = write(`INSERT INTO booking SELECT ${transaction}, 1 WHERE ${isFree}`);
    const forUpdate = write(`SELECT v FROM item WHERE ${reach(random, 1)} FOR UPDATE`);
    return random.pick([
      [forUpdate, book],
      [forUpdate, book],
      [write(`UPDATE item SET v = v WHERE ${reach(random, 1)}`), book],
      [write(`UPDATE item SET v = ${bit(random)} WHERE ${reach(random, 1)}`), book],
      [book],
    ]);
  },
  inspection: [ITEMS, read("SELECT id, item FROM booking")],
};

/** A row that is inserted and deleted again serves as a mutex. */
const uniqueLock: Family = {
  name: "unique-lock",
  setup: () => [write("DELETE FROM booking; DELETE FROM tag")],
  body: (_random, transaction) => [
    write(`INSERT INTO tag VALUES (${transaction}, 1, 0)`),
    write(`INSERT INTO booking SELECT ${transaction}, 1 WHERE NOT EXISTS (SELECT 1 FROM booking)`),
    write("DELETE FROM tag WHERE k = 1"),
  ],
  inspection: [read("SELECT id, item FROM booking"), read("SELECT id FROM tag")],
};

const unique: Family = {
  name: "unique",
  setup: (random) => [write(`DELETE FROM tag; INSERT INTO tag VALUES (99, ${1 + bit(random)}, 0)`)],
  body: (random, transaction) => {
    let id = 10 * transaction;
    return several(random, 2, () => {
      const k = key(random);
      const insert = `INSERT INTO tag VALUES (${id++}, ${k}, ${bit(random)})`;
      return random.pick([
        write(insert),
        write(`${insert} ON CONFLICT (k) DO NOTHING`),
        write(`${insert} ON CONFLICT (k) DO UPDATE SET v = excluded.v`),
        write(`DELETE FROM tag WHERE k = ${k}`),
        read(`SELECT id, v FROM tag WHERE k = ${k}`),
      ]);
    });
  },
  inspection: [read("SELECT id, k, v FROM tag")],
};

const queue: Family = {
  name: "queue",
  setup: () => [items(0, 0)],
  body: (random) => {
    const next = "SELECT id FROM item WHERE v = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
    return random.pick([
      [probe(next)],
      [probe(`UPDATE item SET v = 1 WHERE id = (${next}) RETURNING id`)],
      [probe(`SELECT v FROM item WHERE id = ${key(random)} FOR UPDATE NOWAIT`)],
    ]);
  },
  inspection: [ITEMS],
};

const foreignKey: Family = {
  name: "foreign-key",
  setup: () => [write("DELETE FROM child; DELETE FROM parent; INSERT INTO parent VALUES (2, 0)")],
  body: (random, transaction) => {
    let id = 10 * transaction;
    return several(random, 2, () =>
      random.pick([
        write("INSERT INTO parent VALUES (1, 0)"),
        write(`INSERT INTO child VALUES (${id++}, ${key(random)})`),
        write(`UPDATE parent SET v = 1 WHERE id = ${key(random)}`),
        write(`DELETE FROM parent WHERE id = ${1 + bit(random)}`),
      ]),
    );
  },
  inspection: [read("SELECT id, v FROM parent"), read("SELECT id, parent FROM child")],
};

/** A migration replaces a table while others insert. PostgreSQL's DDL ignores snapshots. */
const tableSwap: Family = {
  name: "table-swap",
  levels: ["READ COMMITTED"],
  setup: () => [write("DROP TABLE IF EXISTS log"), write("CREATE TABLE log (id int)")],
  body: (_random, transaction) =>
    transaction === 0
      ? [
          write("ALTER TABLE log RENAME TO old_log"),
          write("CREATE TABLE log (id int)"),
          write("INSERT INTO log SELECT id FROM old_log"),
          write("DROP TABLE old_log"),
        ]
      : [write(`INSERT INTO log VALUES (${transaction})`)],
  inspection: [read("SELECT id FROM log")],
};

const setFlags = (first: number, second: number): Step => ({
  ...write(`UPDATE "Flag" SET v = CASE _id WHEN 'f1' THEN ${first} ELSE ${second} END`),
  commands: [first, second].map((v, at) => ({
    op: "put_node",
    id: `f${at + 1}`,
    labels: ["Flag"],
    properties: { v },
  })),
});

/** HTTP cannot write tables, so the HTTP writer changes nodes that SQL reads through a view. */
const graphView: Family = {
  name: "graph-view",
  setup: (random) => [...randomItems(random), setFlags(bit(random), bit(random))],
  body: (random) =>
    several(random, 3, () => {
      const flag = `SELECT v FROM "Flag" WHERE _id = 'f${key(random)}'`;
      return random.pick([
        read(flag),
        read(`SELECT _id FROM "Flag" WHERE v = ${bit(random)}`),
        read(`SELECT v FROM item WHERE ${reach(random)}`),
        write(`UPDATE item SET v = (${flag}) WHERE ${reach(random)} RETURNING v`),
      ]);
    }),
  httpWrite: (random) => setFlags(bit(random), bit(random)),
  inspection: [ITEMS, read(`SELECT _id, v FROM "Flag"`)],
};

export const SQL_FAMILIES: readonly Family[] = [
  rows,
  counters,
  writeSkew,
  booking,
  uniqueLock,
  unique,
  queue,
  foreignKey,
  tableSwap,
  graphView,
];

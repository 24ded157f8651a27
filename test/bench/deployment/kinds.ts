/** The workload of the deployment benchmark on each kind of state. */

import type * as Library from "../../../pkg/api/index.ts";
import type * as Sqlite from "../../../pkg/api/sqlite.ts";
import { CounterMachine, increment } from "../../support/counter-machine.ts";
import type { Content } from "./history.ts";

interface Store {
  readonly node: Library.NodeHandle;
  /** Is not idempotent, so that `content` reveals a repetition. */
  add(key: string): Promise<unknown>;
  has(key: string): Promise<boolean>;
  content(): Promise<Content>;
}

type Api = typeof Library & typeof Sqlite;

const { env } = process;
const LEADER = { level: "LEADER" } as const;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const contentOf = (keys: readonly string[]): Content => ({
  keys: [...new Set(keys)],
  applied: keys.length,
});

async function own(api: Api): Promise<Store> {
  const node = await api.openReplicator({ env }, { storage: () => new CounterMachine() });
  const counters = () => node.replicator.read("LEADER").then(() => node.storage.state.counters);
  return {
    node,
    add: (key) => node.replicator.apply(increment(key)),
    has: async (key) => key in (await counters()),
    content: () =>
      counters().then((all) => ({ keys: Object.keys(all), applied: sum(Object.values(all)) })),
  };
}

async function defined(api: Api): Promise<Store> {
  const definition = api.defineStateMachine({
    initial: (): string[] => [],
    apply: (keys: string[], key: string) => keys.push(key),
  });
  const node = await api.openStateMachine(definition, { env });
  return {
    node,
    add: (key) => node.apply(key),
    has: (key) => node.read((keys) => keys.lastIndexOf(key) >= 0, LEADER),
    content: () => node.read(contentOf, LEADER),
  };
}

async function sqlite(api: Api): Promise<Store> {
  const migrations = ["CREATE TABLE writes (key TEXT); CREATE INDEX by_key ON writes (key)"];
  const node = await api.openSqlite({ env, migrations });
  return {
    node,
    add: (key) => node.execute("INSERT INTO writes VALUES (?)", [key]),
    has: async (key) =>
      (await node.query("SELECT 1 FROM writes WHERE key = ?", [key], LEADER)).length > 0,
    async content() {
      const rows = await node.query("SELECT key FROM writes ORDER BY rowid", [], LEADER);
      return contentOf(rows.map(({ key }) => String(key)));
    },
  };
}

async function graph(api: Api, caller: string): Promise<Store> {
  const node = await api.openGraph({ env });
  await node.ready();
  // The first write of a new region waits until all its members have started.
  await node.put(caller, { labels: ["Caller"], properties: { writes: 0 } }, { timeoutMs: 60_000 });
  async function findAll(label: string) {
    let page = await node.find({ label, limit: 1_000 }, LEADER);
    const items = [...page.items];
    while (page.cursor) {
      page = await node.find({ label, limit: 1_000, cursor: page.cursor }, LEADER);
      items.push(...page.items);
    }
    return items;
  }
  return {
    node,
    add: (id) =>
      node.write([
        { op: "put_node", id, labels: ["Write"] },
        { op: "increment_node", id: caller, property: "writes", by: 1 },
      ]),
    has: async (id) => Boolean(await node.get(id, LEADER)),
    content: async () => ({
      keys: (await findAll("Write")).sort((a, b) => a.version - b.version).map(({ id }) => id),
      applied: sum((await findAll("Caller")).map(({ properties }) => Number(properties.writes))),
    }),
  };
}

export const KINDS = { own, defined, sqlite, graph };

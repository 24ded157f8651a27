/** The manual's calls, which must compile in strict TypeScript. `tsc` checks this file; it never runs. */

import {
  type ApplicationNode,
  type Command,
  type CommandsNode,
  createReplicator,
  defineStateMachine,
  loadConfig,
  openGraph,
  openReplicator,
  openStateMachine,
  type Position,
  type ReplicatorNode,
} from "../../pkg/api/index.ts";
import { openSqlite, type SqliteDatabase, type SqliteWrites } from "../../pkg/api/sqlite.ts";
import { openObjectCatalogue } from "../../pkg/api/storage.ts";

declare const command: Command;
declare const requestId: string;

const { replicator, storage } = await openReplicator({ env: process.env }, { logger: console });
const position: Position = { index: 1, term: 1 };
const receipt = await replicator.apply({ ...command, requestId });
await storage.getNode("a", await replicator.read({ after: position }));

const graph = await openGraph("./data", { logger: console });
await graph.get("a", { after: receipt });
await replicator.read("ONE", { after: (await graph.put("a")).bookmark });
if (graph.replicator.kind === "raft") await graph.replicator.members();
graph.whileLeader(({ put }) => put("a"));
// @ts-expect-error An unset variable is refused.
await openGraph(process.env.DIRECTORY);

const own = await openReplicator("./data", {
  storage: ({ dataDir }) => openObjectCatalogue({ path: dataDir }),
});
await own.storage.getObject("a", position);
await (await openReplicator({ storage: own.storage })).storage.getObject("a", position);
createReplicator(loadConfig(), own.storage);

const counter = defineStateMachine({
  initial: () => ({ sum: 0 }),
  commands: {
    add: (state, { amount }: { amount: number }) => (state.sum += amount),
    show: (state) => `${state.sum}`,
  },
});
const node = await openStateMachine(counter, { dataDir: "./data", logger: console });
await node.read(({ sum }) => sum, { after: receipt.index });
node.whileLeader(async ({ apply }) => (await apply({ op: "add", amount: 1 })).result.toFixed());

const first = await openSqlite({ transactions: { one: (_transaction) => 1 } }, { logger: console });
const second = await openSqlite("./data", { transactions: { one: (_transaction) => 1 } });
for (const database of [first, second]) (await database.transaction("one")).result.toFixed();
for (const handle of [graph, own, node, first]) await handle.ready({ timeoutMs: 1 });

// A test double that has only the members of 0.4.0.
type Common = "replicator" | "close" | typeof Symbol.asyncDispose;
type Members = Common | "apply" | "read" | "health" | "version" | "watch" | "whileLeader";
declare function double<Node, Names extends keyof Node>(): Pick<Node, Names>;
type Application = ApplicationNode<object, string, number>;
type Commands = CommandsNode<object, { one: () => 1 }>;
double<Application, Members>() satisfies Application;
double<Commands, Members>() satisfies Commands;
double<ReplicatorNode, Common | "storage" | "config">() satisfies ReplicatorNode;
type SqliteMembers = Exclude<Members, "apply" | "read"> | "path" | "query" | "ready";
double<SqliteDatabase, SqliteMembers | keyof SqliteWrites>() satisfies SqliteDatabase;
declare function callByName(name: string): Promise<never>;
callByName satisfies SqliteWrites["transaction"];
first satisfies SqliteDatabase<{ one: () => number }>;
first.whileLeader(({ transaction }) => transaction((tx) => tx.query("SELECT 1")));

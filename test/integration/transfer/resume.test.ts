import { expect, it } from "vitest";
import { connectRemote } from "../../../cmd/nornicctl/commands/transfer/remote-database.ts";
import { importData } from "../../../pkg/database/transfer/import/import-data.ts";
import {
  type Database,
  DatabaseError,
  type ImportOptions,
  type ImportSource,
} from "../../../pkg/database/transfer/index.ts";
import { TransferNode } from "../../harness/transfer.ts";
import { seededRandom } from "../../support/index.ts";

const node = new TransferNode();
const lines = (count: number, line: (at: number) => string) =>
  `${Array.from({ length: count }, (_, at) => line(at)).join("\n")}\n`;

class Killed extends Error {}

/**
 * Repeats an import until it finishes. Of its commits, the first lose their request or their
 * response, or end the client, in a seeded order.
 * @returns the faults that were not injected
 */
async function importWithFaults(
  source: ImportSource,
  seed: number,
  options?: ImportOptions,
): Promise<readonly string[]> {
  const random = seededRandom(seed);
  const faults = ["request", "response", "client", "response", "client"];
  const commit = async <T>(send: () => Promise<T>): Promise<T> => {
    const [fault] = faults.splice(random.below(Math.max(1, faults.length)), 1);
    const lost = new DatabaseError("unknown", "UNREACHABLE", `the ${fault} was lost`);
    if (fault === "request") throw lost;
    const result = await send();
    if (fault === undefined) return result;
    throw fault === "client" ? new Killed() : lost;
  };
  const io = { env: {}, out: () => {}, err: () => {}, progress: () => {} };
  const deps = await connectRemote({ endpoint: node.graph.httpUrl as string }, io);
  const real = deps.database;
  const database: Database = {
    write: (operations) => commit(() => real.write(operations)),
    read: (statement, options) => real.read(statement, options),
    autocommit: (statement) => real.autocommit(statement),
    dump: (options) => real.dump(options),
    begin: async () => {
      const open = await real.begin();
      return { ...open, commit: () => commit(open.commit) };
    },
    connectSql: async () => {
      const client = await real.connectSql();
      const query: typeof client.query = (text, data) =>
        text === "COMMIT" ? commit(() => client.query(text)) : client.query(text, data);
      return { ...client, query };
    },
  };
  for (;;)
    try {
      await importData({ ...deps, database }, source, options);
      return faults;
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
    }
}

it("creates each node and relationship once, although they have no ids", async () => {
  const people = node.file("people.csv", `id\n${lines(3, String)}`);
  const notes = node.file("notes.csv", `text\n${lines(3, () => "same")}`);
  const knows = node.file("knows.csv", `from,to\n${lines(6, (at) => `0,${at % 3}`)}`);
  const source = {
    nodes: [
      { labels: ["Person"], file: people },
      { labels: ["Note"], file: notes },
    ],
    relationships: ["A", "B", "C", "D"].map((type) => ({ type, file: knows })),
  };
  for (const seed of [1, 2, 3]) {
    await node.clear();
    expect(await importWithFaults(source, seed)).toEqual([]);
    expect(
      await node.values("RETURN [COUNT { (:Person) }, COUNT { (:Note) }, COUNT { ()-->() }]"),
    ).toEqual([[3, 3, 24]]);
    expect(await importWithFaults(source, seed, { append: true })).toEqual([]);
    expect(await node.values("RETURN [COUNT { () }, COUNT { ()-->() }]")).toEqual([[9, 48]]);
  }
});

it.each([1, 2, 3])("runs each statement of a Cypher script once (seed %i)", async (seed) => {
  const file = node.file(
    "script.cypher",
    lines(6, (at) => `UNWIND [${at}] AS k CREATE ({k: k});\nCREATE ({k: -1});`),
  );
  expect(await importWithFaults(file, seed)).toEqual([]);
  expect(await node.values("MATCH (n) RETURN [count(n), sum(n.k)]")).toEqual([[12, 9]]);
});

it.each([1, 2, 3])("copies each row once into a table without a key (seed %i)", async (seed) => {
  const copies = lines(
    4,
    (at) => `COPY t (n) FROM stdin;\n${at}\n${at}\n\\.\nINSERT INTO t VALUES (10);`,
  );
  const file = node.file(
    "script.sql",
    `CREATE SCHEMA shop;\nSET search_path = shop;\nCREATE TABLE t (n int);\n${copies}`,
  );
  expect(await importWithFaults(file, seed)).toEqual([]);
  expect(await node.sql("SELECT count(*), sum(n) FROM shop.t")).toEqual([["12", "52"]]);
});

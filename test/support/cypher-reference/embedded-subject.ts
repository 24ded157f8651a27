/** A graph of the public library as a subject, so that any release can be one. */

import type { Graph } from "../../../pkg/database/embedded/graph.ts";
import { toCell, toJsonParameters } from "./sqlite-subject.ts";
import type { Result, Run, Subject, Transaction } from "./subject.ts";

const rowsOf = (records: readonly object[]): Result["rows"] =>
  records.map((record) => Object.values(record).map(toCell));

/** Its `close` empties the graph, which is much faster than opening another. */
export function embeddedSubject(graph: Graph): Subject {
  let open: Transaction | undefined;
  return {
    async run(text, parameters) {
      const { columns, records } = await graph.query(text, toJsonParameters(parameters));
      return { columns, rows: rowsOf(records) };
    },
    async begin() {
      open = await begin(graph);
      return open;
    },
    async close() {
      await open?.rollback();
      await graph.query("CALL apoc.schema.assert({}, {})");
      await graph.query("MATCH (n) DETACH DELETE n");
    },
  };
}

const ROLLBACK = new Error("rolled back by the test");

/** Holds the callback of `Graph.transaction` open. */
function begin(graph: Graph): Promise<Transaction> {
  return new Promise((resolve, reject) => {
    const ended: Promise<void> = graph
      .transaction(({ query }) => {
        const run: Run = async (text, parameters) => {
          const values = toJsonParameters(parameters);
          const records = await query(text, values);
          const columns = records[0]
            ? Object.keys(records[0])
            : (await graph.query(`EXPLAIN ${text}`, values)).columns;
          return { columns, rows: rowsOf(records) };
        };
        return new Promise<void>((commit, fail) => {
          const after = (end: () => void) => () => {
            end();
            return ended;
          };
          resolve({ run, commit: after(commit), rollback: after(() => fail(ROLLBACK)) });
        });
      })
      .catch((error: unknown) => {
        if (error !== ROLLBACK) throw error;
      });
    ended.catch(reject);
  });
}

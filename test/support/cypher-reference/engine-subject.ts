/** The engine on a store in memory, with any cache, any optimizer rules and arbitrary statistics. */

import { crc32 } from "node:zlib";
import { CypherEngine, type RuleName, WriteSet } from "../../../pkg/database/cypher/index.ts";
import { fromStoredMap, toJson } from "../../../pkg/storage/values/index.ts";
import { Session } from "../cypher/session.ts";
import { type CacheSettings, TestGraph } from "../cypher/test-graph.ts";
import { toCell, toJsonParameters } from "./sqlite-subject.ts";
import type { Run, Subject } from "./subject.ts";

export interface EngineSettings {
  readonly cache: CacheSettings;
  readonly disabledRules?: readonly RuleName[];
  /** Small graphs would all get the same plans. A seed replaces each count by an unrelated one. */
  readonly statisticsSeed?: number;
}

export async function openEngineSubject({
  cache,
  disabledRules = [],
  statisticsSeed,
}: EngineSettings): Promise<Subject> {
  const graph = new TestGraph(cache);
  const session = new Session(new CypherEngine({ disabledRules }), graph);
  let indexes = 0;
  const begin = (tracking: boolean) => {
    const { source } = graph;
    if (statisticsSeed !== undefined) {
      const magnitude = (...key: unknown[]) => 10 ** (crc32(key.join(" "), statisticsSeed) % 6);
      source.keyed.statistics.count = (entity, name) => magnitude(entity, name);
      source.keyed.statistics.endShare = (type, end, label) => 1 / magnitude(type, end, label);
    }
    return new WriteSet(source, { tracking });
  };
  const runIn =
    (writeSet: WriteSet): Run =>
    async (text, parameters) => {
      // This store fills its indexes at once.
      if (text === "CALL db.awaitIndexes()") return { columns: [], rows: [] };
      const query = session.engine.prepare(text);
      if (query.command?.kind === "create-index") {
        const { labels, properties, entity } = query.command;
        const definition = {
          name: `i${++indexes}`,
          type: "index",
          label: labels[0]!,
          properties,
        } as const;
        graph.apply([
          { op: "create_schema", ...definition, ...(entity === "relationship" && { entity }) },
        ]);
      }
      if (query.command !== undefined) return { columns: [], rows: [] };
      const execution = query.start(
        session.context(fromStoredMap(toJsonParameters(parameters)), writeSet),
      );
      const rows = [];
      for (let step = execution.advance(); step !== "end"; step = execution.advance())
        if (step === "row")
          rows.push(execution.row.map((value) => toCell(toJson(value, "readable"))));
      return { columns: query.columns, rows };
    };
  return {
    async run(text, parameters) {
      const writeSet = begin(false);
      const result = await runIn(writeSet)(text, parameters);
      graph.commit(writeSet);
      return result;
    },
    async begin() {
      const writeSet = begin(true);
      return {
        run: runIn(writeSet),
        commit: async () => graph.commit(writeSet),
        rollback: async () => {},
      };
    },
    close: async () => graph.close(),
  };
}

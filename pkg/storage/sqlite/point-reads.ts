import type { Position } from "../../base/index.ts";
import type { User } from "../../base/user-roles.ts";
import { OfflineWrites } from "../apply/offline-writes.ts";
import type { GraphCounts, GraphEdge, GraphNode } from "../graph/graph.ts";
import type { SqliteReader } from "./graph/sqlite-reader.ts";

/** The reads that run in the calling thread, wherever the writer runs. */
export abstract class PointReads extends OfflineWrites {
  readonly stateKind = "graph";
  protected abstract withReader<T>(
    atLeast: Position,
    read: (reader: SqliteReader) => T,
  ): Promise<T>;

  getNode(id: string, atLeast: Position, charsMax?: number): Promise<GraphNode | undefined> {
    return this.withReader(atLeast, (reader) => reader.getNode(id, charsMax));
  }

  getEdge(id: string, atLeast: Position, charsMax?: number): Promise<GraphEdge | undefined> {
    return this.withReader(atLeast, (reader) => reader.getEdge(id, charsMax));
  }

  storedBytes(keys: readonly string[], atLeast: Position): Promise<number> {
    return this.withReader(atLeast, (reader) => reader.storedBytes(keys));
  }

  storedCounts(
    keys: readonly string[],
    withEdges: readonly string[],
    atLeast: Position,
  ): Promise<ReturnType<SqliteReader["storedCounts"]>> {
    return this.withReader(atLeast, (reader) => reader.storedCounts(keys, withEdges));
  }

  counts(atLeast: Position): Promise<GraphCounts> {
    return this.withReader(atLeast, (reader) => reader.counts());
  }

  indexes(atLeast: Position): Promise<ReturnType<SqliteReader["indexes"]>> {
    return this.withReader(atLeast, (reader) => reader.indexes());
  }

  users(atLeast: Position): Promise<readonly User[]> {
    return this.withReader(atLeast, (reader) => reader.users());
  }

  forks(atLeast: Position): Promise<ReturnType<SqliteReader["forks"]>> {
    return this.withReader(atLeast, (reader) => reader.forks());
  }

  histories(atLeast: Position): Promise<ReturnType<SqliteReader["histories"]>> {
    return this.withReader(atLeast, (reader) => reader.histories());
  }
}

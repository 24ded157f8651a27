import type { Statement } from "../../file/connection.ts";
import { StatementCache } from "../../sql/statement-cache.ts";
import type { DriverConnection } from "../connection.ts";
import type { Steps } from "../protocol.ts";
import type { Query } from "./query.ts";

/** ORMs prepare a query for each execution, which would cost several times as much as a point read. */
export class QueryCache extends StatementCache<Query> {
  #probe: Statement | undefined;
  #version: unknown;

  /** Drops the queries if the schema has changed, so that `prepare` still reports every error. */
  *validate(connection: DriverConnection): Steps<void> {
    yield* connection.node.file.enterForSchema();
    connection.thenLeave(() => {
      const reader = connection.reader.connection;
      const kept = this.#probe?.database === reader ? this.#probe : undefined;
      this.#probe = kept ?? reader.prepare("PRAGMA schema_version").pluck().safeIntegers();
      const version = this.#probe.get();
      if (kept === undefined || version !== this.#version) this.clear();
      this.#version = version;
    });
  }
}

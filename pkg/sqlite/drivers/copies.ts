/** Copies of the database as plain SQLite files, without the node's own tables. */

import { statSync } from "node:fs";
import { notReplicable, SqliteError } from "../errors.ts";
import { type Connection, connect, NativeDatabase, withConnection } from "../file/connection.ts";
import { dropInternalTables } from "../file/metadata.ts";
import type { LocalReader } from "./local-reader.ts";
import type { DriverNode, NodeOf } from "./node.ts";
import type { Steps } from "./protocol.ts";
import { fileReplaced } from "./replica-file.ts";

/** The two header bytes that are 2 in WAL mode, in which SQLite cannot open an image in memory. */
const FORMAT_VERSIONS = [18, 20] as const;

/** The connection of a handle. */
interface Source {
  readonly node: DriverNode;
  readonly nodeOf: NodeOf;
  readonly reader: LocalReader;
  readonly hasUncommittedWrites: boolean;
  thenLeave<T>(use: () => T): T;
}

export interface Progress {
  readonly totalPages: number;
  readonly remainingPages: number;
}

export function restoreRefused(): Error {
  return notReplicable(
    "a backup into the replicated file",
    "replace its content with nornicctl sqlite import",
  );
}

export function checkDestination({ node, nodeOf }: Source, file: string): void {
  const [own, other] = [node.file.path, file].map((one) =>
    statSync(one, { throwIfNoEntry: false, bigint: true }),
  );
  const isReplica = other !== undefined && own?.ino === other.ino && own.dev === other.dev;
  if (isReplica || nodeOf(file, true) === node) throw restoreRefused();
}

/** Copies the committed data. It reads one snapshot, because each write would restart the copy. */
export async function backUp(
  connection: Source,
  destination: string,
  options?: object,
): Promise<Progress> {
  const { node, reader } = connection;
  const { source, close } = await node.run(openSnapshot(connection));
  try {
    const progress = await source.backup(destination, options as never);
    if (!node.file.hold() || !connection.thenLeave(() => source.open)) throw fileReplaced();
    // better-sqlite3 reports a locked destination as an empty backup.
    if (progress.totalPages === 0) throw new SqliteError("SQLITE_BUSY", "database is locked");
    withConnection(destination, dropInternalTables);
    return progress;
  } catch (error) {
    throw source.open ? error : fileReplaced();
  } finally {
    reader.dependents.delete(close);
    close();
  }
}

function* openSnapshot(connection: Source): Steps<{ source: Connection; close(): void }> {
  const { node, reader } = connection;
  yield* node.file.enter();
  return connection.thenLeave(() => {
    const source = connect(reader.connection.name, "read");
    const close = (): void => void source.close();
    reader.dependents.add(close);
    source.exec("BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1");
    if (node.file.isReplaced) close();
    return { source, close };
  });
}

export function* serialize(connection: Source, options?: object): Steps<Buffer> {
  if (connection.hasUncommittedWrites)
    throw notReplicable("serialize() in a transaction that has written", "commit first");
  yield* connection.node.file.enter();
  const image = connection.thenLeave(() => connection.reader.connection.serialize(options));
  if (image.length === 0) return image;
  const copy = new NativeDatabase(image.fill(1, ...FORMAT_VERSIONS));
  try {
    dropInternalTables(copy);
    return copy.serialize();
  } finally {
    copy.close();
  }
}

/** Runs `VACUUM INTO` on the local reader. @param query - selects the name of the copy */
export function* vacuumInto(
  connection: Source,
  query: string,
  args: readonly unknown[],
): Steps<void> {
  const { node, reader } = connection;
  if (reader.state.transaction !== "none")
    throw new SqliteError("SQLITE_ERROR", "cannot VACUUM from within a transaction");
  yield* node.file.enter();
  connection.thenLeave(() => {
    const destination = reader
      .prepare(query)
      .pluck()
      .get(...args);
    checkDestination(connection, String(destination));
    reader.prepare("VACUUM INTO ?").run(destination);
    withConnection(String(destination), dropInternalTables);
  });
}

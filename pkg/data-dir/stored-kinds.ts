/** What a data directory, a snapshot file and a backup record about a kind of state. */

/**
 * A path below one of a node's directories, with everything in it; or the entries of one
 * subdirectory whose names match.
 */
export type FilePattern = string | { readonly directory: string; readonly names: RegExp };

/** The part of a kind's descriptor that is known without its code. It is plain data. */
export interface StoredKind {
  /** Stored in node.json and in backups, and sent to peers. */
  readonly name: string;
  /** Completes the sentence "the directory holds …". */
  readonly description: string;
  /** The state's files in the data directory. Empty if only the application knows them. */
  readonly files: readonly FilePattern[];
  /** The `files` of an application's descriptor. node.json records them for `nornicctl`. */
  readonly declaredFiles?: readonly string[] | undefined;
  /** The SQLite file that holds the state. A snapshot needs space for a copy of it. */
  readonly storeFile?: string | undefined;
  /** The `storage` of a snapshot file's manifest. If undefined, the body determines it. */
  readonly snapshotFormat: string | undefined;
  /** Replaces `name` in the backup of a region. */
  readonly regionName?: string | undefined;
}

export const STORED_GRAPH = {
  name: "graph",
  description: "a graph",
  files: ["graph.db", "graph.db-wal", "graph.db-shm"],
  storeFile: "graph.db",
  snapshotFormat: undefined,
  regionName: "region",
} as const satisfies StoredKind;

export const STORED_DEFINED = {
  name: "defined",
  description: "a state machine of defineStateMachine",
  files: [{ directory: "snapshots", names: /^(\d{12}|before-version)-\d+\.snapshot$/ }],
  snapshotFormat: "own:defined",
} as const satisfies StoredKind;

export const STORED_SQLITE = {
  name: "sqlite",
  description: "a database of openSqlite",
  files: [{ directory: "sqlite", names: /^main\.db(-wal|-shm|-journal|\.closed|\.new)?$/ }],
  storeFile: "sqlite/main.db",
  snapshotFormat: "own:sqlite",
} as const satisfies StoredKind;

export const STORED_OWN = {
  name: "custom",
  description: "an application's own state machine",
  files: [],
  snapshotFormat: "own",
} as const satisfies StoredKind;

export const BUILT_IN_KINDS: readonly StoredKind[] = [STORED_GRAPH, STORED_DEFINED, STORED_SQLITE];

export function storedKind(name: string): StoredKind {
  const known = [...BUILT_IN_KINDS, STORED_OWN].find((kind) => kind.name === name);
  const description = `state of the kind ${name}`;
  return known ?? { name, description, files: [], snapshotFormat: `own:${name}` };
}

/** @returns undefined unless the snapshot is an application's */
export function kindOfSnapshot(format: string): StoredKind | undefined {
  const match = /^own(?::(.+))?$/.exec(format);
  return match === null ? undefined : storedKind(match[1] ?? STORED_OWN.name);
}

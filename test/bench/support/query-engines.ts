import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import type { SocialGraph } from "./query-dataset.ts";

export type Row = Readonly<Record<string, unknown>>;
type Query = (text: string, parameters?: Row) => Promise<readonly Row[]>;

export interface Engine {
  readonly query: Query;
  load(graph: SocialGraph): Promise<void>;
  /** Waits for the background work of the load, such as its checkpoint. */
  settle(): Promise<unknown>;
  close(): Promise<unknown>;
}

export interface EngineSpec {
  readonly name: string;
  readonly kind: "library" | Peer;
  /** The URL of a build's library, or the path of a peer's entry point. */
  readonly module: string;
  /** The budget of the read cache, if it is not the default. */
  readonly cacheBytes?: number;
  /** Writes to the measured labels and types that run beside the statements. */
  readonly writesPerSecond?: number;
  /** Runs all statements once without measuring them, and without writes. */
  readonly warmsUp?: boolean;
}

/** The peers are not dependencies of the project. */
export const PEER_PACKAGES = { ladybug: "@ladybugdb/core", grafeo: "@grafeo-db/js" } as const;
export type Peer = keyof typeof PEER_PACKAGES;

const BATCH_ROWS = 10_000;
const LADYBUG_BUFFER_BYTES = 2 ** 31;
const requireModule = createRequire(import.meta.url);

/** Returns undefined if the peer is not installed in the directory. */
export function findPeer(peer: Peer, directory: string | undefined): EngineSpec | undefined {
  if (directory === undefined) return undefined;
  try {
    const module = requireModule.resolve(PEER_PACKAGES[peer], { paths: [directory] });
    return { name: peer, kind: peer, module };
  } catch {
    return undefined;
  }
}

export async function openEngine(
  { kind, module, cacheBytes }: EngineSpec,
  dataDir: string,
): Promise<Engine> {
  if (kind === "library") return openLibrary(await import(module), dataDir, cacheBytes);
  if (kind === "ladybug") return openLadybug(requireModule(module), dataDir);
  return openGrafeo(requireModule(module));
}

async function inBatches(query: Query, text: string, rows: readonly object[]): Promise<void> {
  for (let at = 0; at < rows.length; at += BATCH_ROWS)
    await query(`UNWIND $rows AS r ${text}`, { rows: rows.slice(at, at + BATCH_ROWS) });
}

async function loadNodes(query: Query, { people, cities }: SocialGraph): Promise<void> {
  const person = "{id: r.id, name: r.name, age: r.age, team: r.team, bio: r.bio}";
  await inBatches(query, `CREATE (:Person ${person})`, people);
  await inBatches(query, "CREATE (:City {id: r.id, name: r.name})", cities);
}

interface Library {
  openGraph(options: { dataDir: string; env?: Readonly<Record<string, string>> }): Promise<{
    query(text: string, parameters?: Row): Promise<{ records: readonly Row[] }>;
    close(): Promise<void>;
  }>;
}

async function openLibrary(
  { openGraph }: Library,
  dataDir: string,
  cacheBytes: number | undefined,
): Promise<Engine> {
  const settings =
    cacheBytes === undefined ? {} : { env: { NORNICDB_READ_CACHE_BYTES: String(cacheBytes) } };
  let database = await openGraph({ dataDir, ...settings });
  const query: Query = async (text, parameters) => (await database.query(text, parameters)).records;
  const connect = (type: string, label: string): string =>
    `MATCH (a:Person {id: r.source}), (b:${label} {id: r.target})
     CREATE (a)-[:${type} {since: r.since}]->(b)`;
  const load = async (graph: SocialGraph): Promise<void> => {
    for (const label of ["Person", "City"])
      await query(`CREATE CONSTRAINT FOR (n:${label}) REQUIRE n.id IS UNIQUE`);
    await loadNodes(query, graph);
    await inBatches(query, connect("KNOWS", "Person"), graph.knows);
    await inBatches(query, connect("LIVES_IN", "City"), graph.livesIn);
  };
  const settle = async (): Promise<void> => {
    await database.close();
    database = await openGraph({ dataDir, ...settings });
  };
  return { query, load, settle, close: () => database.close() };
}

interface Ladybug {
  readonly Database: new (file: string, bufferBytes: number) => object;
  readonly Connection: new (
    database: object,
  ) => {
    prepare(text: string): Promise<object>;
    execute(prepared: object, values: Row): Promise<{ getAll(): Promise<Row[]>; close(): void }>;
  };
}

const LADYBUG_SCHEMA = [
  "NODE TABLE Person(id INT64 PRIMARY KEY, name STRING, age INT64, team INT64, bio STRING)",
  "NODE TABLE City(id INT64 PRIMARY KEY, name STRING)",
  "REL TABLE KNOWS(FROM Person TO Person, since INT64)",
  "REL TABLE LIVES_IN(FROM Person TO City, since INT64)",
];

function openLadybug({ Database, Connection }: Ladybug, dataDir: string): Engine {
  const database = new Database(path.join(dataDir, "graph"), LADYBUG_BUFFER_BYTES);
  const connection = new Connection(database);
  const statements = new Map<string, object>();
  const query: Query = async (text, parameters = {}) => {
    const prepared = statements.get(text) ?? (await connection.prepare(text));
    statements.set(text, prepared);
    const result = await connection.execute(prepared, parameters);
    const rows = await result.getAll();
    result.close();
    return rows;
  };
  const copy = async (table: string, rows: readonly object[]): Promise<void> => {
    const file = path.join(dataDir, "rows.csv");
    writeFileSync(file, rows.map((row) => Object.values(row).join(",")).join("\n"));
    await query(`COPY ${table} FROM '${file}' (header=false)`);
    rmSync(file);
  };
  const load = async ({ people, cities, knows, livesIn }: SocialGraph): Promise<void> => {
    for (const table of LADYBUG_SCHEMA) await query(`CREATE ${table}`);
    await copy("Person", people);
    await copy("City", cities);
    await copy("KNOWS", knows);
    await copy("LIVES_IN", livesIn);
  };
  const checkpoint = () => query("CHECKPOINT");
  return { query, load, settle: checkpoint, close: checkpoint };
}

interface Grafeo {
  readonly GrafeoDB: {
    create(): {
      executeCypher(text: string, parameters?: Row): Promise<{ toArray(): Row[] }>;
      createEdge(source: number, target: number, type: string, properties: Row): unknown;
      close(): void;
    };
  };
}

/** Grafeo runs in memory. It numbers nodes in the order of creation: people, then cities. */
function openGrafeo({ GrafeoDB }: Grafeo): Engine {
  const database = GrafeoDB.create();
  const query: Query = async (text, parameters) =>
    (await database.executeCypher(text, parameters)).toArray();
  const load = async (graph: SocialGraph): Promise<void> => {
    await loadNodes(query, graph);
    for (const { source, target, since } of graph.knows)
      database.createEdge(source, target, "KNOWS", { since });
    for (const { source, target, since } of graph.livesIn)
      database.createEdge(source, graph.people.length + target, "LIVES_IN", { since });
    await query("CREATE INDEX FOR (p:Person) ON (p.id)");
  };
  return { query, load, settle: async () => {}, close: async () => database.close() };
}

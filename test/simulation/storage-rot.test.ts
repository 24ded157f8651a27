import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NO_POSITION } from "../../pkg/base/index.ts";
import { ReplicationError } from "../../pkg/replication/index.ts";
import { isValidContent, StateMachineError } from "../../pkg/replication/ports/index.ts";
import {
  type GraphEdge,
  type GraphNode,
  openSqliteStorage,
  type SqliteStorage,
} from "../../pkg/storage/index.ts";
import { Entries } from "../contract/entries.ts";
import { seededRandom } from "../support/index.ts";
import { ROTS, type Rot, rot } from "./rot.ts";

const SEEDS = Number(process.env.SIM_COUNT ?? 20);
const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);
/** Seeds that once found a bug. */
const REGRESSION_SEEDS = [363, 368];
const NODES = 120;

let folder: string;
let original: Buffer;
let earlier: Buffer;
let expected: Seen;

interface Seen {
  readonly nodes: readonly (GraphNode | undefined)[];
  readonly edges: readonly (GraphEdge | undefined)[];
  readonly people: readonly string[];
  readonly changes: string;
}

const open = (path: string) => openSqliteStorage({ path, threads: "single" });

/** Runs every kind of client read. Reads refused because of corruption are omitted. */
async function readAll(storage: SqliteStorage): Promise<Partial<Seen>> {
  const seen: { -readonly [name in keyof Seen]?: Seen[name] } = {};
  const ids = Array.from({ length: NODES }, (_, at) => `k${at}`);
  const nodes = await Promise.all(ids.map((id) => tryRead(storage.getNode(id, NO_POSITION))));
  const edges = await Promise.all(ids.map((id) => tryRead(storage.getEdge(`e${id}`, NO_POSITION))));
  if (nodes.every((one) => one !== REFUSED)) seen.nodes = nodes as Seen["nodes"];
  if (edges.every((one) => one !== REFUSED)) seen.edges = edges as Seen["edges"];
  const found = await tryRead(storage.findNodes({ label: "Person", limit: 1_000 }, NO_POSITION));
  if (found !== REFUSED) seen.people = found.items.map(({ id }) => id);
  const changes = await tryRead(storage.changes(0 as never, 1_000));
  if (changes !== REFUSED) seen.changes = JSON.stringify(changes);
  return seen;
}

const REFUSED = Symbol("refused");

async function tryRead<T>(read: Promise<T>): Promise<T | typeof REFUSED> {
  try {
    return await read;
  } catch (error) {
    expect(error).toBeInstanceOf(ReplicationError);
    expect(error).toMatchObject({ code: "STORAGE_FAILED" });
    return REFUSED;
  }
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "damage-"));
  const path = join(folder, "whole.db");
  let storage = await open(path);
  const entries = new Entries();
  for (let at = 0; at < NODES; at += 1) {
    const id = `k${at}`;
    const labels = [at % 3 === 0 ? "Person" : "Thing"];
    await storage.applyBatch([
      entries.command([
        { op: "put_node", id, labels, properties: { at, text: `text ${at}`.repeat(at % 7) } },
        { op: "put_edge", id: `e${id}`, from: id, to: "k0", type: "KNOWS", properties: { at } },
      ]),
    ]);
  }
  await storage.close();
  earlier = readFileSync(path);
  storage = await open(path);
  for (let at = 0; at < NODES; at += 5) {
    const properties = { late: at };
    await storage.applyBatch([entries.command([{ op: "patch_node", id: `k${at}`, properties }])]);
  }
  await storage.applyBatch([
    entries.command([{ op: "create_index", label: "Person", property: "at" }]),
  ]);
  expected = (await readAll(storage)) as Seen;
  await storage.close();
  original = readFileSync(path);
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Compares booleans, because a full diff would print a megabyte. */
function expectCorrect(seen: Partial<Seen>): void {
  for (const name of ["nodes", "edges", "people", "changes"] as const) {
    const isRight = JSON.stringify(seen[name]) === JSON.stringify(expected[name]);
    expect({ name, isRight }).toEqual({ name, isRight: true });
  }
}

type Outcome = "refused" | "sound" | "mended" | "known";

/** @returns the outcome for a corrupt store after a check and a local repair */
async function outcomeOf(path: string, kind: Rot): Promise<Outcome> {
  let storage: SqliteStorage;
  try {
    storage = await open(path);
  } catch (error) {
    expect(error).toBeInstanceOf(StateMachineError);
    return "refused";
  }
  try {
    // Even before a check, a read is correct or refused. Only a stale page can pass as valid.
    const seen = kind === "old" ? {} : await readAll(storage);
    for (const [at, node] of (seen.nodes ?? []).entries()) {
      if (node !== undefined) expect(node).toEqual(expected.nodes[at]);
    }
    const { content } = storage;
    const found = await content?.check?.();
    if (found === undefined) throw new Error("it can be checked");
    if (isValidContent(found)) {
      expectCorrect(await readAll(storage));
      return "sound";
    }
    await content?.mend?.(found);
    const rest = await content?.check?.();
    if (rest === undefined || !isValidContent(rest)) return "known";
    expectCorrect(await readAll(storage));
    return "mended";
  } finally {
    await Promise.resolve(storage.close()).catch(() => {});
  }
}

test(
  "DG-1 DG-2 DG-3 corruption is harmless, repaired, reported or refused, and never returns wrong data",
  async () => {
    const outcomes = { refused: 0, sound: 0, mended: 0, known: 0 };
    const seeds = Array.from({ length: SEEDS }, (_, at) => FIRST_SEED + at);
    for (const seed of new Set([...seeds, ...REGRESSION_SEEDS])) {
      const random = seededRandom(seed);
      const path = join(folder, `${seed}.db`);
      const bytes = Buffer.from(original);
      // Half of the cases are single-bit errors, as on real disks.
      const kind = seed % 2 === 0 ? "bit" : random.pick(ROTS);
      const done = rot(bytes, kind, random, earlier);
      writeFileSync(path, bytes);
      try {
        outcomes[await outcomeOf(path, kind)] += 1;
      } catch (error) {
        throw new Error(`seed ${seed}: ${done}`, { cause: error });
      }
      rmSync(path);
    }
    if (process.env.SIM_COUNT !== undefined) process.stdout.write(`${JSON.stringify(outcomes)}\n`);
    expect(outcomes.mended).toBeGreaterThan(0);
  },
  300_000 + SEEDS * 2_000,
);

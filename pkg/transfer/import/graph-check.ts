import { createHash } from "node:crypto";
import { ReplicationError } from "../../replication/errors.js";
import { inspectOperations } from "../../storage/graph/validate.js";
import { shown } from "../errors.js";
import { KeySet } from "../key-set.js";
import { checkConstraint, readConstraints } from "./constraint-check.js";
import { compareWithStore, existingNodeIds, hasEntities } from "./existing-entities.js";
import {
  ENTITY_KINDS,
  type EntityKind,
  type EntityRecord,
  type GraphInput,
  type GraphRecord,
  inBatches,
  isEntity,
  NO_ID,
  type Put,
} from "./graph-input.js";
import type { ImportRun } from "./import-run.js";

/** The key spaces. Those of the constraints follow. */
const [NODES, RELATIONSHIPS, STORED_NODES, REJECTED_NODES, BAD_RECORDS, CONSTRAINTS] = [
  0, 1, 2, 3, 4, 5,
] as const;

/** One pass over an input, which yields only its valid records, each with an id. */
export interface CheckedPass {
  readonly kind: EntityKind;
  readonly size: number;
  records(): Iterable<EntityRecord>;
  /** Whether an id was derived from the input's content, because the input has none. */
  isDerived(id: string): boolean;
}

/** Finds the bad rows of a graph import before anything is written. */
export class GraphCheck {
  readonly #run: ImportRun;
  readonly #failsOnExisting: boolean;
  readonly #keys = new KeySet();
  readonly #isStored = { node: false, relationship: false };
  #constraints: Awaited<ReturnType<typeof readConstraints>> = [];
  #hasRejectedNodes = false;

  constructor(run: ImportRun, failsOnExisting: boolean) {
    this.#run = run;
    this.#failsOnExisting = failsOnExisting;
  }

  /** Whether the store had entities of this kind before the import. */
  isStored(kind: EntityKind): boolean {
    return this.#isStored[kind];
  }

  async run(inputs: readonly GraphInput[]): Promise<readonly CheckedPass[]> {
    const run = this.#run;
    for (const kind of ENTITY_KINDS) this.#isStored[kind] = await hasEntities(run, kind);
    this.#constraints = await readConstraints(run);
    const total = inputs.reduce((sum, { size, kinds }) => sum + size * kinds.length, 0);
    run.beginPhase("checking", total);
    const passes: CheckedPass[] = [];
    for (const kind of ENTITY_KINDS)
      for (const input of inputs.filter(({ kinds }) => kinds.includes(kind))) {
        if (kind === "relationship") await input.resolveEndpoints?.((ids) => this.#probe(ids));
        passes.push(await this.#checkPass(input, kind, passes.length));
      }
    return passes;
  }

  close(): void {
    this.#keys.close();
  }

  async #checkPass(input: GraphInput, kind: EntityKind, pass: number): Promise<CheckedPass> {
    const { idPrefix = "" } = this.#run.options;
    const read = () => (idPrefix === "" ? input.read(kind) : prefixed(input.read(kind), idPrefix));
    const digest = createHash("sha256").update(idPrefix);
    let count = 0;
    let hasBadRecords = false;
    for (const batch of inBatches(read())) {
      const reasons = await this.#checkBatch(kind, batch.filter(isEntity));
      const anonymous: Put[] = [];
      for (const record of batch) {
        const reason = isEntity(record) ? reasons.get(record) : record.reason;
        if (isEntity(record) && record.put.id === NO_ID) anonymous.push(record.put);
        if (reason !== undefined) {
          this.#run.addBadRow({ file: record.file, line: record.line, reason });
          hasBadRecords = this.#keys.add(BAD_RECORDS, `${pass} ${count}`);
        }
        count += 1;
      }
      if (anonymous.length > 0) digest.update(`${JSON.stringify(anonymous).slice(1, -1)},`);
      await this.#run.advance(batch.length);
    }
    const stem = `${idPrefix}${digest.digest("base64url").slice(0, 10)}.`;
    const isBad = (at: number) => hasBadRecords && this.#keys.has(BAD_RECORDS, `${pass} ${at}`);
    const records = () => validRecords(read(), stem, isBad);
    return { kind, size: input.size, records, isDerived: (id) => id.startsWith(stem) };
  }

  /** @returns the reason for each bad record */
  async #checkBatch(kind: EntityKind, records: readonly EntityRecord[]) {
    const reasons = new Map<EntityRecord, string>();
    const valid = () => (reasons.size === 0 ? records : records.filter((one) => !reasons.has(one)));
    const reject = (record: EntityRecord, reason: string): void => {
      reasons.set(record, reason);
      if (kind === "node" && this.#keys.add(REJECTED_NODES, record.put.id))
        this.#hasRejectedNodes = true;
    };
    if (problemOf(records) !== undefined)
      for (const record of records) {
        const problem = problemOf([record]);
        if (problem !== undefined) reject(record, problem);
      }
    for (const record of valid()) {
      const { id } = record.put;
      if (id !== NO_ID && !this.#keys.add(kind === "node" ? NODES : RELATIONSHIPS, id))
        reasons.set(record, `an earlier ${kind} of the input has the id ${shown(id)}`);
    }
    if (kind === "relationship") await this.#checkEndpoints(valid(), reject);
    const existing = await this.#checkExisting(kind, valid(), reject);
    const isReplacing = this.#run.options.existing === "replace";
    for (const [at, constraint] of this.#constraints.entries()) {
      if (constraint.kind !== kind) continue;
      const written = valid().filter(({ put }) => isReplacing || !existing.has(put.id));
      const searchesStore = this.#isStored[kind] && !isReplacing;
      const context = { run: this.#run, keys: this.#keys, space: CONSTRAINTS + at };
      await checkConstraint(constraint, written, { ...context, searchesStore, reject });
    }
    return reasons;
  }

  async #checkExisting(
    kind: EntityKind,
    records: readonly EntityRecord[],
    reject: (record: EntityRecord, reason: string) => void,
  ): Promise<ReadonlyMap<string, boolean>> {
    const isNeeded = this.#failsOnExisting || this.#constraints.some((one) => one.kind === kind);
    if (!isNeeded || !this.#isStored[kind]) return new Map();
    const puts = records.map(({ put }) => put).filter(({ id }) => id !== NO_ID);
    const existing = await compareWithStore(this.#run, kind, puts);
    for (const record of this.#failsOnExisting ? records : [])
      if (existing.get(record.put.id) === false) reject(record, differs(kind, record.put.id));
    return existing;
  }

  async #checkEndpoints(
    records: readonly EntityRecord[],
    reject: (record: EntityRecord, reason: string) => void,
  ): Promise<void> {
    const unknown = new Set<string>();
    for (const { put } of records) {
      if (put.op !== "put_edge") continue;
      if (!this.#isKnown(put.from)) unknown.add(put.from);
      if (!this.#isKnown(put.to)) unknown.add(put.to);
    }
    for (const id of await this.#findStored([...unknown])) unknown.delete(id);
    if (unknown.size === 0 && !this.#hasRejectedNodes) return;
    for (const record of records) {
      const { from, to } = record.put as Extract<Put, { op: "put_edge" }>;
      const isRejected = (id: string) => this.#keys.has(REJECTED_NODES, id);
      const id = [from, to].find((one) => unknown.has(one) || isRejected(one));
      if (id === undefined) continue;
      const problem = isRejected(id) ? "is a bad row" : "is neither in the input nor in the store";
      reject(record, `the ${id === from ? "start" : "end"} node ${shown(id)} ${problem}`);
    }
  }

  #isKnown(id: string): boolean {
    return this.#keys.has(NODES, id) || this.#keys.has(STORED_NODES, id);
  }

  async #findStored(ids: readonly string[]): Promise<readonly string[]> {
    const found = this.#isStored.node ? await existingNodeIds(this.#run, ids) : [];
    for (const id of found) this.#keys.add(STORED_NODES, id);
    return found;
  }

  async #probe(ids: readonly string[]): Promise<ReadonlySet<string>> {
    const { idPrefix = "" } = this.#run.options;
    await this.#findStored(ids.map((id) => idPrefix + id).filter((id) => !this.#isKnown(id)));
    return new Set(ids.filter((id) => this.#isKnown(idPrefix + id)));
  }
}

export const differs = (kind: EntityKind, id: string): string =>
  `${kind} ${shown(id)} exists with other content: choose --existing keep, --existing replace or --id-prefix`;

/** Applies the node's own validation, so that it rejects nothing that has passed the check. */
function problemOf(records: readonly EntityRecord[]): string | undefined {
  try {
    if (records.length > 0)
      inspectOperations(records.map(({ put }) => (put.id === NO_ID ? { ...put, id: "?" } : put)));
    return undefined;
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    return error.message.replace(/^ops\[\d+\]\./, "");
  }
}

function* prefixed(records: Iterable<GraphRecord>, prefix: string): Generator<GraphRecord> {
  for (const record of records) {
    if (isEntity(record)) {
      const { put } = record;
      if (put.id !== NO_ID) put.id = prefix + put.id;
      if (put.op === "put_edge") [put.from, put.to] = [prefix + put.from, prefix + put.to];
    }
    yield record;
  }
}

/** Derived ids ascend, so that they append to the store's index of ids. */
function* validRecords(
  records: Iterable<GraphRecord>,
  stem: string,
  isBad: (at: number) => boolean,
): Generator<EntityRecord> {
  let at = 0;
  let derived = 0;
  for (const record of records) {
    if (isEntity(record) && record.put.id === NO_ID) {
      record.put.id = stem + derived.toString(36).padStart(6, "0");
      derived += 1;
    }
    if (isEntity(record) && !isBad(at)) yield record;
    at += 1;
  }
}

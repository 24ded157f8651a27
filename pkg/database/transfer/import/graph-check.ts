import { createHash, hash } from "node:crypto";
import { sh } from "../../../base/shell.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { LEVEL_FLOOR } from "../../../storage/apply/format-level.ts";
import { validateOperations } from "../../../storage/graph/validate.ts";
import { shown } from "../errors.ts";
import { KeySet } from "../key-set.ts";
import type { BadRow } from "../options.ts";
import { checkConstraint, readConstraints } from "./constraint-check.ts";
import type { EntityMatcher, Reject } from "./entity-matcher.ts";
import {
  applyStoredTypes,
  decide,
  differs,
  hasEntities,
  type KeyedRecord,
  readStored,
} from "./existing-entities.ts";
import {
  ENTITY_KINDS,
  type EntityKind,
  type EntityRecord,
  type GraphInput,
  inBatches,
  isEntity,
  type Linker,
  NO_ID,
  type NodeGroup,
  type Put,
  prefixOf,
} from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";
import { TypeChanges } from "./type-changes.ts";

/** The key spaces. Those of the constraints come last. */
const SPACES = {
  node: 0,
  relationship: 1,
  storedNode: 2,
  rejectedNode: 3,
  ambiguousNode: 4,
  omitted: 5,
  matched: 6,
  constraints: 7,
} as const;
const BARE_IDS: NodeGroup = { label: "" };

/** One pass over an input, which yields only its valid records, each with its id in the store. */
export interface CheckedPass {
  readonly kind: EntityKind;
  readonly input: GraphInput;
  /** Whether a record has neither an id nor a key. */
  readonly hasKeylessRows: boolean;
  /** @param salt - makes the derived ids differ from those of other imports of the same input */
  records(salt?: string): Iterable<KeyedRecord>;
  /** Whether an id was derived from the input's content, because the input has none. */
  isDerived(id: string): boolean;
}

/** Finds the bad rows of a graph import before anything is written. */
export class GraphCheck {
  readonly #run: ImportRun;
  readonly #matcher: EntityMatcher;
  readonly #keys = new KeySet();
  readonly #isStored = { node: false, relationship: false };
  readonly #digests = new Set<string>();
  #constraints: Awaited<ReturnType<typeof readConstraints>> = [];
  #hasRejectedNodes = false;
  #hasOmitted = false;
  #position = 0;

  constructor(run: ImportRun, matcher: EntityMatcher) {
    this.#run = run;
    this.#matcher = matcher;
  }

  /** Whether the store had entities of this kind before the import. */
  isStored(kind: EntityKind): boolean {
    return this.#isStored[kind];
  }

  async run(inputs: readonly GraphInput[], link?: Linker): Promise<readonly CheckedPass[]> {
    const run = this.#run;
    for (const kind of ENTITY_KINDS) this.#isStored[kind] = await hasEntities(run, kind);
    this.#constraints = await readConstraints(run);
    const total = inputs.reduce((sum, { size, kinds }) => sum + size * kinds.length, 0);
    run.beginPhase("checking", total);
    const passes: CheckedPass[] = [];
    const check = async (kind: EntityKind, some: readonly GraphInput[] = []) => {
      for (const input of some)
        if (input.kinds.includes(kind)) passes.push(await this.#checkPass(input, kind));
    };
    await check("node", inputs);
    await check("node", await link?.((group, values) => this.#probe(group, values)));
    await check("relationship", inputs);
    return passes;
  }

  close(): void {
    this.#keys.close();
  }

  *#read(input: GraphInput, kind: EntityKind, position: number): Generator<KeyedRecord | BadRow> {
    const { idPrefix } = this.#run.options;
    for (const record of input.read(kind)) {
      if (idPrefix && isEntity(record)) addPrefix(record.put, idPrefix);
      yield isEntity(record) ? this.#matcher.withKey(record, position, input) : record;
      position += 1;
    }
  }

  async #checkPass(input: GraphInput, kind: EntityKind): Promise<CheckedPass> {
    const run = this.#run;
    const { idPrefix = "" } = run.options;
    const start = this.#position;
    const content = createHash("sha256").update(idPrefix);
    const changes = new TypeChanges(run, input);
    let hasKeylessRows = false;
    for (const batch of inBatches(this.#read(input, kind, start))) {
      const entities = batch.filter((record) => "put" in record);
      const anonymous = entities.filter(({ inputId }) => inputId === NO_ID);
      if (anonymous.length > 0)
        content.update(`${JSON.stringify(anonymous.map(({ put }) => put)).slice(1, -1)},`);
      hasKeylessRows ||= anonymous.some(({ key }) => key === undefined);
      const { impliedGroup } = input;
      const reasons = await this.#checkBatch(
        input,
        kind,
        impliedGroup ? await this.#missing(impliedGroup, entities) : entities,
        changes,
      );
      for (const record of batch) {
        const reason = "put" in record ? reasons.get(record) : record.reason;
        if (reason === undefined) continue;
        run.addBadRow({ file: record.file, line: record.line, reason }, impliedGroup ? 0 : 1);
        if ("put" in record) this.#omit(record);
      }
      this.#position += batch.length;
      if (!impliedGroup) run.records.read += batch.length;
      await run.advance(batch.length);
    }
    await changes.finish(kind);
    let digest = content.digest("base64url");
    // Two files of one import may have the same rows.
    while (this.#digests.has(digest)) digest = hash("sha256", digest, "base64url");
    this.#digests.add(digest);
    const stem = `${idPrefix}${digest.slice(0, 10)}.`;
    const records = (salt = "") => this.#validRecords(this.#read(input, kind, start), stem + salt);
    return { kind, input, hasKeylessRows, records, isDerived: (id) => id.startsWith(stem) };
  }

  /** Derived ids ascend, so that they append to the store's index of ids. */
  *#validRecords(records: Iterable<KeyedRecord | BadRow>, stem: string): Generator<KeyedRecord> {
    let derived = 0;
    for (const record of records) {
      if (!("put" in record)) continue;
      if (record.inputId === NO_ID) {
        record.put.id = stem + derived.toString(36).padStart(6, "0");
        derived += 1;
      }
      if (this.#hasOmitted && this.#keys.has(SPACES.omitted, String(record.position))) continue;
      this.#matcher.apply(record);
      yield record;
    }
  }

  #omit({ position }: KeyedRecord): void {
    this.#hasOmitted = true;
    this.#keys.add(SPACES.omitted, String(position));
  }

  /** Omits the endpoints that the input or the store has. */
  async #missing(
    group: NodeGroup,
    records: readonly KeyedRecord[],
  ): Promise<readonly KeyedRecord[]> {
    const unknown = await this.#unknownNodes(
      group,
      records.map(({ inputId }) => inputId),
    );
    for (const record of records) if (!unknown.has(record.inputId)) this.#omit(record);
    return records.filter(({ inputId }) => unknown.has(inputId));
  }

  /** @returns the reason for each bad record */
  async #checkBatch(
    input: GraphInput,
    kind: EntityKind,
    records: readonly KeyedRecord[],
    changes: TypeChanges,
  ): Promise<ReadonlyMap<KeyedRecord, string>> {
    const reasons = new Map<KeyedRecord, string>();
    const valid = (some = records) =>
      reasons.size === 0 ? some : some.filter((one) => !reasons.has(one));
    const reject: Reject = (record, reason) => {
      reasons.set(record, reason);
      if (kind === "node" && this.#keys.add(SPACES.rejectedNode, record.inputId))
        this.#hasRejectedNodes = true;
    };
    if (problemOf(records) !== undefined)
      for (const record of records) {
        const problem = problemOf([record]);
        if (problem !== undefined) reject(record, problem);
      }
    for (const record of valid()) {
      const { id } = record.put;
      if (id !== NO_ID && !this.#keys.add(SPACES[kind], id))
        reasons.set(record, `an earlier ${kind} of the input has the id ${shown(id)}`);
    }
    if (kind === "relationship") {
      for (const side of ["from", "to"] as const)
        await this.#checkEndpoints(side, input.endpoints?.[side] ?? BARE_IDS, valid(), reject);
      for (const record of valid()) this.#matcher.apply(record);
    }
    this.#matcher.checkKeys(valid(), input, reject);
    if (this.#isStored[kind]) await this.#matcher.match(kind, valid(), input, reject);
    const written = await this.#checkExisting(kind, valid(), reject, changes);
    const searchesStore = this.#isStored[kind] && this.#run.options.existing !== "replace";
    for (const [at, constraint] of this.#constraints.entries()) {
      if (constraint.kind !== kind) continue;
      const context = { run: this.#run, keys: this.#keys, space: SPACES.constraints + at };
      await checkConstraint(constraint, valid(written), { ...context, searchesStore, reject });
    }
    return reasons;
  }

  /** @returns the records that will be written, with the content that they will have */
  async #checkExisting(
    kind: EntityKind,
    records: readonly KeyedRecord[],
    reject: Reject,
    changes: TypeChanges,
  ): Promise<readonly KeyedRecord[]> {
    const isNeeded =
      changes.needsStored ||
      records.some(({ policy, key, retype }) => policy === "fail" || key || retype) ||
      this.#constraints.some((one) => one.kind === kind);
    if (!isNeeded || !this.#isStored[kind]) return records;
    const existing = await readStored(
      this.#run,
      kind,
      records.map(({ put }) => put.id).filter((id) => id !== NO_ID),
    );
    return records.filter((record) => {
      const { put } = record;
      const stored = existing.get(put.id);
      const problem = applyStoredTypes(record, stored);
      if (problem !== undefined) reject(record, problem);
      else if (stored === undefined) changes.add(record, undefined);
      if (stored === undefined || problem !== undefined) return problem === undefined;
      const { outcome, result } = decide(record, stored);
      if (outcome === "bad") reject(record, differs(record));
      else if (!this.#keys.add(SPACES.matched, `${kind} ${put.id}`))
        reject(record, `an earlier row matches the same stored ${kind} ${shown(put.id)}`);
      Object.assign(put, result);
      if (result !== undefined) changes.add(record, stored);
      return result !== undefined || record.policy === "replace";
    });
  }

  async #checkEndpoints(
    side: "from" | "to",
    group: NodeGroup,
    records: readonly KeyedRecord[],
    reject: Reject,
  ): Promise<void> {
    const ids = records.map(({ put }) => (put as Extract<Put, { op: "put_edge" }>)[side]);
    const unknown = await this.#unknownNodes(group, ids);
    if (unknown.size === 0 && !this.#hasRejectedNodes) return;
    if (unknown.size > 0 && group !== BARE_IDS)
      this.#run.badRowsHint =
        "--create-endpoints Label creates missing nodes, and --key Label:property finds stored ones by a property";
    for (const [at, id] of ids.entries()) {
      const fail = (problem: string) =>
        reject(
          records[at] as KeyedRecord,
          `the ${side === "from" ? "start" : "end"} node ${shown(id)} ${problem}`,
        );
      if (this.#keys.has(SPACES.rejectedNode, id)) fail("is a bad row");
      else if (this.#keys.has(SPACES.ambiguousNode, id)) fail(ambiguity(group));
      else if (unknown.has(id)) fail("is neither in the input nor in the store");
    }
  }

  async #unknownNodes(group: NodeGroup, ids: readonly string[]): Promise<ReadonlySet<string>> {
    const unknown = new Set(
      ids.filter(
        (id) => !this.#keys.has(SPACES.node, id) && !this.#keys.has(SPACES.storedNode, id),
      ),
    );
    if (unknown.size === 0 || !this.#isStored.node) return unknown;
    for (const [id, stored] of await this.#matcher.findNodes(group, [...unknown])) {
      unknown.delete(id);
      this.#keys.add(SPACES.storedNode, id);
      this.#matcher.assignEndpoint(id, stored[0] ?? id);
      if (stored.length !== 1 && this.#keys.add(SPACES.ambiguousNode, id))
        this.#hasRejectedNodes = true;
    }
    return unknown;
  }

  async #probe(group: NodeGroup, values: readonly string[]): Promise<boolean> {
    const prefix = (this.#run.options.idPrefix ?? "") + prefixOf(group.label);
    const ids = values.map((value) => prefix + value);
    if (ids.some((id) => this.#keys.has(SPACES.node, id))) return true;
    return this.#isStored.node && (await this.#matcher.findNodes(group, ids)).size > 0;
  }
}

function ambiguity({ label, property, isAssumed }: NodeGroup): string {
  const problem = `is ambiguous: several stored nodes have that ${property}`;
  if (!isAssumed) return problem;
  return `${problem}, or the node with that element id has another; ${sh`--key ${label}:PROPERTY`} names the key`;
}

/** Applies the node's own validation, so that it rejects nothing that has passed the check. */
function problemOf(records: readonly EntityRecord[]): string | undefined {
  const puts = records.map(({ put }) => put);
  // A copy with an id would cost as much as the validation.
  const anonymous = puts.filter(({ id }) => id === NO_ID);
  for (const put of anonymous) put.id = "?";
  try {
    if (puts.length > 0) validateOperations(puts, LEVEL_FLOOR);
    return undefined;
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    return error.message.replace(/^ops\[\d+\]\./, "");
  } finally {
    for (const put of anonymous) put.id = NO_ID;
  }
}

function addPrefix(put: Put, prefix: string): void {
  if (put.id !== NO_ID) put.id = prefix + put.id;
  if (put.op !== "put_edge") return;
  put.from = prefix + put.from;
  put.to = prefix + put.to;
}

import { DatabaseError, isRefusal } from "../errors.js";
import { TRANSFER_LIMITS } from "../limits.js";
import type { EntityCounts, ImportOptions } from "../options.js";
import { compareWithStore } from "./existing-entities.js";
import { type CheckedPass, differs, GraphCheck } from "./graph-check.js";
import { type EntityRecord, type GraphInput, inBatches, type SchemaRecord } from "./graph-input.js";
import type { ImportRun } from "./import-run.js";

type Policy = NonNullable<ImportOptions["existing"]>;

/** Refusals that some record of the batch has caused. */
const RECORD_ERRORS = ["INVALID", "TOO_LARGE", "CONFLICT", "CONSTRAINT_VIOLATED"];
const ABSENT = { exists: false } as const;

/** Checks the inputs, then writes constraints, nodes, relationships and indexes, in this order. */
export async function importGraph(
  run: ImportRun,
  inputs: readonly GraphInput[],
  policy: Policy,
): Promise<void> {
  const check = new GraphCheck(run, policy === "fail");
  try {
    const passes = await check.run(inputs);
    run.stopAtBadRows();
    run.beginPhase(
      run.options.dryRun ? "checking" : "importing",
      passes.reduce((sum, { size }) => sum + size, 0),
    );
    const schema = inputs.flatMap((input) => input.schema ?? []);
    const isIndex = ({ operation }: SchemaRecord) =>
      operation.op === "create_index" || operation.type === "index";
    for (const record of schema) if (!isIndex(record)) await createSchema(run, record);
    for (const pass of passes)
      await new PassWriter(run, pass, policy, check.isStored(pass.kind)).writeAll();
    for (const record of schema) if (isIndex(record)) await createSchema(run, record);
  } finally {
    check.close();
  }
}

async function createSchema(run: ImportRun, { file, line, operation }: SchemaRecord) {
  try {
    if (!run.options.dryRun) {
      run.mayHaveWritten = true;
      await run.retry(() => run.database.write([operation]));
    }
    run.schema += 1;
  } catch (error) {
    if (!isRefusal(error) || !RECORD_ERRORS.includes(error.code)) throw error;
    run.addBadRow({ file, line, reason: error.message });
    run.stopAtBadRows();
  }
}

type Outcome = keyof EntityCounts | "bad";

/**
 * Every entity has a fixed id and is created on condition that it is absent, so a batch can be
 * repeated at any time, by this process or by a later one.
 */
class PassWriter {
  readonly #run: ImportRun;
  readonly #pass: CheckedPass;
  readonly #policy: Policy;
  /** Looking the ids up first is wasted on new data, and saves a refused write on existing data. */
  #expectsExisting: boolean;

  constructor(run: ImportRun, pass: CheckedPass, policy: Policy, expectsExisting: boolean) {
    this.#run = run;
    this.#pass = pass;
    this.#policy = policy;
    this.#expectsExisting = expectsExisting;
  }

  async writeAll(): Promise<void> {
    const inFlight: Promise<void>[] = [];
    try {
      for (const batch of inBatches(this.#pass.records())) {
        const writing = this.#write(batch);
        // It is awaited below, but may fail earlier.
        writing.catch(() => {});
        inFlight.push(writing);
        if (inFlight.length === TRANSFER_LIMITS.batchesInFlight) await inFlight.shift();
        await this.#run.advance(batch.length);
      }
      await Promise.all(inFlight);
    } finally {
      await Promise.allSettled(inFlight);
    }
  }

  /** Bisects a refused batch to find the records that cause the refusal. */
  async #write(records: readonly EntityRecord[]): Promise<void> {
    const run = this.#run;
    try {
      const attempts: Outcome[][] = [];
      this.#count(records, await run.retry(() => this.#attempt(records, attempts)));
    } catch (error) {
      if (!isRefusal(error) || !RECORD_ERRORS.includes(error.code)) throw error;
      const [{ file, line }] = records as readonly [EntityRecord];
      if (records.length === 1) run.addBadRow({ file, line, reason: error.message });
      else {
        await this.#write(records.slice(0, records.length >> 1));
        await this.#write(records.slice(records.length >> 1));
      }
    }
    run.stopAtBadRows();
  }

  /** @param uncertain - the plans of earlier attempts that may have taken effect */
  async #attempt(records: readonly EntityRecord[], uncertain: Outcome[][]): Promise<Outcome[]> {
    const run = this.#run;
    const outcomes = await this.#plan(records, uncertain.length > 0);
    const puts = records.flatMap(({ put }, at) => {
      if (outcomes[at] === "created") put.if = ABSENT;
      else delete put.if;
      return outcomes[at] === "created" || outcomes[at] === "replaced" ? put : [];
    });
    try {
      if (puts.length > 0 && !run.options.dryRun) {
        run.mayHaveWritten = true;
        await run.database.write(puts);
      }
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      if (error.kind === "unknown") uncertain[0] ??= outcomes;
      if (error.code !== "VERSION_MISMATCH") throw error;
      this.#expectsExisting = true;
      throw new DatabaseError("transient", error.code, error.message);
    }
    return outcomes.map(
      (outcome, at) => (outcome === "unchanged" && uncertain[0]?.[at]) || outcome,
    );
  }

  async #plan(records: readonly EntityRecord[], mustLook: boolean): Promise<Outcome[]> {
    if (!mustLook && !this.#expectsExisting) return records.map(() => "created");
    const puts = records.map(({ put }) => put);
    const existing = await compareWithStore(this.#run, this.#pass.kind, puts);
    if (existing.size === 0 && !this.#run.options.dryRun) this.#expectsExisting = false;
    return puts.map(({ id }) => {
      const isEqual = existing.get(id);
      if (isEqual !== false) return isEqual ? "unchanged" : "created";
      if (this.#policy === "replace") return "replaced";
      // A derived id proves that this input created the entity, so the difference is a later write.
      return this.#policy === "keep" || this.#pass.isDerived(id) ? "kept" : "bad";
    });
  }

  #count(records: readonly EntityRecord[], outcomes: readonly Outcome[]): void {
    const { kind } = this.#pass;
    const counts = kind === "node" ? this.#run.nodes : this.#run.relationships;
    for (const [at, outcome] of outcomes.entries()) {
      const { file, line, put } = records[at] as EntityRecord;
      if (outcome === "bad") this.#run.addBadRow({ file, line, reason: differs(kind, put.id) });
      else counts[outcome] += 1;
    }
  }
}

import { basename } from "node:path";
import { DatabaseError, isRefusal } from "../errors.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { importKey } from "./checkpoint.ts";
import { alternativeId } from "./element-ids.ts";
import { hasSameKey } from "./entity-key.ts";
import { EntityMatcher } from "./entity-matcher.ts";
import {
  applyStoredTypes,
  type Decision,
  decide,
  differs,
  type KeyedRecord,
  readStored,
} from "./existing-entities.ts";
import { type CheckedPass, GraphCheck } from "./graph-check.ts";
import {
  type GraphInput,
  inBatches,
  type Linker,
  NO_ID,
  type SchemaRecord,
} from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";
import { matchKeylessRows } from "./keyless-rows.ts";

/** Refusals that some record of the batch has caused. */
const RECORD_ERRORS = ["INVALID", "TOO_LARGE", "CONFLICT", "CONSTRAINT_VIOLATED"];

/** Checks the inputs, then writes constraints, nodes, relationships and indexes, in this order. */
export async function importGraph(
  run: ImportRun,
  inputs: readonly GraphInput[],
  link?: Linker,
): Promise<void> {
  const matcher = new EntityMatcher(run, inputs);
  const check = new GraphCheck(run, matcher);
  try {
    const passes = await check.run(inputs, link);
    for (const input of inputs) {
      if (input.plan) run.addPlan(input.plan());
      run.addSkipped(input.skipped ?? 0);
    }
    run.stopAtBadRows();
    if (run.badRowCount === 0 && run.records.read > run.records.skipped) matcher.checkUsed(inputs);
    const keyless = passes.filter(({ hasKeylessRows }) => hasKeylessRows);
    if (!run.options.append)
      await matchKeylessRows(
        run,
        matcher,
        keyless.filter(({ kind }) => check.isStored(kind)),
      );
    else if (keyless.length === 0)
      run.warn("--append has no effect, because every row has an id or a key");
    run.beginPhase(
      run.options.dryRun ? "checking" : "importing",
      passes.reduce((sum, { input }) => sum + input.size, 0),
    );
    const schema = inputs.flatMap((input) => input.schema ?? []);
    run.records.read += schema.length;
    const isIndex = ({ operation }: SchemaRecord) =>
      operation.op === "create_index" || operation.type === "index";
    for (const record of schema) if (!isIndex(record)) await createSchema(run, record);
    const write = async (salt: string) => {
      for (const pass of passes)
        await new PassWriter(run, pass, check.isStored(pass.kind)).writeAll(salt);
    };
    await (run.options.append && keyless.length > 0 ? withSalt(run, write) : write(""));
    for (const record of schema) if (isIndex(record)) await createSchema(run, record);
  } finally {
    check.close();
    matcher.close();
  }
}

/** Appended rows need new ids, which must be the same if the import is interrupted and repeated. */
async function withSalt(run: ImportRun, write: (salt: string) => Promise<void>): Promise<void> {
  const key = importKey("append", ...run.result.plan.map(({ file }) => basename(file)));
  const marker = `(p:NornicImport {key: '${key}'})`;
  const execute = async (text: string) => {
    if (!run.options.dryRun) await run.retry(() => run.database.autocommit({ text }));
  };
  await execute(`MERGE ${marker} ON CREATE SET p.salt = toInteger(rand() * 1e15)`);
  const [row] = await run.query(`MATCH ${marker} RETURN p.salt`);
  await write(`${row?.[0] ?? ""}.`);
  await execute(`MATCH ${marker} DELETE p`);
}

async function createSchema(run: ImportRun, { file, line, operation }: SchemaRecord) {
  try {
    if (!run.options.dryRun) {
      run.mayHaveWritten = true;
      await run.retry(() => run.writer.write([operation]));
    }
    run.schema += 1;
    run.records.executed += 1;
  } catch (error) {
    if (!isRefusal(error) || !RECORD_ERRORS.includes(error.code)) throw error;
    run.addBadRow({ file, line, reason: error.message });
    run.stopAtBadRows();
  }
}

type Outcome = Decision["outcome"];

/**
 * Every entity has a fixed id and is created on condition that it is absent, so a batch can be
 * repeated at any time, by this process or by a later one.
 */
class PassWriter {
  readonly #run: ImportRun;
  readonly #pass: CheckedPass;
  /** 0 for created endpoints, which are not records of the input. */
  readonly #weight: number;
  /** Looking the ids up first is wasted on new data, and saves a refused write on existing data. */
  #expectsExisting: boolean;

  constructor(run: ImportRun, pass: CheckedPass, expectsExisting: boolean) {
    this.#run = run;
    this.#pass = pass;
    this.#weight = pass.input.impliedGroup ? 0 : 1;
    this.#expectsExisting = expectsExisting;
  }

  async writeAll(salt: string): Promise<void> {
    const inFlight: Promise<void>[] = [];
    try {
      for (const batch of inBatches(this.#pass.records(salt))) {
        // The next batch is read before this wait, so that the node does not wait for the reader.
        if (inFlight.length === TRANSFER_LIMITS.batchesInFlight) await inFlight.shift();
        const writing = this.#write(batch);
        // It is awaited below, but may fail earlier.
        writing.catch(() => {});
        inFlight.push(writing);
        await this.#run.advance(batch.length);
      }
      await Promise.all(inFlight);
    } finally {
      await Promise.allSettled(inFlight);
    }
  }

  /** Bisects a refused batch to find the records that cause the refusal. */
  async #write(records: readonly KeyedRecord[]): Promise<void> {
    const run = this.#run;
    try {
      const attempts: Outcome[][] = [];
      this.#count(records, await run.retry(() => this.#attempt(records, attempts)));
    } catch (error) {
      if (!isRefusal(error) || !RECORD_ERRORS.includes(error.code)) throw error;
      const [{ file, line }] = records as readonly [KeyedRecord];
      if (records.length === 1) run.addBadRow({ file, line, reason: error.message }, this.#weight);
      else {
        await this.#write(records.slice(0, records.length >> 1));
        await this.#write(records.slice(records.length >> 1));
      }
    }
    run.stopAtBadRows();
  }

  /** @param uncertain - the plans of earlier attempts that may have taken effect */
  async #attempt(records: readonly KeyedRecord[], uncertain: Outcome[][]): Promise<Outcome[]> {
    const run = this.#run;
    const decisions = await this.#plan(records, uncertain.length > 0);
    const outcomes = decisions.map(({ outcome }) => outcome);
    const operations = decisions
      .map(({ operation }) => operation)
      .filter((one) => one !== undefined);
    try {
      if (operations.length > 0 && !run.options.dryRun) {
        run.mayHaveWritten = true;
        await run.writer.write(operations);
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

  async #plan(records: readonly KeyedRecord[], mustLook: boolean): Promise<Decision[]> {
    if (!mustLook && !this.#expectsExisting)
      return records.map((record) => decide(record, undefined));
    const existing = await readStored(
      this.#run,
      this.#pass.kind,
      records.map(({ put }) => put.id),
    );
    // The check cannot see that an id derived from the input's content now has another key.
    let isDisplaced = false;
    for (const { inputId, key, put } of records) {
      const stored = existing.get(put.id);
      if (inputId !== NO_ID || !key || !stored || hasSameKey(key, stored, put)) continue;
      put.id = alternativeId(key, put);
      isDisplaced = true;
    }
    if (isDisplaced) return this.#plan(records, true);
    if (existing.size === 0 && !this.#run.options.dryRun) this.#expectsExisting = false;
    return records.map((record) => {
      const stored = existing.get(record.put.id);
      const isTyped = applyStoredTypes(record, stored) === undefined;
      const decision: Decision = isTyped ? decide(record, stored) : { outcome: "bad" };
      // A row without an id or key matches only its own copy, so the difference is a later write.
      const isKeyless = record.inputId === NO_ID && record.key === undefined;
      return decision.outcome === "bad" && isKeyless ? { outcome: "kept" } : decision;
    });
  }

  #count(records: readonly KeyedRecord[], outcomes: readonly Outcome[]): void {
    const { kind } = this.#pass;
    const counts = kind === "node" ? this.#run.nodes : this.#run.relationships;
    for (const [at, outcome] of outcomes.entries()) {
      const record = records[at] as KeyedRecord;
      const { file, line } = record;
      if (outcome === "bad")
        this.#run.addBadRow({ file, line, reason: differs(record) }, this.#weight);
      else {
        counts[outcome] += 1;
        this.#run.records[outcome === "created" ? outcome : "matched"] += this.#weight;
      }
    }
  }
}

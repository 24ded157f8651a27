import { basename } from "node:path";
import { crc32 } from "node:zlib";
import type { JsonObject } from "../../../base/index.ts";
import type { Counters } from "../database.ts";
import { DatabaseError, incompleteError, inputError, isRefusal, TransferError } from "../errors.ts";
import { FIRST_STATEMENT, LAST_STATEMENT } from "../export/cypher-writer.ts";
import {
  type Checkpoint,
  changedInputError,
  concurrentImportError,
  importKey,
  resumeWarning,
  START,
  undoneImportError,
} from "../import/checkpoint.ts";
import type { ImportRun } from "../import/import-run.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { readCypherScript, type ScriptStatement, type ScriptStep } from "./cypher-script.ts";
import { ExpectedEntities, type Growth } from "./expected-entities.ts";
import { missedRows } from "./missed-rows.ts";

/** Statements that are cheap to repeat and need no commit of their own, unlike schema commands. */
const GROUPABLE = /^(CREATE\s*\(|(MERGE|MATCH)\b)/i;
const GROUP_CHARS = 64 * 1024;
const MISSED_NOTES_MAX = 10;

/** How far a transaction has come. */
interface Progress {
  at: ScriptStatement;
  isCommit: boolean;
}

const after = ({ done, checksum }: Checkpoint, { oneLine }: ScriptStatement): Checkpoint => ({
  done: done + 1,
  checksum: crc32(oneLine, checksum),
});

const grown = ({ nodes, relationships }: Growth, counters: Counters): Growth => ({
  nodes: nodes + (counters.nodesCreated ?? 0) - (counters.nodesDeleted ?? 0),
  relationships:
    relationships + (counters.relationshipsCreated ?? 0) - (counters.relationshipsDeleted ?? 0),
});

const isStatementError = (error: unknown): error is DatabaseError =>
  isRefusal(error) &&
  !/Security|AccessMode|Forbidden|^(UNAUTHENTICATED|FORBIDDEN|CLOSED)$/.test(error.code);

export async function importCypher(run: ImportRun, path: string): Promise<void> {
  const input = run.open(path);
  const read = () =>
    readCypherScript(
      input,
      (other) => run.open(other),
      (message) => run.warn(message),
    );
  run.beginPhase("checking", input.size);
  let awaitsLast = false;
  for (const step of read())
    for (const { oneLine } of step.kind === "run" ? step.statements : []) {
      run.records.read += 1;
      if (FIRST_STATEMENT.startsWith(oneLine)) awaitsLast = true;
      else if (oneLine === LAST_STATEMENT) awaitsLast = false;
    }
  if (!run.options.allowIncomplete) {
    if (awaitsLast) throw incompleteError(path, `it is truncated: ${LAST_STATEMENT} is missing`);
    if (run.records.read === 0) throw incompleteError(path, "it has no statements");
  }
  run.addPlan({
    file: path,
    dialect: `Cypher script, ${input.encoding}`,
    columns: [],
    target: "statements",
  });
  run.beginPhase(run.options.dryRun ? "checking" : "importing", input.size);
  await new ScriptRunner(run, path).runAll(read());
}

/**
 * The checkpoint is a node. Each transaction deletes it first and creates it last, so the script's
 * statements never see it.
 */
class ScriptRunner {
  readonly #run: ImportRun;
  readonly #path: string;
  readonly #marker: string;
  #parameters: JsonObject = {};
  #stored = START;
  #missed = 0;
  #growth: Growth = { nodes: 0, relationships: 0 };
  /** What the interrupted import has written, until that has been verified. */
  #expected: ExpectedEntities | undefined;

  constructor(run: ImportRun, path: string) {
    this.#run = run;
    this.#path = path;
    this.#marker = `(p:NornicImport {key: '${importKey(basename(path))}'})`;
  }

  async runAll(steps: Iterable<ScriptStep>): Promise<void> {
    const run = this.#run;
    const resumed = run.options.restart ? undefined : await this.#readCheckpoint();
    if (resumed?.isRunning) throw this.#interruptedError();
    if (resumed === undefined) await this.#store(START);
    else if (resumed.done > 0) run.warn(resumeWarning(resumed));
    this.#stored = resumed ?? START;
    this.#growth = resumed?.growth ?? this.#growth;
    // The checkpoint is one of the graph's nodes.
    if (resumed !== undefined && !run.options.resume)
      this.#expected = new ExpectedEntities({ ...this.#growth, nodes: this.#growth.nodes + 1 });
    const remove = () => this.#autocommit(`MATCH ${this.#marker} DELETE p`);
    try {
      for (const step of grouped(this.#remaining(steps))) {
        if (step.kind === "run") await this.#verifyResumed();
        if (step.kind === "parameters") await this.#setParameters(step);
        else await this.#apply(step.statements, step.isExplicit);
        await run.advance(step.kind === "run" ? step.statements.length : 0);
      }
      await this.#verifyResumed();
    } catch (error) {
      const isBadInput = error instanceof TransferError && error.code.startsWith("BAD_");
      if (isBadInput && this.#stored.done === 0) await remove();
      throw error;
    }
    await remove();
  }

  async #verifyResumed(): Promise<void> {
    const expected = this.#expected;
    this.#expected = undefined;
    if ((await expected?.arePresent(this.#run)) === false)
      throw undoneImportError(this.#path, this.#stored, "the graph");
  }

  *#remaining(steps: Iterable<ScriptStep>): Generator<ScriptStep> {
    const stored = this.#stored;
    let at = START;
    for (const step of steps) {
      if (step.kind === "parameters" || at.done === stored.done) yield step;
      else {
        for (const { oneLine } of step.statements) this.#expected?.add(oneLine);
        this.#run.records.skipped += step.statements.length;
        at = step.statements.reduce(after, at);
        if (at.done >= stored.done && at.checksum !== stored.checksum) break;
      }
    }
    if (at.done !== stored.done || at.checksum !== stored.checksum)
      throw changedInputError(this.#path, stored);
  }

  async #setParameters({ file, line, text }: ScriptStatement): Promise<void> {
    try {
      const rows =
        text === "" ? undefined : await this.#run.query(`RETURN ${text}`, this.#parameters);
      this.#parameters = rows ? { ...this.#parameters, ...(rows[0]?.[0] as JsonObject) } : {};
    } catch (error) {
      if (!isStatementError(error)) throw error;
      throw inputError(file, `line ${line}: ${error.message}`, "correct the parameter");
    }
  }

  async #apply(statements: readonly ScriptStatement[], isExplicit: boolean): Promise<void> {
    const run = this.#run;
    const to = statements.reduce(after, this.#stored);
    const failed: Progress = { at: statements[0] as ScriptStatement, isCommit: false };
    try {
      if (run.options.dryRun) await this.#explain(statements, failed);
      else this.#count(statements, await this.#commit(statements, to, failed));
    } catch (error) {
      if (!isStatementError(error)) throw error;
      if (!isExplicit && statements.length > 1) {
        for (const one of statements) await this.#apply([one], false);
        return;
      }
      const isTooLarge = failed.isCommit && /^TOO_LARGE$|\.ArgumentError$/.test(error.code);
      const needsAutocommit =
        !isExplicit && (isTooLarge || error.code.endsWith(".TransactionStartFailed"));
      const refusal = needsAutocommit ? await this.#runWithoutCheckpoint(failed.at) : error;
      if (refusal !== undefined) {
        run.addBadRow(
          { file: failed.at.file, line: failed.at.line, reason: refusal.message },
          statements.length,
        );
        run.stopAtBadRows();
        run.statements -= statements.length;
      }
      await this.#store(to);
    }
    run.statements += statements.length;
    run.records.executed = run.statements;
    this.#stored = to;
  }

  async #explain(statements: readonly ScriptStatement[], failed: Progress) {
    for (const statement of statements) {
      failed.at = statement;
      const isExplained = /^(EXPLAIN|PROFILE)\b/i.test(statement.oneLine);
      if (!isExplained) await this.#run.query(`EXPLAIN ${statement.text}`, this.#parameters);
    }
  }

  /** @param failed - receives the statement that is running */
  #commit(statements: readonly ScriptStatement[], to: Checkpoint, failed: Progress) {
    const run = this.#run;
    let counters: Counters[] = [];
    return run.retry(async () => {
      const transaction = await run.database.begin();
      try {
        const text = `MATCH ${this.#marker} WHERE p.done = $done DELETE p`;
        const { nodesDeleted } = await transaction.run({
          text,
          parameters: { done: this.#stored.done },
        });
        if (!nodesDeleted) {
          // An earlier attempt with an unknown outcome may have committed.
          if ((await this.#readCheckpoint())?.done === to.done) return counters;
          throw concurrentImportError(this.#path);
        }
        counters = [];
        for (const statement of statements) {
          failed.at = statement;
          counters.push(
            await transaction.run({ text: statement.text, parameters: this.#parameters }),
          );
        }
        await transaction.run({
          text: `CREATE ${this.#marker} SET p += $to`,
          parameters: { to: { ...to, ...counters.reduce(grown, this.#growth) } },
        });
        run.mayHaveWritten = true;
        failed.isCommit = true;
        await transaction.commit();
        return counters;
      } finally {
        await transaction.rollback();
      }
    });
  }

  /**
   * Runs a statement that cannot share a transaction with the checkpoint: one with `IN TRANSACTIONS`,
   * or one that fits in a command only as a creation batch.
   * @returns the refusal, if the statement has written nothing
   */
  async #runWithoutCheckpoint(statement: ScriptStatement): Promise<DatabaseError | undefined> {
    const request = { text: statement.text, parameters: this.#parameters };
    await this.#store(this.#stored, true);
    this.#run.mayHaveWritten = true;
    try {
      this.#count([statement], [await this.#run.database.autocommit(request)]);
      return undefined;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      if (error.kind === "unknown") throw this.#interruptedError(`: ${error.message}`);
      await this.#store(this.#stored);
      if (isStatementError(error)) return error;
      throw error;
    }
  }

  #interruptedError(cause = ""): TransferError {
    return new TransferError(
      "COMMIT_UNKNOWN",
      `${this.#path}: a very large statement or one with IN TRANSACTIONS was interrupted, and may have committed some or all of its writes${cause}`,
      "if it is safe to repeat, run MATCH (p:NornicImport) SET p.running = false, then the import again",
    );
  }

  #count(statements: readonly ScriptStatement[], all: readonly Counters[]): void {
    this.#growth = all.reduce(grown, this.#growth);
    for (const [at, counters] of all.entries()) {
      const { file, line, oneLine } = statements[at] as ScriptStatement;
      const missed = missedRows(oneLine, this.#parameters, counters);
      if (missed !== undefined)
        this.#run.warn(
          ++this.#missed > MISSED_NOTES_MAX
            ? `${file}: further statements have missed rows too`
            : `${file}: line ${line} created ${missed}`,
        );
      this.#run.nodes.created += counters.nodesCreated ?? 0;
      this.#run.relationships.created += counters.relationshipsCreated ?? 0;
      this.#run.schema += (counters.indexesAdded ?? 0) + (counters.constraintsAdded ?? 0);
    }
  }

  async #readCheckpoint(): Promise<
    (Checkpoint & { readonly isRunning: boolean; readonly growth: Growth }) | undefined
  > {
    const [row] = await this.#run.query(
      `MATCH ${this.#marker} RETURN p.done, p.checksum, p.running, p.nodes, p.relationships`,
    );
    return (
      row && {
        done: Number(row[0]),
        checksum: Number(row[1]),
        isRunning: row[2] === true,
        growth: { nodes: Number(row[3]), relationships: Number(row[4]) },
      }
    );
  }

  #store({ done, checksum }: Checkpoint, running = false): Promise<void> {
    return this.#autocommit(`MERGE ${this.#marker} SET p += $to`, {
      to: { done, checksum, running, ...this.#growth },
    });
  }

  async #autocommit(text: string, parameters?: JsonObject): Promise<void> {
    const run = this.#run;
    if (!run.options.dryRun) await run.retry(() => run.database.autocommit({ text, parameters }));
  }
}

/** Commits runs of short statements together, because each commit waits for a disk sync. */
function* grouped(steps: Iterable<ScriptStep>): Generator<ScriptStep> {
  let statements: ScriptStatement[] = [];
  let chars = 0;
  for (const step of steps) {
    const only = step.kind === "run" && !step.isExplicit ? step.statements[0] : undefined;
    const joins = only !== undefined && GROUPABLE.test(only.oneLine);
    chars += only?.text.length ?? 0;
    const isFull = statements.length === TRANSFER_LIMITS.groupStatements || chars > GROUP_CHARS;
    if (statements.length > 0 && (!joins || isFull)) {
      yield { kind: "run", statements, isExplicit: false };
      statements = [];
    }
    if (statements.length === 0) chars = joins ? only.text.length : 0;
    if (joins) statements.push(only);
    else yield step;
  }
  if (statements.length > 0) yield { kind: "run", statements, isExplicit: false };
}

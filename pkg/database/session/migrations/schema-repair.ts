import type { Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/index.ts";
import { delay, type Logger, type Timers } from "../../../runtime/index.ts";
import type { Operation } from "../../../storage/index.ts";
import { GraphSnapshots } from "../../../storage/sqlite/graph/graph-snapshots.ts";
import {
  isIneffective,
  rebuildOperations,
  type SchemaRule,
  schemaRules,
} from "../cypher/schema-rules.ts";
import { guardConstraints } from "./failed-constraints.ts";

const RETRY_MS = 200;

interface RepairDeps {
  /** Of the store. */
  readonly path: string;
  /** Resolves when the store has everything that the leader has committed. */
  readonly catchUp: () => Promise<Position>;
  readonly write: (operations: readonly Operation[]) => Promise<unknown>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** How long a write waits for the repair, so that it meets the rebuilt constraints. */
const REPAIR_WAIT_MS = 1_000;

/** @returns the check of later writes, if the store has a rule to repair */
export function startSchemaRepair(
  deps: RepairDeps,
): ReturnType<typeof guardConstraints> | undefined {
  let rules: readonly SchemaRule[];
  try {
    rules = ineffectiveRules(deps.path);
  } catch {
    // A new store has no state yet, and a corrupt one is reported by its first read.
    return undefined;
  }
  if (rules.length === 0) return undefined;
  const repair = repairSchema(deps);
  return guardConstraints(rules, async () => {
    await Promise.race([repair, delay(deps.timers, REPAIR_WAIT_MS)]);
    await deps.catchUp();
    return ineffectiveRules(deps.path);
  });
}

/**
 * Rebuilds the indexes and constraints that an earlier version left without effect (`isIneffective`),
 * with ordinary schema operations that every member can apply. It waits for a leader. A constraint
 * that the data violates is kept and reported. Never rejects.
 */
async function repairSchema(deps: RepairDeps): Promise<void> {
  const { timers, logger, signal } = deps;
  const violated = new Set<string>();
  const next = () => ineffectiveRules(deps.path).find(({ name }) => !violated.has(name));
  while (!signal.aborted) {
    try {
      await deps.catchUp();
      const rule = next();
      if (rule === undefined) return;
      if (!(await rebuild(rule, deps))) violated.add(rule.name);
    } catch (error) {
      logger.log("debug", "schema_repair_waits", `[query] Schema repair waits: ${error}`);
      await delay(timers, RETRY_MS, signal).catch(() => {});
    }
  }
}

/** @returns false if the data violates the rule */
async function rebuild(rule: SchemaRule, { write, logger }: RepairDeps): Promise<boolean> {
  const what = `${rule.type === "index" ? "Index" : "Constraint"} "${rule.name}"`;
  try {
    await write(rebuildOperations(rule));
    logger.log("info", "schema_repaired", `[query] ${what} had no effect and was rebuilt`);
    return true;
  } catch (error) {
    if (!(error instanceof ReplicationError && error.code === "CONSTRAINT_VIOLATED")) throw error;
    const message = `[query] ${what} has no effect and cannot be rebuilt: ${error.message}. Writes that it covers are refused until you correct the data and run its CREATE CONSTRAINT again, or drop it`;
    logger.log("error", "constraint_ineffective", message);
    return false;
  }
}

function ineffectiveRules(path: string): readonly SchemaRule[] {
  const snapshots = new GraphSnapshots(path);
  try {
    return schemaRules(snapshots.open().source).filter(isIneffective);
  } finally {
    snapshots.release();
  }
}

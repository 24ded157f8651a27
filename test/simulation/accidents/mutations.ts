import { BACKUP_RULES } from "../../../pkg/backup/index.ts";
import { RULES as PAIR_RULES } from "../../../pkg/replication/ha-standby/core/rules.ts";
import { HISTORY_RULES } from "../../../pkg/replication/history/index.ts";
import { BOOTSTRAP_RULES } from "../../../pkg/replication/raft/membership/discovery-plan.ts";
import type { Configuration } from "./layout.ts";
import { override } from "./override.ts";

/** The removal of one identity check. */
export interface Mutation {
  readonly rule: string;
  readonly configuration: Configuration;
  /** Where the search begins. `npm run accidents -- --without RULE` finds a new seed. */
  readonly seed: number;
  /** @returns a function that restores the check */
  plant(): () => void;
}

function mutation<Table extends object>(
  configuration: Configuration,
  seed: number,
  table: Table,
  replacement: Partial<NoInfer<Table>>,
): Mutation {
  return {
    rule: Object.keys(replacement).join(),
    configuration,
    seed,
    plant: () => override(table, replacement),
  };
}

/** Other checks need a script: see scripted.test.ts, ../region-recovery and ../backup. */
export const MUTATIONS: readonly Mutation[] = [
  mutation("pair-witness", 27, HISTORY_RULES, { missingAtLeader: () => null }),
  mutation("pair-witness", 1, HISTORY_RULES, { isFailoverFork: () => true }),
  mutation("raft", 8, HISTORY_RULES, { lacksCommitted: () => false }),
  mutation("pair-witness", 16, PAIR_RULES, { isIntact: () => true }),
  mutation("raft", 23, BOOTSTRAP_RULES, { haveAllResponded: () => true }),
  mutation("standalone", 3, BACKUP_RULES, { continuesOwner: () => true }),
  mutation("standalone", 3, BACKUP_RULES, { isFailover: () => true }),
  mutation("standalone", 9, BACKUP_RULES, { isNewRestore: () => true }),
  mutation("standalone", 2, BACKUP_RULES, { isContained: () => true }),
  mutation("own-standalone", 1, BACKUP_RULES, { continuesOwner: () => true }),
];

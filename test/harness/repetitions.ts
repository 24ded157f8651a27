/**
 * The tests that repeat a behaviour over seeds, thread placements, releases or deployments. CI runs
 * each behaviour in one variant, and `npm run release-check` runs all variants. A mode is a variant
 * only where the tested code is shared by the modes.
 */

import type { Variants } from "./skip-repetitions.ts";

/** For variants that share a server, or of which the first is the most complete. */
const first = (pattern: RegExp): Variants => ({ pattern, rotates: false });
const inTurn = (pattern: RegExp): Variants => ({ pattern, rotates: true });

const SEED = first(/seed \d+/);
const PLACEMENT = first(/\b(worker|single)\b/);
const MODE = inTurn(/\b(standalone|raft|ha_standby|multi_region)\b/);
const REPLICATED_MODE = inTurn(/\b(raft|ha_standby|multi_region)\b/);

/** By the path of the file below `test`, without its suffix. */
export const REPETITIONS: Readonly<Record<string, readonly Variants[]>> = {
  "integration/backup/commands": [PLACEMENT],
  "integration/cypher/cypher-batches": [SEED],
  "integration/cypher/vector-replicas": [first(/\b(standalone|raft|ha_standby)\b/)],
  "integration/library/defined-state-machine": [MODE],
  "integration/library/front-end": [first(/\b(raft|ha_standby)\b/)],
  "integration/library/object-catalogue": [PLACEMENT],
  "integration/library/own-state-machine": [inTurn(/threads: (worker|single)/)],
  "integration/sqlite/replay": [first(/f225e28f|37652fb/), MODE],
  "integration/storage/freeing-space": [first(/threads \w+/), inTurn(/(?<=data: |refused: )\w+/)],
  "integration/storage/storage-worker": [inTurn(/(sqlite|a region's) in threads/)],
  "integration/transactions/schedules": [inTurn(/\b(raft|pair)\b/)],
  "integration/transfer/resume": [SEED],
  "simulation/application-node": [REPLICATED_MODE],
  "simulation/backup/ownership": [inTurn(/'(raft|ha_standby|multi_region)', seed \d+/)],
  "simulation/divergence": [MODE],
  "simulation/queries/replicas": [REPLICATED_MODE],
};

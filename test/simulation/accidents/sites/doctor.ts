import { parseArgs } from "node:util";
import { withPeers } from "../../../../cmd/nornicctl/commands/rebuild/take-inventory.ts";
import { declareLost } from "../../../../cmd/nornicctl/commands/recover/declare-lost.ts";
import { forceVoter } from "../../../../cmd/nornicctl/commands/recover.ts";
import {
  chooseSide,
  type Plan,
  planText,
  type Step,
} from "../../../../cmd/nornicctl/doctor/recovery/plan.ts";
import { planCopies } from "../../../../cmd/nornicctl/doctor/recovery/plan-copies.ts";
import { planStoppedFork } from "../../../../cmd/nornicctl/doctor/recovery/stopped-fork.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { rejoin } from "../../../../pkg/data-dir/rejoin.ts";
import { directoryCopies } from "../../../../pkg/wiring/copies/directory-copies.ts";
import type { NodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { salvageSuperseded } from "../../../../pkg/wiring/salvage-superseded.ts";
import { DIRECTORIES } from "../layout.ts";
import type { Machine } from "../machine.ts";

export interface Flags {
  readonly lost?: readonly string[];
  readonly keep?: string;
}

const STRING = { type: "string" } as const;
const RECOVER_FLAGS = {
  yes: { type: "boolean" },
  lost: STRING,
  from: STRING,
  keep: STRING,
} as const;

/** The plan of `nornicctl doctor` for a stopped node that has no backup. */
export async function planOf(
  machine: Machine,
  system: NodeSystem,
  { lost = [], keep }: Flags,
): Promise<Plan | undefined> {
  const { name: self, config, disk: fileSystem } = machine;
  const location = { fileSystem, directory: DIRECTORIES.replicationDir };
  const node = directoryCopies(location, { place: "node", holder: self }, { state: "opaque" });
  const nothing = { backup: { copies: [], unknown: [] }, peers: [], setAside: [], quorums: [] };
  const local = { ...nothing, self, mode: config.mode, node, isRestored: false };
  const inventory = await withPeers(local, { config } as LoadedConfig, lost, system);
  const found =
    (lost.length > 0 ? undefined : planStoppedFork(inventory, DIRECTORIES, fileSystem)) ??
    planCopies({ ...inventory, lost, stateFlags: [] });
  const plan = keep !== undefined && found?.sides && !found.steps ? chooseSide(found, keep) : found;
  machine.trace(`DOCTOR ${lost}\n${plan && planText(plan)}`);
  return plan;
}

/** Runs a step of a plan with the code of its command. */
export async function runStep(
  machine: Machine,
  system: NodeSystem,
  { args: [command, ...args] }: Step,
): Promise<void> {
  if (command === "rejoin") {
    await salvageSuperseded(machine.config, system);
    const kept = await rejoin(DIRECTORIES, system);
    const { replication, store } = await machine.image();
    const moved = [...store].map(([name, bytes]) => [`${kept}/${name}`, bytes] as const);
    await machine.mount({ replication: new Map([...replication, ...moved]), store: new Map() });
    return;
  }
  if (command !== "recover") throw new Error(`the plan has the step ${command}`);
  const { yes = false, lost, from, keep } = parseArgs({ args, options: RECOVER_FLAGS }).values;
  const loaded = { config: machine.config } as LoadedConfig;
  const declared =
    lost === undefined
      ? undefined
      : await declareLost(loaded, { yes, from, keep, lost: lost.split(",") }, system);
  await forceVoter(loaded, yes, declared, system);
}

import { GRAPH_KIND } from "../database/wiring/graph-kind.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import { OWN_KIND, ownKind } from "../wiring/kinds/own.ts";
import type { StateKind } from "../wiring/kinds/state-kind.ts";

/** The kind of a state machine that an application passes in. */
export function kindOf(machine: StateMachine): StateKind {
  const { stateKind } = machine;
  // Release 0.4.0 recorded every state machine with this method as a graph.
  const formerNames = has(machine, "getNode") ? [GRAPH_KIND.name] : [];
  if (typeof stateKind === "object" && stateKind !== null)
    return { ...ownKind(stateKind), formerNames };
  const isGraph = stateKind === "graph";
  const kind: StateKind = isGraph ? GRAPH_KIND : { ...undeclaredKind(machine), formerNames };
  const runsUserCode = !has(machine, "writerPort") && !(isGraph && has(machine, "writeOffline"));
  const skipEntry = runsUserCode ? undefined : GRAPH_KIND.unsupported.skipEntry;
  const commandRules = machine.commandRules === "none" ? undefined : GRAPH_KIND.commandRules;
  // The commands of a built-in store carry their preconditions.
  const hasGuards = !runsUserCode || machine.commandRules === "graph";
  const salvageReplay = hasGuards ? undefined : kind.unsupported.salvageReplay;
  const unsupported = { ...kind.unsupported, skipEntry, salvageReplay };
  return { ...kind, runsUserCode, commandRules, unsupported };
}

function undeclaredKind({ regions, commandRules }: StateMachine): StateKind {
  const { name: peerName, regionDeps, storeFile } = GRAPH_KIND;
  if (regions === undefined)
    return { ...OWN_KIND, storeFile, ...(commandRules === "graph" && { peerName }) };
  const unsupported = { ...OWN_KIND.unsupported, multi_region: undefined };
  return { ...OWN_KIND, storeFile, peerName, unsupported, regionDeps };
}

function has(machine: StateMachine, member: string): boolean {
  return Reflect.get(machine, member) !== undefined;
}

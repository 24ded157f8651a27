import type { Entry } from "../../replication/ports/index.js";
import type { AnyDefinition } from "../application-state.js";
import { rejectionOf } from "../definition.js";
import type { MachineState } from "../machine-state.js";
import { CommandException } from "../user-error.js";
import { Draft } from "./draft.js";

/** The unit of cost is one value that a draft copies. */
const TRIAL_COST = 20;
const REBUILD_COST_MIN = 20_000;
const REBUILT_BYTES_PER_COST = 20;
const SITES_MAX = 1_000;

/**
 * SM-27: after an exception, commands are first tried on a draft of the state. One that throws at
 * the same place has then changed nothing, and needs no rebuild. Trials end once they have cost
 * about as much as a rebuild without preventing one.
 */
export class Trials<State extends object> {
  /** What trials may still cost. There are none unless it is positive. */
  budget = 0;
  readonly #definition: AnyDefinition<State>;
  /** Where commands threw on the real state. Another exception may be an artefact of the draft. */
  readonly #sites = new Set<string>();
  #rebuildCost = 0;

  constructor(definition: AnyDefinition<State>) {
    this.#definition = definition;
  }

  /** @param bytes - the size of the snapshot and the entries from which the state was rebuilt */
  onRebuilt(thrown: unknown, bytes: number): void {
    if (this.#sites.size === SITES_MAX) this.#sites.clear();
    this.#sites.add(siteOf(thrown));
    this.#rebuildCost = REBUILD_COST_MIN + bytes / REBUILT_BYTES_PER_COST;
    this.budget = this.#rebuildCost;
  }

  /** @returns the exception that applying the entry would throw, if the trial shows it */
  run(state: MachineState<State>, entry: Entry): CommandException | undefined {
    const call = state.callOf(entry);
    if (call === undefined) return undefined;
    const draft = new Draft(this.budget - TRIAL_COST);
    try {
      this.#definition.apply(draft.of(state.application.value), ...call);
    } catch (thrown) {
      if (draft.budget >= 0 && !rejectionOf(thrown) && this.#isKnown(thrown)) {
        this.budget = this.#rebuildCost;
        return new CommandException(thrown, entry.index);
      }
    }
    this.budget = draft.budget;
    return undefined;
  }

  #isKnown(thrown: unknown): boolean {
    const { name, message, cause } = Object(thrown);
    // A proxy cannot be cloned and has no private fields, and the application may wrap that error.
    const isArtefact = /clone|private|receiver|proxy/i.test(
      `${name} ${message} ${Object(cause).message}`,
    );
    const site = siteOf(thrown);
    return !isArtefact && site !== "" && this.#sites.has(site);
  }
}

/** The class and source position of an error; empty if it has none. */
function siteOf(thrown: unknown): string {
  if (typeof thrown === "string") return thrown;
  const { name, stack } = Object(thrown);
  const position = /^\s+at .*?([^\s(]+:\d+:\d+)\)?$/m.exec(String(stack))?.[1];
  return position === undefined ? "" : `${name} ${position}`;
}

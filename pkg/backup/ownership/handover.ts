import type { Cancel, Logger, Timers } from "../../runtime/index.ts";
import type { Catalog } from "../catalog.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { handoverName } from "../names.ts";
import type { ClaimFile } from "./claim-file.ts";
import {
  EMPTY_NODE,
  type OwnershipEffect,
  type OwnershipEvent,
  type OwnershipInput,
  type OwnershipState,
  startingState,
} from "./core/state.ts";
import { stepOwnership } from "./core/step.ts";
import { HandoverRecords, type RecordDeps } from "./handover-records.ts";

/** A standalone node that an instance on an empty disk may replace. */
export interface Claimant {
  /** The id of its disk. */
  readonly id: string;
  readonly file: ClaimFile;
}

export interface HandoverDeps extends RecordDeps {
  readonly timers: Timers;
  readonly logger: Logger;
}

const EVENTS: Record<OwnershipEvent, readonly ["info" | "warn", string, string]> = {
  awaited: ["info", "backup_awaited", "Waiting until the backup's writer hands it over or stops"],
  silent: [
    "warn",
    "backup_owner_silent",
    "The backup's writer does not respond, and is presumed to have stopped. This node lacks any writes that it did not upload; if it still runs, stop it",
  ],
  handover: [
    "warn",
    "backup_handover",
    "Another instance with this NORNICDB_BACKUP_URL takes the backup over, so this node refuses writes. If this is no redeployment, stop that instance before it writes",
  ],
  resuming: [
    "info",
    "backup_resumed",
    "No other instance has written; this node claims the backup",
  ],
  replaced: [
    "warn",
    "backup_taken_over",
    "Another instance has written to the backup, and this node accepts no more writes",
  ],
};

/** Connects the ownership state machine to the store, the claim file and the log. */
export class Handover {
  state: OwnershipState;
  readonly #deps: HandoverDeps;
  readonly #file: ClaimFile | undefined;
  readonly #records: HandoverRecords;
  #holdMs = 0;
  /** Undefined unless the node is being watched for requests. */
  #timer: Cancel | undefined;
  #heartbeatAtMs = 0;

  /** @param claimant - undefined for an empty node that has yet to restore */
  constructor(deps: HandoverDeps, claimant: Claimant | undefined) {
    const claim = claimant?.file.read();
    this.#deps = deps;
    this.#file = claimant?.file;
    this.state = claimant === undefined ? EMPTY_NODE : startingState(claim);
    this.#records = new HandoverRecords(
      deps,
      (_, writer) => writer !== undefined && writer === claimant?.id,
    );
  }

  async survey(isNeeded = false): Promise<Catalog> {
    const { survey, catalog } = await this.#records.survey();
    this.#holdMs = survey.holdMs;
    await this.input({ kind: "surveyed", survey, isNeeded });
    if (this.state.phase.name === "owner") this.#records.forgetManifest();
    return catalog;
  }

  /** Only `requested` can arrive while the effects of another input run, and is then repeated. */
  async input(input: OwnershipInput): Promise<void> {
    const { effects, ...next } = stepOwnership(this.state, input);
    for (const effect of effects) {
      const running = this.#perform(effect);
      if (running !== undefined) await running;
    }
    this.state = next;
  }

  #perform(effect: OwnershipEffect): Promise<void> | undefined {
    const { logger, repository } = this.#deps;
    switch (effect.kind) {
      case "probe":
        return this.#records.signal("probe");
      case "request":
        return this.#records.write(handoverName(effect.timeline, "requested"), {
          holdMs: this.#holdMs,
        });
      case "release":
        return this.#records.write(handoverName(effect.timeline, "released"));
      case "saveClaim":
        // A full disk must not prevent the node's replacement. The file matters only after a restart.
        return this.#file?.write(effect.claim).catch(() => {});
      case "removeClaim":
        return this.#file?.remove();
      case "log":
        logger.log(...EVENTS[effect.event], {
          url: repository.store.url,
          timeline: effect.timeline,
        });
        return undefined;
    }
  }

  /**
   * Looks for requests and sends heartbeats, apart from the archiver's rounds, which can be an hour
   * apart or busy with a snapshot.
   */
  watch(ownerPollMs: () => number, onRequest: () => void): void {
    const isOwner = this.state.phase.name === "owner";
    const delayMs = isOwner ? ownerPollMs() : BACKUP_LIMITS.ownerCheckMs;
    this.#timer = this.#deps.timers.after(delayMs, async () => {
      // The rounds report an unavailable store.
      await this.#poll(onRequest).catch(() => {});
      if (this.#timer !== undefined) this.watch(ownerPollMs, onRequest);
    });
  }

  close(): void {
    this.#timer?.();
    this.#timer = undefined;
  }

  async #poll(onRequest: () => void): Promise<void> {
    const { clock } = this.#deps;
    const { phase } = this.state;
    const isHolder = "timeline" in phase || (phase.name === "claiming" && phase.wasOwner);
    // An owner responds to probes in its rounds.
    if (isHolder && phase.name !== "owner" && clock.monotonicMs() >= this.#heartbeatAtMs) {
      await this.#records.signal("heartbeat");
      this.#heartbeatAtMs = clock.monotonicMs() + BACKUP_LIMITS.heartbeatMs;
    }
    if (phase.name !== "owner" && phase.name !== "activating") return;
    const { timeline } = phase;
    const holdMs = await this.#records.readRequest(timeline);
    if (holdMs === undefined || this.#timer === undefined) return;
    await this.input({ kind: "requested", timeline, untilMs: clock.monotonicMs() + holdMs });
    onRequest();
    await this.#records.write(handoverName(timeline, "accepted"));
  }
}

import type { Term } from "../../../base/index.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { RaftState } from "../core/state.ts";
import type { RaftTiming } from "../mode-deps.ts";

export interface DiskRenewalDeps {
  readonly renewDiskId?: (() => Promise<string>) | undefined;
  readonly timing: RaftTiming;
  readonly logger: Logger;
}

/** A leader that lasts this many election timeouts has a quorum without this node (RA-23). */
const LEADER_CONTACT_ELECTIONS = 2;

/**
 * RA-47: gives a new disk id to a node that lost acknowledged entries, so that the leader replaces
 * it like a wiped member. The old id's vote is then gone for good, so the node first waits for
 * evidence that the others can commit the replacement.
 */
export class DiskRenewal {
  readonly #deps: DiskRenewalDeps;
  readonly #onRenewed: (disk: string) => void;
  #firstContact: { readonly term: Term; readonly tick: number } | undefined;
  #renewing: Promise<void> | undefined;

  constructor(deps: DiskRenewalDeps, onRenewed: (disk: string) => void) {
    this.#deps = deps;
    this.#onRenewed = onRenewed;
  }

  tick({ lost, leader, hard, lastLeaderAt }: RaftState): void {
    const { renewDiskId, timing } = this.#deps;
    if (!lost || leader === null || this.#renewing !== undefined || renewDiskId === undefined) {
      this.#firstContact = undefined;
      return;
    }
    if (this.#firstContact?.term !== hard.term)
      this.#firstContact = { term: hard.term, tick: lastLeaderAt };
    const contactMs = (lastLeaderAt - this.#firstContact.tick) * timing.tickMs;
    if (contactMs < LEADER_CONTACT_ELECTIONS * timing.electionMs) return;
    this.#firstContact = undefined;
    this.#renewing = renewDiskId()
      .then(this.#onRenewed, (error: unknown) => {
        const text = "[raft] Cannot store a new disk id; retrying";
        this.#deps.logger.log("error", "log_lost", text, { reason: String(error) });
      })
      .finally(() => {
        this.#renewing = undefined;
      });
  }

  async close(): Promise<void> {
    await this.#renewing;
  }
}

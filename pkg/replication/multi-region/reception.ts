import type { RegionId } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import type {
  FormatInfo,
  PeerMessage,
  PeerPayload,
  Promotion,
  RegionInfo,
} from "../ports/index.js";
import type { ChangesAnswer, ChangesMessage } from "./core/index.js";
import {
  type RegionAgreement,
  type RegionRemarks,
  readChangesFrame,
  readRemarks,
  toAnswerFrame,
} from "./wire/index.js";

export interface ReceptionParts {
  facts(): RegionInfo | undefined;
  isLeading(): boolean;
  /** Passes the request to the streamer. */
  take(message: ChangesMessage): Promise<ChangesAnswer>;
  /** Reports the promotion that the sender knows. */
  promoted(promotion: Promotion | undefined): void;
  /** The format level of this node's state machine. */
  format(): FormatInfo | undefined;
  /** The format levels that all members of this region support. */
  surveyFormat(): Promise<FormatInfo>;
  /** Reports that the sending region has reached this format level. */
  followFormat(level: number): void;
  /** Logs a settings mismatch, once per distinct reason. */
  note(region: RegionId, reason: string): void;
}

/** Authenticates and checks requests from other regions before they reach the streamer. */
export class Reception {
  readonly #parts: ReceptionParts;
  readonly #heard = new Map<RegionId, number>();
  readonly #objections = new Map<RegionId, string>();

  constructor(parts: ReceptionParts) {
    this.#parts = parts;
  }

  /** The region's own sequence number as it last reported to this node, if ever. */
  heard(region: RegionId): number | undefined {
    return this.#heard.get(region);
  }

  /** The settings mismatch for which the region's changes are refused, if any. */
  objection(region: RegionId): string | undefined {
    return this.#objections.get(region);
  }

  /**
   * @param from - the caller's authenticated name, `region.node`
   * @throws ReplicationError `INVALID` naming the bad field
   */
  async handle(from: string, payload: PeerPayload): Promise<PeerMessage> {
    const message = readChangesFrame(payload);
    if (!from.startsWith(`${message.from}.`)) {
      const text = `${from} speaks for region "${message.from}", of which it is no node`;
      throw new ReplicationError("INVALID", text, { field: "region_changes.from" });
    }
    const remarks = readRemarks(payload);
    const answer = await this.#answer(message, remarks);
    const { format, surveyFormat } = this.#parts;
    return toAnswerFrame(answer, remarks.survey ? await surveyFormat() : format());
  }

  async #answer(
    message: ChangesMessage,
    { agreement, promotion, format }: RegionRemarks,
  ): Promise<ChangesAnswer> {
    const facts = this.#parts.facts();
    if (facts !== undefined && this.#parts.isLeading() && facts.known.has(message.from)) {
      this.#heard.set(message.from, message.contains.get(message.from) ?? 0);
      this.#parts.promoted(promotion);
      if (format !== undefined) this.#parts.followFormat(format.level);
      if (this.#disagrees(message.from, facts, agreement)) {
        return { kind: "refused", reason: "settings" };
      }
    }
    return this.#parts.take(message);
  }

  /** MR-49: regions that merge under different settings would diverge permanently. */
  #disagrees(region: RegionId, facts: RegionInfo, theirs: RegionAgreement | undefined): boolean {
    const reason = theirs && difference(facts, theirs);
    if (reason === undefined) this.#objections.delete(region);
    else if (this.#objections.get(region) !== reason) {
      this.#objections.set(region, reason);
      this.#parts.note(region, reason);
    }
    return reason !== undefined;
  }
}

function difference(
  { self, others, strategy }: RegionInfo,
  theirs: RegionAgreement,
): string | undefined {
  if (theirs.strategy !== strategy) {
    return `NORNICDB_CLUSTER_CONFLICT_STRATEGY is ${theirs.strategy} there and ${strategy} here`;
  }
  const [here, there] = [[self, ...others], theirs.regions].map((all) =>
    [...all].sort().join(", "),
  );
  if (here === there) return undefined;
  return `its regions are ${there}; here they are ${here} (NORNICDB_CLUSTER_REMOTE_REGIONS)`;
}

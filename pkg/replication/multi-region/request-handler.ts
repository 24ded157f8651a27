import type { RegionId } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type {
  FormatInfo,
  PeerMessage,
  PeerPayload,
  Promotion,
  RegionInfo,
} from "../ports/index.ts";
import { type Disagreement, findDisagreement } from "./agreement.ts";
import type { ChangesMessage, ChangesResponse } from "./core/index.ts";
import type { Leadership } from "./leadership.ts";
import type { RegionReply } from "./links.ts";
import {
  type MessageMetadata,
  type RegionAgreement,
  readChangesFrame,
  readMetadata,
  toResponseFrame,
} from "./wire/index.ts";

export interface RequestHandlerDeps {
  info(): RegionInfo | undefined;
  leadership(): Leadership | undefined;
  /** Passes another region's changes to the streaming protocol and returns its response. */
  take(message: ChangesMessage): Promise<ChangesResponse>;
  /** Called with the latest promotion that the sender knows. */
  promoted(promotion: Promotion | undefined): void;
  /** This node's format level. */
  format(): FormatInfo | undefined;
  /** Returns the format level in effect and the highest that all members of this region support. */
  surveyFormat(): Promise<FormatInfo>;
  /** Called with the sending region's format level, so that this region can upgrade to it. */
  followFormat(level: number): void;
  /** Logs a settings mismatch, once per distinct reason. */
  note(region: RegionId, reason: string): void;
}

/** Authenticates and validates the requests of other regions. */
export class RequestHandler {
  readonly #deps: RequestHandlerDeps;
  readonly #reported = new Map<RegionId, number>();
  readonly #objections = new Map<RegionId, Disagreement | undefined>();
  readonly #agreements = new Map<RegionId, RegionAgreement>();

  constructor(deps: RequestHandlerDeps) {
    this.#deps = deps;
  }

  /** The sequence number of a region's latest change, as it last reported it to this node. */
  reportedSeq(region: RegionId): number | undefined {
    return this.#reported.get(region);
  }

  /** How the region's settings differ from the local ones, if they do. */
  objection(region: RegionId): string | undefined {
    return this.#objections.get(region)?.reason;
  }

  /**
   * Handles one request from another region.
   * @param from - the caller's authenticated name, of the form `<region>.<node>`
   * @throws ReplicationError `INVALID` naming the bad field
   */
  async handle(from: string, payload: PeerPayload): Promise<PeerMessage> {
    const message = readChangesFrame(payload);
    if (!from.startsWith(`${message.from}.`)) {
      const text = `${from} speaks for region "${message.from}", of which it is no node`;
      throw new ReplicationError("INVALID", text, { field: "region_changes.from" });
    }
    const metadata = readMetadata(payload);
    const reply = await this.#respond(message, metadata);
    const { format, surveyFormat } = this.#deps;
    return toResponseFrame(reply.answer, metadata.survey ? await surveyFormat() : format(), reply);
  }

  async #respond(
    message: ChangesMessage,
    { agreement, promotion, format, survey, history, query }: MessageMetadata,
  ): Promise<RegionReply> {
    const { from, contains } = message;
    const info = this.#deps.info();
    const leadership = this.#deps.leadership();
    if (info === undefined || leadership === undefined || !info.known.has(from))
      return { answer: await this.#deps.take(message) };
    if (query === undefined) this.#reported.set(from, contains.get(from) ?? 0);
    this.#deps.promoted(promotion);
    if (format !== undefined) this.#deps.followFormat(format.level);
    if (this.#isRefused(message, info, agreement))
      return { answer: { kind: "refused", reason: "settings" } };
    const isReadmission = query?.kind === "readmit" && query.region === from;
    if (info.lost.has(from) && !isReadmission)
      return { answer: { kind: "refused", reason: "lost" } };
    const accepted = { kind: "accepted", have: info.have, learned: false } as const;
    if (survey) return { answer: accepted };
    const { gate } = leadership;
    if (query === undefined)
      return { answer: await gate.take(message, history), history: gate.reportFor(from) };
    try {
      const result = await leadership.respond(from, query);
      return { answer: accepted, result, history: gate.reportFor(from, query.kind === "report") };
    } catch (error) {
      return { answer: { kind: "failed" }, result: (error as Error).message };
    }
  }

  #isRefused(
    message: ChangesMessage,
    info: RegionInfo,
    theirs: RegionAgreement | undefined,
  ): boolean {
    const { from } = message;
    if (theirs !== undefined) this.#agreements.set(from, theirs);
    const found = findDisagreement(info, message, this.#agreements);
    const before = this.#objections.get(from);
    this.#objections.set(from, found);
    if (!found?.isRefused) return false;
    if (!before?.isRefused || before.reason !== found.reason) this.#deps.note(from, found.reason);
    return true;
  }
}

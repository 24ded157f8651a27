import { isSafeCount, parseRegionId, type RegionId, unreachable } from "../../../base/index.ts";
import {
  type FormatInfo,
  MessageType,
  type PeerMessage,
  type PeerPayload,
  type Promotion,
  toFormat,
} from "../../ports/index.ts";
import { PayloadFields } from "../../wire/index.ts";
import type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "../core/index.ts";
import type { HistoryReport } from "../history/report.ts";
import {
  historyPayload,
  type PeerQuery,
  readHistory,
  readQuery,
  readRegion,
} from "./history-wire.ts";
import { REGION_WIRE_LIMITS } from "./limits.ts";

const { regionsMax, changesMax, addressLengthMax } = REGION_WIRE_LIMITS;

/** The settings that must match in all regions. */
export interface RegionAgreement {
  readonly strategy: string;
  /** All regions, sorted. */
  readonly regions: readonly RegionId[];
}

export interface MessageMetadata {
  readonly agreement?: RegionAgreement | undefined;
  readonly promotion?: Promotion | undefined;
  readonly format?: FormatInfo | undefined;
  /**
   * If true, the response must report the format level that the responder's whole region supports,
   * not only that of the responding node.
   */
  readonly survey?: boolean | undefined;
  readonly history?: HistoryReport | undefined;
  readonly query?: PeerQuery | undefined;
}

/** The fields of a response besides its answer. */
export interface ResponseExtras {
  readonly history?: HistoryReport | undefined;
  /** The result of the request's query, or the cause if the response is `failed`. */
  readonly result?: unknown;
}

/** Each change is sent verbatim, as encoded by the region that wrote it. */
export function toChangesFrame(
  { from, contains, runs }: ChangesMessage,
  { agreement, promotion, format, survey, history, query }: MessageMetadata = {},
): PeerMessage {
  const payload = {
    from,
    contains: [...contains],
    runs: runs.map(({ origin, firstSeq, texts }) => [origin, firstSeq, texts]),
    ...(agreement === undefined ? {} : { agreement: { ...agreement } }),
    ...(promotion === undefined ? {} : { promotion: { ...promotion } }),
    ...(format === undefined ? {} : { format: { ...format } }),
    ...(survey === true ? { survey } : {}),
    ...(history === undefined ? {} : { history: historyPayload(history) }),
    ...(query === undefined ? {} : { query: query as PeerPayload }),
  };
  return { type: MessageType.regionChanges, payload };
}

/**
 * Decodes the metadata of a request.
 * @throws ReplicationError `INVALID` naming the bad field
 */
export function readMetadata(payload: PeerPayload): MessageMetadata {
  const fields = new PayloadFields(payload, "region_changes");
  return {
    agreement: readAgreement(fields),
    promotion: readPromotion(fields),
    ...(fields.value("format") === undefined ? {} : { format: toFormat(fields.value("format")) }),
    ...(fields.value("survey") === true ? { survey: true } : {}),
    history: readHistory(fields),
    query:
      fields.value("query") === undefined
        ? undefined
        : readQuery(fields.fields("query"), readRegion(fields, "from")),
  };
}

/** @throws ReplicationError `INVALID` naming the bad field */
export function readResponseExtras(payload: PeerPayload): ResponseExtras {
  const fields = new PayloadFields(payload, "region_changes_response");
  return { history: readHistory(fields), result: fields.value("result") };
}

/**
 * Decodes the format levels in a response: those of the responding node or, if the request set
 * `survey`, those of its whole region.
 */
export function readResponseFormat(payload: PeerPayload): FormatInfo {
  return toFormat(new PayloadFields(payload, "region_changes_response").value("format"));
}

function readAgreement(all: PayloadFields): RegionAgreement | undefined {
  if (all.value("agreement") === undefined) return undefined;
  const fields = all.fields("agreement");
  const regions = fields.list("regions", regionsMax).map((region) => {
    const id = typeof region === "string" ? parseRegionId(region) : undefined;
    if (id === undefined) throw fields.bad("regions", "regions' names");
    return id;
  });
  return { strategy: fields.text("strategy", 64), regions };
}

function readPromotion(all: PayloadFields): Promotion | undefined {
  if (all.value("promotion") === undefined) return undefined;
  const fields = all.fields("promotion");
  const epoch = fields.count("epoch");
  if (epoch === 0) throw fields.bad("epoch", "a positive integer");
  return { region: readRegion(fields, "region"), epoch };
}

/**
 * Decodes a request that carries another region's changes.
 * @throws ReplicationError `INVALID` naming the bad field
 */
export function readChangesFrame(payload: PeerPayload): ChangesMessage {
  const fields = new PayloadFields(payload, "region_changes");
  const runs = fields.list("runs", regionsMax).map((run) => readRun(fields, run));
  const count = runs.reduce((sum, { texts }) => sum + texts.length, 0);
  if (count > changesMax) throw fields.bad("runs", `at most ${changesMax} changes`);
  return { from: readRegion(fields, "from"), contains: readVector(fields, "contains"), runs };
}

export function toResponseFrame(
  answer: ChangesResponse,
  format?: FormatInfo,
  { history, result }: ResponseExtras = {},
): PeerMessage {
  const payload = {
    ...responsePayload(answer),
    ...(format === undefined ? {} : { format: { ...format } }),
    ...(history === undefined ? {} : { history: historyPayload(history) }),
    ...(result === undefined ? {} : { result: result as PeerPayload }),
  };
  return { type: MessageType.regionChangesResponse, payload };
}

function responsePayload(answer: ChangesResponse): { readonly [field: string]: PeerPayload } {
  switch (answer.kind) {
    case "accepted":
      return { kind: "taken", have: [...answer.have], learned: answer.learned };
    case "gap":
      return { kind: "gap", have: [...answer.have], missing: [...answer.missing] };
    case "missing_dependency":
      return { kind: "early", have: [...answer.have], missing: [...answer.missing] };
    case "busy":
      return { kind: answer.kind, have: [...answer.have] };
    case "failed":
      return { kind: answer.kind };
    case "not_leader":
      return { kind: answer.kind, leader: answer.leader };
    case "refused":
      return { kind: answer.kind, reason: answer.reason };
    default:
      return unreachable(answer);
  }
}

const KINDS = ["taken", "gap", "early", "busy", "failed", "not_leader", "refused"] as const;

/**
 * Decodes another region's response to a request with changes.
 * @throws ReplicationError `INVALID` naming the bad field
 */
export function readResponseFrame(payload: PeerPayload): ChangesResponse {
  const fields = new PayloadFields(payload, "region_changes_response");
  const kind = fields.oneOf("kind", KINDS);
  switch (kind) {
    case "taken":
      return {
        kind: "accepted",
        have: readVector(fields, "have"),
        learned: fields.flag("learned"),
      };
    case "gap":
    case "early":
      return {
        kind: kind === "gap" ? kind : "missing_dependency",
        have: readVector(fields, "have"),
        missing: readVector(fields, "missing"),
      };
    case "busy":
      return { kind, have: readVector(fields, "have") };
    case "failed":
      return { kind };
    case "not_leader": {
      const isNamed = fields.value("leader") !== null;
      return { kind, leader: isNamed ? fields.text("leader", addressLengthMax) : null };
    }
    case "refused":
      return { kind, reason: fields.oneOf("reason", ["stranger", "lost", "settings", "history"]) };
    default:
      return unreachable(kind);
  }
}

function readVector(fields: PayloadFields, name: string): Vector {
  const vector = new Map<RegionId, number>();
  for (const pair of fields.list(name, regionsMax)) {
    const [region, seq] = Array.isArray(pair) ? (pair as readonly PeerPayload[]) : [];
    const id = typeof region === "string" ? parseRegionId(region) : undefined;
    if (id === undefined || !isSafeCount(seq)) throw fields.bad(name, "regions, each with a count");
    if (vector.has(id)) throw fields.bad(name, "each region once");
    vector.set(id, seq);
  }
  return vector;
}

function readRun(fields: PayloadFields, run: PeerPayload): ChangesRun {
  const [region, firstSeq, texts] = Array.isArray(run) ? (run as readonly PeerPayload[]) : [];
  const origin = typeof region === "string" ? parseRegionId(region) : undefined;
  if (origin === undefined || !isSafeCount(firstSeq) || firstSeq === 0 || !Array.isArray(texts)) {
    throw fields.bad("runs", "lists of a region, its first change's number, and changes");
  }
  if (texts.length === 0 || !texts.every(isChange)) {
    throw fields.bad("runs", "changes, each a single-line string");
  }
  return { origin, firstSeq, texts: texts as readonly string[] };
}

/** A newline would split the change in two in the receiver's log entry. */
function isChange(text: unknown): boolean {
  return typeof text === "string" && text !== "" && !text.includes("\n");
}

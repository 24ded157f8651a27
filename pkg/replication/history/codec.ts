import type { JsonValue } from "../../base/index.ts";
import type { PeerPayload } from "../ports/index.ts";
import { PayloadFields } from "../wire/index.ts";
import type { HistoryReport } from "./conflict.ts";
import { CAUSES, type History, type Origin, TIMELINES_MAX, type Timeline } from "./history.ts";

const ID_LENGTH_MAX = 64;
const LOST_MAX = 1_024;

export function encodeHistory({ origin, timelines, last }: History): JsonValue {
  return {
    origin: origin && { id: origin.id, first: origin.first, final: origin.isFinal },
    timelines: timelines.map(({ first, term, id, writer, cause, lost, code }) => ({
      first,
      term,
      id,
      writer,
      cause,
      ...(lost && { lost }),
      ...(code && { code: { id: code.id, applied: code.applied } }),
    })),
    last,
  };
}

/** @throws ReplicationError `INVALID` naming the field */
export function decodeHistory(value: PeerPayload | undefined): History {
  const fields = new PayloadFields(value, "history");
  const timelines = fields.list("timelines", TIMELINES_MAX).map(decodeTimeline);
  if (timelines.some(({ first }, at) => first <= (timelines[at - 1]?.first ?? 0))) {
    throw fields.bad("timelines", "in ascending order");
  }
  const origin = fields.value("origin") === null ? null : decodeOrigin(fields.fields("origin"));
  return { origin, timelines, last: fields.count("last") };
}

function decodeOrigin(fields: PayloadFields): Origin {
  return {
    id: fields.text("id", ID_LENGTH_MAX),
    first: fields.count("first"),
    isFinal: fields.flag("final"),
  };
}

function decodeTimeline(value: PeerPayload): Timeline {
  const fields = new PayloadFields(value, "history.timelines");
  const code = fields.value("code") === undefined ? undefined : fields.fields("code");
  return {
    first: fields.count("first"),
    term: fields.count("term"),
    id: fields.value("id") === null ? null : fields.text("id", ID_LENGTH_MAX),
    writer: fields.value("writer") === null ? null : fields.nodeId("writer"),
    cause: fields.oneOf("cause", CAUSES),
    ...(fields.value("lost") !== undefined && {
      lost: fields
        .list("lost", LOST_MAX)
        .map((id) => new PayloadFields({ id }, "lost").nodeId("id")),
    }),
    ...(code && { code: { id: code.text("id", ID_LENGTH_MAX), applied: code.count("applied") } }),
  };
}

export function encodeFence(fence: History | undefined): { readonly fence?: JsonValue } {
  return fence === undefined ? {} : { fence: encodeHistory(fence) };
}

export function decodeFence(fields: PayloadFields): { readonly fence?: History } {
  const fence = fields.value("fence");
  return fence === undefined ? {} : { fence: decodeHistory(fence) };
}

export function encodeReport({
  history,
  commit,
  term,
  leads,
  lastWrite,
  fence,
}: HistoryReport): JsonValue {
  return {
    history: encodeHistory(history),
    commit,
    term,
    leads,
    last_write: lastWrite,
    ...encodeFence(fence),
  };
}

/** @throws ReplicationError `INVALID` naming the field */
export function decodeReport(value: PeerPayload): HistoryReport {
  const fields = new PayloadFields(value, "history_report");
  return {
    history: decodeHistory(fields.value("history")),
    commit: fields.count("commit"),
    term: fields.count("term"),
    leads: fields.flag("leads"),
    lastWrite: fields.value("last_write") === null ? null : fields.count("last_write"),
    ...decodeFence(fields),
  };
}

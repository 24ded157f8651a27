import type { LeaseRecord, LeaseResponse, PeerMessage } from "../../ports/index.ts";
import { MessageType } from "../../ports/index.ts";
import { PayloadFields } from "../../wire/index.ts";
import type { LeaseRequest } from "../lease.ts";
import { nodeIds } from "../stored-lease.ts";

/**
 * A request to the witness: change the lease, read the lease record, or wait for the record to
 * change.
 */
export type WitnessRequest =
  | LeaseRequest
  /** With `rehearsal`, the witness first tests its disk. */
  | { readonly kind: "read"; readonly rehearsal?: true }
  /** Long poll: answered as soon as the record differs from `known`, or after `waitMs`. */
  | { readonly kind: "wait"; readonly known: LeaseRecord; readonly waitMs: number };

const KINDS = ["acquire", "renew", "in_sync", "release", "read", "wait"] as const;

export function requestMessage(request: WitnessRequest): PeerMessage {
  if (request.kind === "wait") {
    return { type: MessageType.lease, payload: { ...request, known: { ...request.known } } };
  }
  return { type: MessageType.lease, payload: { ...request } };
}

/**
 * Decodes a node's request to the witness.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toRequest(message: PeerMessage): WitnessRequest {
  const fields = new PayloadFields(message.payload, "lease");
  const kind = fields.oneOf("kind", KINDS);
  switch (kind) {
    case "acquire":
      return {
        kind,
        candidate: fields.nodeId("candidate"),
        epoch: fields.term("epoch"),
        inSync: nodeIds(fields, "inSync"),
        ttlMs: fields.count("ttlMs"),
        force: fields.value("force") === undefined ? false : fields.flag("force"),
        ...(fields.value("ifEpoch") === undefined ? {} : { ifEpoch: fields.term("ifEpoch") }),
        ...(fields.value("ifInSync") === undefined
          ? {}
          : { ifInSync: nodeIds(fields, "ifInSync") }),
      };
    case "renew":
      return { kind, ...holderAndEpoch(fields), ttlMs: fields.count("ttlMs") };
    case "in_sync":
      return { kind, ...holderAndEpoch(fields), inSync: nodeIds(fields, "inSync") };
    case "release":
      return { kind, ...holderAndEpoch(fields) };
    case "read":
      return fields.value("rehearsal") === true ? { kind, rehearsal: true } : { kind };
    case "wait":
      return { kind, known: toLeaseRecord(fields.fields("known")), waitMs: fields.count("waitMs") };
  }
}

function holderAndEpoch(fields: PayloadFields) {
  return { holder: fields.nodeId("holder"), epoch: fields.term("epoch") };
}

export function responseMessage({ ok, record }: LeaseResponse): PeerMessage {
  return { type: MessageType.leaseResponse, payload: { ok, ...record } };
}

/**
 * Decodes the witness's response.
 * @throws ReplicationError `INVALID` naming the field
 */
export function toResponse(message: PeerMessage): LeaseResponse {
  const fields = new PayloadFields(message.payload, "leaseResponse");
  return { ok: fields.flag("ok"), record: toLeaseRecord(fields) };
}

function toLeaseRecord(fields: PayloadFields): LeaseRecord {
  return {
    epoch: fields.term("epoch"),
    holder: fields.value("holder") === null ? null : fields.nodeId("holder"),
    inSync: nodeIds(fields, "inSync"),
    held: fields.flag("held"),
  };
}

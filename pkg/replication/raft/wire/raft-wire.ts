import {
  invertNames,
  NO_POSITION,
  type NodeId,
  type Position,
  toLogIndex,
  toTerm,
} from "../../../base/index.ts";
import { UNREADY_CHARS_MAX } from "../../health/member-readiness.ts";
import { MessageType, type PeerMessage, type PeerPayload } from "../../ports/index.ts";
import { badField, PayloadFields } from "../../wire/index.ts";
import type {
  AppendResponse,
  HeartbeatResponse,
  RaftMessage,
  VoteRefusal,
  VoteRequest,
  VoteResponse,
} from "../messages.ts";
import { toEntries, toWireEntries } from "./entries.ts";
import { WIRE_LIMITS } from "./limits.ts";

/**
 * The identity of the sending node. Messages use the wire format of NornicDB, a separate database,
 * which repeats this identity inside the payload.
 */
export interface WireSender {
  readonly id: NodeId;
  /** The advertised address, sent as `leader_addr`. */
  readonly address: string;
}

/** The string sent on the wire for each reason for rejecting a vote. */
const VOTE_REFUSALS: Readonly<Record<VoteRefusal, string>> = {
  log_behind: "behind",
  leader_active: "loyal",
  removed: "removed",
  already_bootstrapped: "founded",
  voted: "voted",
  stale: "stale",
  lost: "lost",
};
const VOTE_REFUSALS_BY_WIRE_NAME = invertNames(VOTE_REFUSALS);

/**
 * Encodes a Raft message. RequestVote, AppendEntries and their responses use NornicDB's wire
 * format; fields that the format lacks are nested under the key `x`.
 */
export function toPeerMessage(body: RaftMessage, sender: WireSender): PeerMessage {
  const { term } = body;
  switch (body.kind) {
    case "vote_request":
      return voteRequest(body, sender);
    case "vote_response":
      return voteResponse(body, sender);
    case "append": {
      const { prevIndex, prevTerm, commit } = body;
      const entries = toWireEntries(body.entries);
      return appendEntries(sender, { term, prevIndex, prevTerm, commit, entries });
    }
    case "heartbeat": {
      const { prevIndex, prevTerm, commit, round, at, disk, promiseMs } = body;
      const x = { round, at, disk, ...(promiseMs !== undefined && { promise_ms: promiseMs }) };
      return appendEntries(sender, { term, prevIndex, prevTerm, commit, entries: null, x });
    }
    case "append_response":
      return appendResponse(body, sender);
    case "heartbeat_response": {
      const { round, at, matchIndex, verified, disk, intact, promise } = body;
      const x = {
        round,
        at,
        verified,
        disk,
        ...(body.diskFull === true ? { full: true } : {}),
        ...(body.stopping && { stopping: true }),
        ...(body.applyDelayMs !== undefined && { apply_delay_ms: body.applyDelayMs }),
        ...(body.unready !== undefined && { unready: body.unready }),
        ...(promise && { promise_ms: promise.ms, election_ms: promise.electionMs }),
      };
      return response({
        term,
        success: intact,
        match_index: matchIndex,
        responder_id: sender.id,
        x,
      });
    }
    case "read_index":
      return {
        type: MessageType.readIndex,
        payload: body.lease ? { term, id: body.id, lease: true } : { term, id: body.id },
      };
    case "read_index_response": {
      const { id, index } = body;
      return { type: MessageType.readIndexResponse, payload: { term, id, index } };
    }
    case "timeout_now":
      return { type: MessageType.timeoutNow, payload: { term } };
    default:
      return { type: MessageType.forget, payload: { term, config_index: body.configIndex } };
  }
}

function voteRequest(body: VoteRequest, sender: WireSender): PeerMessage {
  return {
    type: body.preVote ? MessageType.preVote : MessageType.voteRequest,
    payload: {
      term: body.term,
      candidate_id: sender.id,
      last_log_index: body.lastIndex,
      last_log_term: body.lastTerm,
      x: { for: body.forTerm, transfer: body.transfer, config: body.configIndex },
    },
  };
}

function voteResponse(body: VoteResponse, sender: WireSender): PeerMessage {
  return {
    type: body.preVote ? MessageType.preVoteResponse : MessageType.voteResponse,
    payload: {
      term: body.term,
      vote_granted: body.granted,
      voter_id: sender.id,
      x: {
        for: body.forTerm,
        refusal: body.refusal && VOTE_REFUSALS[body.refusal],
        disk: body.disk,
        ...(body.taskDelayMs !== undefined && { task_delay_ms: body.taskDelayMs }),
      },
    },
  };
}

interface AppendFields {
  readonly term: number;
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commit: number;
  readonly entries: PeerPayload;
  readonly x?: PeerPayload;
}

function appendEntries(sender: WireSender, fields: AppendFields): PeerMessage {
  return {
    type: MessageType.appendEntries,
    payload: {
      term: fields.term,
      leader_id: sender.id,
      leader_addr: sender.address,
      prev_log_index: fields.prevIndex,
      prev_log_term: fields.prevTerm,
      entries: fields.entries,
      leader_commit: fields.commit,
      x: fields.x,
    },
  };
}

function appendResponse(body: AppendResponse, sender: WireSender): PeerMessage {
  const { term, disk } = body;
  if (body.success) {
    return response({
      term,
      success: true,
      match_index: body.matchIndex,
      responder_id: sender.id,
      x: { disk },
    });
  }
  const fields = {
    term,
    success: false,
    match_index: 0,
    conflict_index: body.conflictIndex,
    ...(body.conflictTerm === null ? {} : { conflict_term: body.conflictTerm }),
    responder_id: sender.id,
    x: { disk, prev: body.prevIndex },
  };
  return response(fields);
}

function response(payload: PeerPayload): PeerMessage {
  return { type: MessageType.appendEntriesResponse, payload };
}

type Reader = (from: NodeId, payload: PeerPayload) => RaftMessage;

const READERS: ReadonlyMap<number, Reader> = new Map<number, Reader>([
  [MessageType.voteRequest, (from, payload) => toVoteRequest(from, payload, false)],
  [MessageType.preVote, (from, payload) => toVoteRequest(from, payload, true)],
  [MessageType.voteResponse, (from, payload) => toVoteResponse(from, payload, false)],
  [MessageType.preVoteResponse, (from, payload) => toVoteResponse(from, payload, true)],
  [MessageType.appendEntries, toAppend],
  [MessageType.appendEntriesResponse, toResponse],
  [MessageType.readIndex, (_, payload) => toReadIndex(payload)],
  [MessageType.readIndexResponse, (_, payload) => toReadIndexResponse(payload)],
  [MessageType.timeoutNow, (_, payload) => toTimeoutNow(payload)],
  [MessageType.forget, (_, payload) => toForget(payload)],
]);

/** True for the message types that {@link toRaftMessage} decodes. */
export function isRaftType(type: number): boolean {
  return READERS.has(type);
}

/**
 * Decodes a message from the peer that the transport identified as `from`. Entry payloads are views
 * into the frame.
 * @throws ReplicationError `INVALID` naming the field that is missing, mistyped, out of range or
 * names another sender; the whole message must then be discarded
 */
export function toRaftMessage(from: NodeId, message: PeerMessage): RaftMessage {
  const read = READERS.get(message.type);
  if (read === undefined) throw badField("type", "a Raft message type");
  return read(from, message.payload);
}

/**
 * Returns the fields under `x`, which this implementation adds to NornicDB's wire format; undefined
 * if the message has none.
 */
function extensions(fields: PayloadFields): PayloadFields | undefined {
  return fields.value("x") === undefined ? undefined : fields.fields("x");
}

function checkSender(fields: PayloadFields, name: string, from: NodeId): void {
  if (fields.nodeId(name) !== from) throw fields.bad(name, `the sender, ${from}`);
}

/** Reads a log position. The term must be 0 exactly when the index is 0. */
function readPosition(fields: PayloadFields, indexName: string, termName: string): Position {
  const index = fields.index(indexName);
  const term = fields.term(termName);
  if ((index === 0) !== (term === 0))
    throw fields.bad(termName, `0 exactly when ${indexName} is 0`);
  return { index, term };
}

function diskId(x: PayloadFields | undefined): string {
  return x === undefined ? "" : x.text("disk", WIRE_LIMITS.diskIdLengthMax);
}

function toVoteRequest(from: NodeId, payload: PeerPayload, preVote: boolean): VoteRequest {
  const fields = new PayloadFields(payload, "vote_request");
  checkSender(fields, "candidate_id", from);
  const x = extensions(fields);
  const term = fields.term("term");
  const last = readPosition(fields, "last_log_index", "last_log_term");
  return {
    kind: "vote_request",
    term,
    forTerm: x?.term("for") ?? term,
    preVote,
    transfer: x?.flag("transfer") ?? false,
    lastIndex: last.index,
    lastTerm: last.term,
    configIndex: x?.index("config") ?? NO_POSITION.index,
  };
}

function toVoteResponse(from: NodeId, payload: PeerPayload, preVote: boolean): VoteResponse {
  const fields = new PayloadFields(payload, "vote_response");
  checkSender(fields, "voter_id", from);
  const x = extensions(fields);
  const term = fields.term("term");
  const granted = fields.flag("vote_granted");
  const named = x !== undefined && x.value("refusal") !== null;
  const refusal = named
    ? (VOTE_REFUSALS_BY_WIRE_NAME[x.oneOf("refusal", Object.values(VOTE_REFUSALS))] as VoteRefusal)
    : null;
  if (granted && refusal !== null)
    throw badField("vote_response.x.refusal", "null when the vote is granted");
  const forTerm = x?.term("for") ?? term;
  return {
    kind: "vote_response",
    term,
    forTerm,
    preVote,
    granted,
    refusal,
    disk: diskId(x),
    ...(x?.value("task_delay_ms") !== undefined && { taskDelayMs: x.count("task_delay_ms") }),
  };
}

function toAppend(from: NodeId, payload: PeerPayload): RaftMessage {
  const fields = new PayloadFields(payload, "append");
  checkSender(fields, "leader_id", from);
  const { index: prevIndex, term: prevTerm } = readPosition(
    fields,
    "prev_log_index",
    "prev_log_term",
  );
  const term = fields.term("term");
  const commit = fields.index("leader_commit");
  if (prevTerm > term) throw fields.bad("prev_log_term", "at most the term");
  const follows = { index: prevIndex, term: prevTerm, termMax: term };
  const entries = toEntries(fields.value("entries"), follows);
  const x = extensions(fields);
  if (x === undefined) return { kind: "append", term, prevIndex, prevTerm, commit, entries };
  if (entries.length > 0) throw fields.bad("entries", "null in a heartbeat");
  const disk = x.value("disk") === null ? null : diskId(x);
  const [round, at] = [x.count("round"), x.count("at")];
  const promise = x.value("promise_ms") !== undefined && { promiseMs: x.count("promise_ms") };
  return { kind: "heartbeat", term, prevIndex, prevTerm, commit, round, at, disk, ...promise };
}

function toResponse(from: NodeId, payload: PeerPayload): AppendResponse | HeartbeatResponse {
  const fields = new PayloadFields(payload, "append_response");
  checkSender(fields, "responder_id", from);
  const x = extensions(fields);
  const disk = diskId(x);
  const term = fields.term("term");
  const success = fields.flag("success");
  if (x?.value("round") !== undefined) {
    return {
      kind: "heartbeat_response",
      term,
      round: x.count("round"),
      at: x.count("at"),
      matchIndex: fields.index("match_index"),
      verified: x.index("verified"),
      intact: success,
      disk,
      ...(x.value("full") !== undefined && x.flag("full") ? { diskFull: true as const } : {}),
      ...(x.value("stopping") !== undefined && x.flag("stopping") && { stopping: true as const }),
      ...(x.value("apply_delay_ms") !== undefined && { applyDelayMs: x.count("apply_delay_ms") }),
      ...(x.value("unready") !== undefined && { unready: x.text("unready", UNREADY_CHARS_MAX) }),
      ...(x.value("promise_ms") !== undefined && {
        promise: { ms: x.count("promise_ms"), electionMs: x.count("election_ms") },
      }),
    };
  }
  const kind = "append_response";
  if (success) return { kind, term, success, matchIndex: fields.index("match_index"), disk };
  const conflictTerm = fields.countOr0("conflict_term");
  return {
    kind,
    term,
    success,
    prevIndex: x?.index("prev") ?? NO_POSITION.index,
    conflictIndex: toLogIndex(fields.countOr0("conflict_index")),
    conflictTerm: conflictTerm === 0 ? null : toTerm(conflictTerm),
    disk,
  };
}

function toReadIndex(payload: PeerPayload): RaftMessage {
  const fields = new PayloadFields(payload, "read_index");
  const term = fields.term("term");
  const id = fields.count("id");
  const kind = "read_index";
  return fields.value("lease") === true ? { kind, term, id, lease: true } : { kind, term, id };
}

function toReadIndexResponse(payload: PeerPayload): RaftMessage {
  const fields = new PayloadFields(payload, "read_index_response");
  const index = fields.value("index") === null ? null : fields.index("index");
  return {
    kind: "read_index_response",
    term: fields.term("term"),
    id: fields.count("id"),
    index,
  };
}

function toTimeoutNow(payload: PeerPayload): RaftMessage {
  return { kind: "timeout_now", term: new PayloadFields(payload, "timeout_now").term("term") };
}

function toForget(payload: PeerPayload): RaftMessage {
  const fields = new PayloadFields(payload, "forget");
  return {
    kind: "forget",
    term: fields.term("term"),
    configIndex: fields.index("config_index"),
  };
}

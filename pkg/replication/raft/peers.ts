import type { NodeId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { InFlightAppends } from "../peers/in-flight-appends.ts";
import { EMPTY_ACK, PendingPeerRequests } from "../peers/pending-requests.ts";
import type { PeerConnection, PeerMessage, Transport } from "../ports/index.ts";
import type { RaftMessage } from "./messages.ts";
import { isRaftType, toPeerMessage, toRaftMessage, type WireSender } from "./wire/index.ts";

export interface RaftPeersDeps {
  readonly transport: Transport;
  readonly own: WireSender;
  /** Member addresses from the settings, tried when the address in the log is unreachable. */
  readonly configured: readonly { readonly id: NodeId; readonly address: string }[];
  readonly clock: Clock;
  /** Timeout of one call, in milliseconds. */
  readonly callTimeoutMs: number;
  onMessage(from: NodeId, body: RaftMessage): void;
  onUnreachable(peer: NodeId): void;
  /** Handles messages that are not part of the Raft protocol. */
  onRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage>;
}

type ResponseKind =
  "vote_response" | "append_response" | "heartbeat_response" | "read_index_response";

const RESPONSE_KIND_OF: Readonly<Partial<Record<RaftMessage["kind"], ResponseKind>>> = {
  vote_request: "vote_response",
  append: "append_response",
  heartbeat: "heartbeat_response",
  read_index: "read_index_response",
};
const RESPONSE_KINDS: ReadonlySet<string> = new Set(Object.values(RESPONSE_KIND_OF));

interface DrainingConnection {
  readonly id: NodeId;
  readonly connection: PeerConnection;
  readonly untilMs: number;
}

/**
 * Maps Raft's one-way messages onto the transport's request/response calls. A Raft request is sent
 * as a call. A Raft response completes the oldest pending request of its kind from that peer, or is
 * sent as a new call if none is pending. Exact pairing is unnecessary because every message is
 * self-contained.
 */
export class RaftPeers {
  readonly #deps: RaftPeersDeps;
  readonly #connections = new Map<NodeId, PeerConnection>();
  readonly #addresses = new Map<NodeId, string>();
  readonly #pendingRequests: PendingPeerRequests;
  readonly inFlight = new InFlightAppends();
  /** Connections to removed and prospective members, closed after a grace period. */
  #draining: DrainingConnection[] = [];
  #nextAlternateMs: number;
  #closed = false;

  constructor(deps: RaftPeersDeps) {
    this.#deps = deps;
    this.#nextAlternateMs = this.#untilMs();
    this.#pendingRequests = new PendingPeerRequests(deps.clock, deps.callTimeoutMs);
  }

  async listen(): Promise<void> {
    await this.#deps.transport.listen((from, message) => this.#onRequest(from, message));
  }

  /**
   * Dials new members immediately. The connection to a removed member is closed after a grace
   * period, because a removed leader must still respond to the command that removed it.
   */
  setMembers(members: readonly { readonly id: NodeId; readonly address: string }[]): void {
    const wanted = new Map(members.map(({ id, address }) => [id, address]));
    wanted.delete(this.#deps.own.id);
    for (const [id, connection] of this.#connections) {
      const address = wanted.get(id);
      if (address === connection.address || address === this.#addresses.get(id)) continue;
      this.#connections.delete(id);
      if (wanted.has(id)) void connection.close();
      else this.#draining.push({ id, connection, untilMs: this.#untilMs() });
    }
    for (const [id, address] of wanted) {
      this.#addresses.set(id, address);
      if (!this.#connections.has(id)) this.connection(id);
    }
  }

  /**
   * Chooses the address of each unreachable member. Without a leader, alternates between the one in
   * the log and the one in the settings, so that a cluster can reconnect after all its members have
   * moved. With a leader, returns to the one in the log, which a moved member can then update.
   */
  tryAlternateAddresses(hasLeader: boolean): void {
    if (this.#deps.clock.monotonicMs() < this.#nextAlternateMs) return;
    this.#nextAlternateMs = this.#untilMs();
    for (const { id, address } of this.#deps.configured) {
      const connection = this.#connections.get(id);
      if (connection === undefined || connection.isConnected()) continue;
      const next = hasLeader || connection.address === address ? this.#addresses.get(id) : address;
      if (next === undefined || next === connection.address) continue;
      void connection.close();
      this.#connections.set(id, this.#deps.transport.connect({ id, address: next }));
    }
  }

  /**
   * Reclaims the connection of a member that is re-added during the grace period. The transport has
   * only one connection per id and address, so that connection must not be closed.
   */
  #reuseConnection(id: NodeId, address: string): PeerConnection | undefined {
    const isBack = (draining: DrainingConnection) =>
      draining.id === id && draining.connection.address === address;
    const back = this.#draining.find(isBack);
    this.#draining = this.#draining.filter((draining) => draining !== back);
    return back?.connection;
  }

  /** Connects to a node that may become a member. If it does not, the connection expires. */
  prospect(id: NodeId, address: string): PeerConnection {
    const connection =
      this.#reuseConnection(id, address) ?? this.#deps.transport.connect({ id, address });
    if (connection !== this.#connections.get(id))
      this.#draining.push({ id, connection, untilMs: this.#untilMs() });
    return connection;
  }

  #untilMs(): number {
    return this.#deps.clock.monotonicMs() + this.#deps.callTimeoutMs;
  }

  addressOf(id: NodeId): string | undefined {
    return this.#addresses.get(id);
  }

  isConnected(id: NodeId): boolean {
    return this.#connections.get(id)?.isConnected() ?? false;
  }

  /** True for a member that this node dials without success. */
  isUnreachable(id: NodeId): boolean {
    return this.#connections.get(id)?.isConnected() === false;
  }

  isRefused(id: NodeId): boolean {
    return this.#connections.get(id)?.isRefused?.() === true;
  }

  connection(id: NodeId): PeerConnection | undefined {
    const known = this.#connections.get(id);
    const address = this.#addresses.get(id);
    if (known !== undefined || address === undefined || this.#closed) return known;
    const made =
      this.#reuseConnection(id, address) ?? this.#deps.transport.connect({ id, address });
    this.#connections.set(id, made);
    return made;
  }

  send(to: NodeId, body: RaftMessage): void {
    const message = toPeerMessage(body, this.#deps.own);
    const isResponse = RESPONSE_KINDS.has(body.kind);
    if (isResponse && this.#pendingRequests.respond(to, body.kind, message, lastEntry(body)))
      return;
    const connection = this.connection(to);
    if (connection === undefined) {
      this.#deps.onUnreachable(to);
      return;
    }
    if (body.kind !== "append") {
      void this.#call(to, connection, message, "urgent");
      return;
    }
    const completed = this.inFlight.sent(to, body.term, body.entries);
    void this.#call(to, connection, message, "normal", completed);
  }

  /** Fails pending requests. The transport is closed by its owner. */
  close(): void {
    this.#closed = true;
    this.#pendingRequests.close();
  }

  /** Expires timed-out requests and connections to removed members. Call periodically. */
  sweep(): void {
    this.#pendingRequests.sweep();
    const nowMs = this.#deps.clock.monotonicMs();
    for (const { connection, untilMs } of this.#draining) {
      if (untilMs <= nowMs) void connection.close();
    }
    this.#draining = this.#draining.filter(({ untilMs }) => untilMs > nowMs);
  }

  async #call(
    to: NodeId,
    connection: PeerConnection,
    message: PeerMessage,
    priority: "urgent" | "normal",
    onSettled?: () => void,
  ): Promise<void> {
    const options = {
      timeoutMs: this.#deps.callTimeoutMs,
      priority,
      extendsOnProgress: priority === "normal",
    };
    let response: PeerMessage;
    try {
      response = await connection.call(message, options);
    } catch {
      onSettled?.();
      if (!this.#closed) this.#deps.onUnreachable(to);
      return;
    }
    onSettled?.();
    if (!this.#closed && isRaftType(response.type)) this.#receive(to, response);
  }

  #receive(from: NodeId, message: PeerMessage): RaftMessage | ReplicationError {
    try {
      const body = toRaftMessage(from, message);
      this.#deliver(from, body);
      return body;
    } catch (error) {
      if (error instanceof ReplicationError) return error;
      throw error;
    }
  }

  #deliver(from: NodeId, body: RaftMessage): void {
    if (body.kind === "heartbeat_response") this.inFlight.reported(from, body.term, body.verified);
    this.#deps.onMessage(from, body);
  }

  #onRequest(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    if (this.#closed) {
      return Promise.reject(new ReplicationError("SHUTTING_DOWN", "this node is stopping"));
    }
    if (!isRaftType(message.type)) return this.#deps.onRequest(from, message);
    let body: RaftMessage;
    try {
      body = toRaftMessage(from, message);
    } catch (error) {
      return Promise.reject(error);
    }
    const kind = RESPONSE_KIND_OF[body.kind];
    const completed =
      kind === undefined
        ? Promise.resolve(EMPTY_ACK)
        : this.#pendingRequests.add(from, kind, lastEntry(body));
    this.#deliver(from, body);
    return completed;
  }
}

/** The last index that the message carries or acknowledges; 0 for other messages. */
function lastEntry(body: RaftMessage): number {
  if (body.kind === "append") return body.prevIndex + body.entries.length;
  return body.kind === "append_response" && body.success ? body.matchIndex : 0;
}

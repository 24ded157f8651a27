import type { JsonValue, LogIndex, NodeId, Position } from "../../base/index.js";
import type { Cancel, Clock, Timers } from "../../runtime/index.js";
import type { Account } from "../accounts.js";
import type { LogState } from "../core/state.js";
import { ReplicationError } from "../errors.js";
import type { FailoverLog } from "../failover-log.js";
import type { ContentCheck, Entry, PeerConnection, PeerMessage } from "../ports/index.js";
import { CatchUp, type ReplicaPosition } from "../progress/index.js";
import type { Copies } from "../snapshot/index.js";
import type { Upgrade } from "../upgrade/index.js";
import type { Verification, VerificationHost } from "../verification/index.js";
import type { ModeHost, Order, SettleOrder } from "./mode.js";
import type { Outcome } from "./node-orders.js";
import { TickClock } from "./tick-clock.js";
import type { Question, Refusal, Write } from "./tickets.js";

/** Copies and questions are looked after this often, in milliseconds. */
const SLOW_TICK_MS = 100;

export interface PeerModeParts {
  readonly own: { readonly id: NodeId };
  readonly failovers: FailoverLog;
  readonly clock: Clock;
  readonly timers: Timers;
  /** All in milliseconds. */
  readonly timing: {
    /** One tick of the core. */
    readonly tickMs: number;
    /** A loop that stood still for longer drops its lease. */
    readonly stallMs: number;
    /** Longest wait for a successor at shutdown. */
    readonly handOverMs: number;
  };
}

type PeerState = LogState & { readonly lead: { readonly readyIndex: LogIndex } | null };
type TickInput = { readonly kind: "tick" } | { readonly kind: "stalled" };

/**
 * What binds any mode with peers to its node: the time of the core, questions to other nodes, the
 * comparison of replicas, the format level and the account of what happened.
 */
export abstract class PeerMode<State extends PeerState, I> {
  readonly #parts: PeerModeParts;
  readonly #ticks: TickClock;
  readonly #catchUp = new CatchUp();
  #host: ModeHost<State, I | TickInput> | undefined;
  #slowMs: number;
  #ticking: Cancel | undefined;
  #closing: Promise<void> | undefined;

  protected abstract readonly verification: Verification;
  protected abstract readonly upgrade: Upgrade;
  protected abstract readonly orders: { at(node: NodeId, order: Order): Promise<Outcome> };

  protected constructor(parts: PeerModeParts) {
    const { clock, timing } = parts;
    this.#parts = parts;
    this.#ticks = new TickClock({ clock, ...timing });
    this.#slowMs = clock.monotonicMs();
  }

  /** Who leads, as far as this node knows. */
  protected abstract leader(): NodeId | null;
  protected abstract connection(id: NodeId): PeerConnection | undefined;
  protected abstract copies(): Copies | undefined;
  /** Whose content is compared, and whose is the right one. */
  protected abstract compared(): ReturnType<VerificationHost["members"]>;
  protected abstract position(): ReplicaPosition;
  /** The core has taken a step: what others must know of its new state. */
  protected abstract follow(): void;
  protected abstract onTick(nowMs: number): void;
  protected abstract onSlowTick(nowMs: number): void;
  /** Peers first. */
  protected abstract closeParts(): Promise<void>;

  bind(host: ModeHost<State, I>): void {
    this.#host = host;
  }

  protected bound(): ModeHost<State, I> {
    if (this.#host === undefined) throw new ReplicationError("NO_LEADER", "the node is starting");
    return this.#host;
  }

  protected input(input?: I): void {
    if (this.#closing !== undefined) return;
    this.#passTime();
    if (input !== undefined) this.bound().input(input);
    this.#observe();
    this.follow();
  }

  #observe(): void {
    this.#catchUp.observe(this.position(), this.#parts.clock.monotonicMs());
  }

  /** RB-15: why this node's state is not recent enough to serve clients; null when it is. */
  protected catchingUp(): string | null {
    this.#observe();
    const reason = this.#catchUp.reason(this.#parts.clock.monotonicMs());
    return reason ?? this.verification.quarantine()?.message ?? null;
  }

  /** Whether the entry was committed before this node came into contact with its leader. */
  protected isReplayed(index: LogIndex): boolean {
    return index <= (this.#catchUp.target ?? 0);
  }

  /** Into this node's own core. */
  protected append(writes: readonly Write[]): void {
    if (this.#closing !== undefined) return;
    this.#passTime();
    this.bound().append(writes);
    this.follow();
  }

  /** FC-060: a loop that stood still knows nothing of what happened meanwhile, its lease included. */
  #passTime(): void {
    const ticks = this.#ticks.advance();
    const host: ModeHost<State, I | TickInput> = this.bound();
    if (ticks === "stalled") host.input({ kind: "stalled" });
    else for (let tick = 0; tick < ticks; tick += 1) host.input({ kind: "tick" });
  }

  /** Gives the core a read or an order, under a new ticket. */
  protected ask<T>(question: Question<I>, owner: (answer: T | Refusal) => void): void {
    this.input({ ...question, ticket: this.bound().tickets.issue(owner) } as I);
  }

  /** From now on peers are talked to. */
  protected begin(): void {
    this.verification.start();
    this.#ticks.restart();
    this.follow();
    this.copies()?.start();
    this.#parts.failovers.recordStart(this.bound().state().hard.term);
    this.#tickSoon();
  }

  #tickSoon(): void {
    const { timers, timing, clock } = this.#parts;
    this.#ticking = timers.after(timing.tickMs, () => {
      this.input();
      const nowMs = clock.monotonicMs();
      this.onTick(nowMs);
      if (nowMs - this.#slowMs >= SLOW_TICK_MS) {
        this.#slowMs = nowMs;
        this.copies()?.tick();
        this.onSlowTick(nowMs);
        this.verification.tick();
        this.upgrade.tick(this.bound().state().lead?.readyIndex ?? null, nowMs);
      }
      if (this.#closing === undefined) this.#tickSoon();
    });
  }

  protected call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage> {
    const connection = this.connection(to);
    if (connection === undefined) {
      return Promise.reject(new ReplicationError("NO_LEADER", `the address of ${to} is not known`));
    }
    return connection.call(message, { timeoutMs, priority: "normal" });
  }

  cut(base: Position): void {
    this.input({ kind: "compacted", base } as I);
  }

  atMarker(marker: Entry): Promise<void> {
    this.#observe();
    return this.verification.atMarker(marker, this.#catchUp.target ?? 0);
  }

  damaged(found: ContentCheck | undefined): void {
    this.verification.setDamage(found);
  }

  defect(): string | undefined {
    return this.verification.defect;
  }

  protected account(): Account {
    const host = this.bound();
    const { clock, failovers } = this.#parts;
    const at = clock.wallMs();
    return { at, health: host.health(), failovers: failovers.list(), pace: host.pace() };
  }

  /** @returns false when the order is not about the format level */
  protected beginUpgrade(order: Order, settle: SettleOrder): boolean {
    const leader = this.leader();
    const isElsewhere = leader !== null && leader !== this.#parts.own.id;
    const toLeader = () => this.#demand(leader as NodeId, order);
    const work = this.upgrade.begin(order.action, isElsewhere ? toLeader : undefined, order.args);
    work?.().then(settle, settle);
    return work !== undefined;
  }

  /** @throws ReplicationError what that node answers when it is none of success */
  async #demand(node: NodeId, order: Order): Promise<JsonValue> {
    const outcome = await this.orders.at(node, order);
    if (outcome instanceof ReplicationError) throw outcome;
    return outcome;
  }

  /**
   * This mode as the comparison of replicas sees it.
   * @param handOver - the order that makes another node lead
   */
  protected verificationHost(handOver: string): VerificationHost {
    const self = this.#parts.own.id;
    return {
      self,
      members: () => this.compared(),
      append: (write) => this.append([write]),
      leads: () => this.bound().view().isLeader,
      leader: () => this.leader(),
      applied: () => this.bound().applied().index,
      connection: (id) => this.connection(id),
      sendCopy: async (to, copy) => {
        const copies = this.copies();
        if (copies === undefined) await copy.close();
        else await copies.sendForced(to, copy);
      },
      handOver: () => void this.orders.at(self, { action: handOver, args: {} }),
      verifyAtLeader: (leader) => this.#demand(leader, { action: "verify", args: {} }),
      fail: (error) => this.bound().fail(error),
    };
  }

  /** While a successor is on its way, or until it takes too long. */
  protected async waitForSuccessor(isExpected: () => boolean): Promise<void> {
    const { clock, timers, timing } = this.#parts;
    const untilMs = clock.monotonicMs() + timing.handOverMs;
    while (isExpected() && clock.monotonicMs() < untilMs) {
      await new Promise<void>((done) => void timers.after(timing.tickMs, done));
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#ticking?.();
    await this.closeParts();
    await this.#parts.failovers.close();
  }
}

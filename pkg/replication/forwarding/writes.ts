import type { NodeId } from "../../base/index.js";
import type { Answer, Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import type { PeerMessage } from "../ports/index.js";
import { answersMessage, answersOf, forwardedWrites, forwardMessage } from "./forward-wire.js";
import { type ForwardedWrite, Forwarder, type ForwarderParts } from "./forwarder.js";

/** Writes of other nodes' clients under way here; further ones are refused. */
const REMOTE_WRITES_MAX = 50_000;

export interface WritesParts extends Omit<ForwarderParts, "forward"> {
  call(to: NodeId, message: PeerMessage, timeoutMs: number): Promise<PeerMessage>;
}

/** The ways of a write: from this node's clients to the leader, and from every node to the core. */
export class Writes {
  readonly #parts: WritesParts;
  readonly #forwarder: Forwarder;
  #remoteCount = 0;

  constructor(parts: WritesParts) {
    this.#parts = parts;
    this.#forwarder = new Forwarder({
      ...parts,
      forward: (leader, writes) => this.#forward(leader, writes),
    });
  }

  submit(writes: readonly Write[]): void {
    this.#forwarder.submit(writes);
  }

  /** Writes of another node's clients. @throws ReplicationError `INVALID` naming the field */
  async take({ payload }: PeerMessage): Promise<PeerMessage> {
    return answersMessage(await this.#appendOnce(forwardedWrites(payload)));
  }

  /**
   * Hands writes once to who leads; nothing is tried again. Rejects when nobody does, or when no
   * answer came, whatever became of them.
   */
  async offer(writes: readonly ForwardedWrite[]): Promise<readonly Answer[]> {
    const leader = this.#parts.leader();
    if (leader === null) throw this.#parts.noLeader();
    return leader === this.#parts.self ? this.#appendOnce(writes) : this.#forward(leader, writes);
  }

  async #forward(leader: NodeId, writes: readonly ForwardedWrite[]): Promise<readonly Answer[]> {
    const { call, retryMs } = this.#parts;
    return answersOf(await call(leader, forwardMessage(writes), retryMs));
  }

  /** Resolves when every write has its answer; refusals are answers, too. */
  #appendOnce(writes: readonly ForwardedWrite[]): Promise<readonly Answer[]> {
    if (writes.length === 0) return Promise.resolve([]);
    if (this.#remoteCount + writes.length > REMOTE_WRITES_MAX) {
      const refused = new ReplicationError("OVERLOADED", "too many forwarded writes are waiting", {
        retryAfterMs: 100,
      });
      return Promise.resolve(writes.map(() => ({ refused })));
    }
    this.#remoteCount += writes.length;
    return new Promise((resolve) => {
      const answers = new Array<Answer>(writes.length);
      let missing = writes.length;
      const owned = writes.map(({ payload, durability }, at) => {
        const onAnswer = (answer: Answer) => {
          answers[at] = answer;
          this.#remoteCount -= 1;
          missing -= 1;
          if (missing === 0) resolve(answers);
        };
        return { payload, durability, onAnswer };
      });
      this.#parts.append(owned);
    });
  }

  /** Tries again what waits for a leader; called at every tick and when the leader changes. */
  retry(): void {
    this.#forwarder.retry();
  }

  /** Writes that nobody has taken are refused: this node is leaving. */
  close(): void {
    this.#forwarder.close();
  }
}

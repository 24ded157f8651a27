import { Attempts } from "../../../pkg/replication/client/attempts.js";
import { WriteBatcher } from "../../../pkg/replication/client/write-batcher.js";
import type { Command, ReplicationError } from "../../../pkg/replication/index.js";
import { encodeOperations } from "../../../pkg/storage/index.js";
import { override } from "../accidents/override.js";
import type { Deployment, Member } from "../slowness/deployment.js";

interface Attempt {
  /** The graph node that only this attempt creates. */
  readonly id: string;
  readonly command: Command;
  /** `ok`, `replayed` or the error code. Undefined if the caller's process was killed. */
  outcome?: string;
}

/**
 * Sends requests that are refused until their gate exists. Each attempt goes through any node, and
 * its entry is sent again later, as a delayed message would be.
 */
export class Retrier {
  /** Undoes the interception of attempt ids. */
  readonly restore: () => void;
  readonly #deployment: Deployment;
  readonly #requests: { readonly members: readonly Member[]; readonly attempts: Attempt[] }[] = [];
  /** By the data of a command, so that sending it again duplicates its entry. */
  readonly #attemptIds = new Map<Uint8Array, string | undefined>();

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    const ids = this.#attemptIds;
    const { add } = WriteBatcher.prototype;
    const restoreAdd = override(WriteBatcher.prototype, {
      add(this: WriteBatcher, call, write) {
        const attempt = ids.get(write.data) ?? write.attempt;
        if (attempt !== undefined) ids.set(write.data, attempt);
        add.call(this, call, { ...write, attempt });
      },
    });
    // Some calls use rounds, as those of a node that has yet to learn of format level 14.
    const { submit } = Attempts.prototype;
    const restoreSubmit = override(Attempts.prototype, {
      submit(this: Attempts, command, ...rest) {
        const { level } = this;
        if (command.requestId && !ids.has(command.data) && deployment.random.chance(1, 4))
          this.level = 0;
        const receipt = submit.call(this, command, ...rest);
        this.level = level;
        return receipt;
      },
    });
    this.restore = () => {
      restoreAdd();
      restoreSubmit();
    };
  }

  async request(): Promise<void> {
    const deployment = this.#deployment;
    const { random } = deployment;
    const members = deployment.membersOf(random.pick(deployment.members).group);
    const requestId = `request-${this.#requests.length}`;
    const gate = `${requestId}-gate`;
    const attempts: Attempt[] = [];
    this.#requests.push({ members, attempts });
    const opensAt = random.between(1, 3);
    for (let count = 0; count < 4; count += 1) {
      if (count === opensAt)
        await this.#send(members, encodeOperations([{ op: "put_node", id: gate }]));
      const id = `${requestId}-${count}`;
      const encoded = encodeOperations([
        { op: "touch_node", id: gate },
        { op: "put_node", id, if: { exists: false } },
      ]);
      const attempt: Attempt = { id, command: { ...encoded, requestId } };
      attempts.push(attempt);
      void this.#duplicate(members, attempt.command);
      attempt.outcome = await this.#send(members, attempt.command);
    }
  }

  async #duplicate(members: readonly Member[], command: Command): Promise<void> {
    const deployment = this.#deployment;
    await deployment.sleep(deployment.random.pick([1, 10, 40, 300]));
    if (this.#attemptIds.has(command.data)) await this.#send(members, command);
  }

  async #send(members: readonly Member[], command: Command): Promise<string> {
    const { random } = this.#deployment;
    const { isRunning, isRestarting, replicator } = random.pick(members);
    if (!isRunning || isRestarting) return "CLOSED";
    return replicator.apply(command, { timeoutMs: random.pick([undefined, undefined, 8]) }).then(
      ({ replayed }) => (replayed ? "replayed" : "ok"),
      ({ code }: ReplicationError) => code,
    );
  }

  /** CL-8: a request is applied at most once, and never by an attempt that was refused. */
  async check(): Promise<void> {
    const deployment = this.#deployment;
    const mayLoseWrites = deployment.layout.syncMode === "async";
    const violate = (detail: string): void => deployment.violate("linearizability", detail);
    for (const { members, attempts } of this.#requests) {
      const { replicator, storage } = members[0] as Member;
      const position = await replicator.read("QUORUM");
      let count = 0;
      for (const { id, outcome = "" } of attempts) {
        const isApplied = (await storage.getNode(id, position)) !== undefined;
        if (isApplied && ++count > 1) violate(`${id} has applied its request again`);
        if (mayLoseWrites) continue;
        if (!isApplied && /^(ok|replayed)$/.test(outcome))
          violate(`${id} is acknowledged but lost`);
        if (isApplied && /^(NOT_FOUND|KEY_REUSED|ALREADY_EXISTS)$/.test(outcome))
          violate(`${id} is refused with ${outcome}, but applied`);
      }
    }
  }
}

import type { Position } from "../../../pkg/base/index.ts";
import { roundId } from "../../../pkg/replication/attempt.ts";
import { Attempts } from "../../../pkg/replication/client/attempts.ts";
import type { HaStandbyReplicator } from "../../../pkg/replication/client/index.ts";
import type { WriteBatcher } from "../../../pkg/replication/client/write-batcher.ts";
import type { Command, ReplicationError } from "../../../pkg/replication/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { override } from "../accidents/override.ts";
import { CURRENT, type Deployment, type Member } from "../slowness/deployment.ts";

/** Paused requests resume over this time, so that some meet the raise of the format level. */
const RESUME_MS = 200;

type Entry = Pick<Parameters<WriteBatcher["add"]>[1], "requestId" | "attempt" | "timestamp">;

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
  /** While this is set, some requests wait for it between two of their attempts. */
  pause: Promise<void> | undefined;
  /** Undoes the interception of entries. */
  readonly restore: () => void;
  readonly #deployment: Deployment;
  readonly #requests: { readonly members: readonly Member[]; readonly attempts: Attempt[] }[] = [];
  /** The last entry of each command, by its data. */
  readonly #sent = new Map<Uint8Array, Entry>();
  /** The data of commands that are sent as another one's entry. */
  readonly #duplicates = new Map<Uint8Array, Entry>();

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
    const [sent, duplicates] = [this.#sent, this.#duplicates];
    const releases = [...new Set([CURRENT, ...deployment.releases.values()])];
    const restorers = releases.map(({ WriteBatcher: { prototype } }) => {
      const { add } = prototype;
      return override(prototype, {
        add(this: WriteBatcher, call, write) {
          const { data, requestId, attempt, timestamp } = write;
          const original = duplicates.get(data);
          sent.set(data, { requestId, attempt, timestamp });
          add.call(this, call, original ? { ...write, ...original } : write);
        },
      });
    });
    // Some calls use rounds, as those of a node that has yet to learn of format level 14.
    const { submit } = Attempts.prototype;
    const restoreSubmit = override(Attempts.prototype, {
      submit(this: Attempts, command, ...rest) {
        const { level } = this;
        if (command.requestId && deployment.random.chance(1, 4)) this.level = 0;
        const receipt = submit.call(this, command, ...rest);
        this.level = level;
        return receipt;
      },
    });
    this.restore = () => {
      for (const restore of [...restorers, restoreSubmit]) restore();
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
    const pausesAt = this.pause && random.between(1, 8);
    for (let count = 0; count < 4; count += 1) {
      if (count === pausesAt) await this.#resume();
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

  async #resume(): Promise<void> {
    await this.pause;
    await this.#deployment.sleep(this.#deployment.random.between(0, RESUME_MS));
  }

  async #duplicate(members: readonly Member[], { type, data }: Command): Promise<void> {
    const { random } = this.#deployment;
    await this.#deployment.sleep(random.pick([1, 10, 40, 300]));
    if (this.pause && random.chance(1, 6)) await this.#resume();
    const entry = this.#sent.get(data);
    if (entry === undefined) return;
    const copy = Buffer.from(data);
    this.#duplicates.set(copy, entry);
    await this.#send(members, { type, data: copy });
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

  /** The request ids of the entries that a failover has lost. */
  async #lostIds(): Promise<ReadonlySet<string | undefined>> {
    const lost = new Set<string | undefined>();
    for (const member of this.#deployment.members) {
      const replicator = member.replicator as HaStandbyReplicator;
      for (const { id } of await replicator.listSalvage())
        for (const { requestId } of (await replicator.readSalvage(id)).writes) lost.add(requestId);
    }
    return lost;
  }

  /** Below level 14, only the refusal of `id` ties the round `id~2` to its request. */
  #followsLostRefusal({ data }: Command, lost: ReadonlySet<string | undefined>): boolean {
    const [id = "", last = "1"] = this.#sent.get(data)?.requestId?.split("~") ?? [];
    for (let round = 1; round < Number(last); round += 1)
      if (lost.has(roundId(id, round))) return true;
    return false;
  }

  /** CL-8: a request is applied at most once, and never by an attempt that was refused. */
  async check(): Promise<void> {
    const deployment = this.#deployment;
    const mayLoseWrites = deployment.layout.syncMode === "async";
    const violate = (detail: string): void => deployment.violate("linearizability", detail);
    // An attempt that ends after the read barrier counts as unknown.
    const requests = this.#requests.map(({ members, attempts }) => ({
      member: members[0] as Member,
      attempts: attempts.map((attempt) => ({ ...attempt })),
    }));
    const lost = mayLoseWrites ? await this.#lostIds() : new Set<string>();
    const positions = new Map<Member, Position>();
    for (const { member, attempts } of requests) {
      const { replicator, storage } = member;
      const position = positions.get(member) ?? (await replicator.read("QUORUM"));
      positions.set(member, position);
      let count = 0;
      for (const { id, command, outcome = "" } of attempts) {
        const isApplied = (await storage.getNode(id, position)) !== undefined;
        const isCounted = isApplied && !this.#followsLostRefusal(command, lost);
        if (isCounted && ++count > 1) violate(`${id} has applied its request again`);
        if (mayLoseWrites) continue;
        if (!isApplied && /^(ok|replayed)$/.test(outcome))
          violate(`${id} is acknowledged but lost`);
        if (isApplied && /^(NOT_FOUND|KEY_REUSED|ALREADY_EXISTS)$/.test(outcome))
          violate(`${id} is refused with ${outcome}, but applied`);
      }
    }
  }
}

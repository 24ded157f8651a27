import { type ArchiveSchedule, Repository } from "../../../../pkg/backup/index.ts";
import { writesLeftBehind } from "../../../../pkg/backup/left-behind.ts";
import { parseName } from "../../../../pkg/backup/names.ts";
import { MemoryBucket } from "../../../support/backup/memory-bucket.ts";
import { type SeededRandom, seededRandom, VirtualTime } from "../../../support/index.ts";
import { Instance, type World } from "./instance.ts";
import { ListNode } from "./list-node.ts";

interface Write {
  readonly by: Instance;
  readonly index: number;
  readonly value: string;
  /** `at risk`: its instance was killed or cut off from the store before the upload. */
  state: "acknowledged" | "uploaded" | "at risk";
  /** Whether any timeline has it. */
  isStored?: true;
}

/** The longest backoff, and the requests with which an instance finds its successor. */
const noticeMs = ({ latencyMs }: Instance): number => 10_000 + 30 * latencyMs;

/** Instances that share a bucket, and an oracle that sees only acknowledgements and uploads. */
export class Platform implements World {
  readonly time = new VirtualTime({ settle: () => new Promise(process.nextTick) });
  readonly bucket = new MemoryBucket();
  readonly random: SeededRandom;
  readonly schedule: ArchiveSchedule;
  readonly runsUserCode: boolean;
  readonly instances: Instance[] = [];
  readonly violations: string[] = [];
  readonly writes: Write[] = [];
  readonly lines: string[] = [];
  /** The last timeline with an object besides its identity. */
  activated: { readonly id: string; readonly by: Instance } | undefined;
  readonly #cutOff = new Map<Instance, { readonly untilMs: number; readonly process: unknown }>();
  #offered = 0;

  constructor(seed: number, runsUserCode?: boolean) {
    this.random = seededRandom(`instances-${seed}`);
    this.runsUserCode = runsUserCode ?? this.random.chance(1, 3);
    this.schedule = {
      intervalMs: this.random.pick([500, 1_000]),
      snapshotIntervalMs: 86_400_000,
      retentionMs: 604_800_000,
      snapshotsMin: 2,
      appendOnly: runsUserCode === undefined && this.random.chance(1, 8),
    };
  }

  add(): Instance {
    const name = `i${this.instances.length}`;
    const instance = new Instance(this, name);
    this.instances.push(instance);
    return instance;
  }

  inPhase(...phases: Instance["phase"][]): Instance[] {
    return this.instances.filter(({ phase }) => phases.includes(phase));
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.time.run(work, { ticksMax: 100_000 });
  }

  offerWrite(instance: Instance): Promise<boolean> {
    this.#offered += 1;
    return instance.write(`w${this.#offered}`);
  }

  trace(text: string): void {
    this.lines.push(`${this.time.monotonicMs()} ${text}`);
  }

  report(violation: string): void {
    this.trace(`VIOLATION ${violation}`);
    this.violations.push(violation);
  }

  onStored(by: Instance, name: string): void {
    this.trace(`${by.name} PUT ${name}`);
    const object = parseName(name);
    if (object === undefined) return;
    const { id } = object.timeline;
    if (id > (this.activated?.id ?? "")) this.activated = { id, by };
    for (const write of this.writes.filter((one) => one.by === by && one.index <= object.index)) {
      write.isStored = true;
      if (write.state === "acknowledged") write.state = "uploaded";
    }
  }

  onCleanStop(instance: Instance): void {
    const missing = this.writes.find(({ by, isStored }) => by === instance && !isStored);
    if (missing)
      this.report(`${instance.name} stops cleanly, although only it has ${missing.value}`);
  }

  onCutOff(instance: Instance, forMs: number): void {
    const untilMs = this.time.monotonicMs() + forMs + noticeMs(instance);
    const before = this.#cutOff.get(instance)?.untilMs ?? 0;
    // The end of a process does not excuse the next one on its disk, but an outage does.
    const process = forMs > 0 || this.#isCutOff(instance) ? undefined : instance.archive;
    this.#cutOff.set(instance, { untilMs: Math.max(before, untilMs), process });
    for (const write of this.writes)
      if (write.by === instance && write.state === "acknowledged") write.state = "at risk";
  }

  #isCutOff(instance: Instance): boolean {
    const { untilMs = 0, process = instance.archive } = this.#cutOff.get(instance) ?? {};
    return this.time.monotonicMs() < untilMs && process === instance.archive;
  }

  /** Of two instances that acknowledge writes side by side, one lacks a write of the other. */
  onAcknowledged(by: Instance, value: string): void {
    const state = this.#isCutOff(by) ? "at risk" : "acknowledged";
    this.trace(`${by.name} acknowledges ${value}: ${state}`);
    if (state !== "at risk") this.#requireAll(by.node, by.name);
    this.writes.push({ by, value, state, index: by.node.entries.length });
  }

  #requireAll({ values }: ListNode, holder: string): void {
    const lost = this.writes.find((one) => one.state !== "at risk" && !values.includes(one.value));
    if (lost !== undefined) this.report(`${holder} lacks ${lost.value} of ${lost.by.name}`);
  }

  /** Restores the backup, which must have every write that was never at risk. */
  async checkBackup(): Promise<string[]> {
    const repository = new Repository(this.bucket.connect(), undefined, this.random);
    const copy = new ListNode();
    await copy
      .restoreFrom(await repository.catalog(), repository, "", 0)
      .catch((error: unknown) => this.report(`the backup cannot be restored: ${error}`));
    this.#requireAll(copy, "the backup");
    await this.#checkLeftBehind(repository, copy.values);
    return copy.values;
  }

  /** The reported ranges must hold exactly the uploaded writes that a plain restore lacks. */
  async #checkLeftBehind(repository: Repository, kept: readonly string[]): Promise<void> {
    const catalog = await repository.catalog();
    const reported = new Set<string>();
    for (const { timeline, first, last } of writesLeftBehind(catalog)) {
      const copy = new ListNode();
      await copy.restoreFrom(catalog, repository, "", 0, timeline);
      for (const value of copy.values.slice(first - 1, last)) reported.add(value);
    }
    for (const { value, isStored = false } of this.writes)
      if (reported.has(value) !== (isStored && !kept.includes(value)))
        this.report(
          `${value} is ${reported.has(value) ? "wrongly" : "not"} reported as left behind`,
        );
  }
}

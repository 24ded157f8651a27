import type { Instance, Trap } from "./instance.ts";
import { Platform } from "./platform.ts";

const STEPS = 7;
const RUNNING = ["restoring", "starting", "serving"] as const;
const FAULTS: Trap["fault"][] = ["fail", "lose response", "stall", "crash", "crash and stall"];
const REQUESTS = [
  /^PUT .*identity/,
  /^PUT .*head/,
  /^PUT .*head/,
  /^PUT handover/,
  /^PUT/,
  /^LIST/,
];
/** The time for a restore, a period of silence, and their margins. */
const RECOVERY_MS = 120_000;

/** One random sequence of deployments, stops, restarts and faults, under writes. */
class Redeployments {
  readonly platform: Platform;
  readonly #latencyMs: number;
  /** The releases that fail before they get a write. */
  readonly #failing = new Set<Instance>();

  constructor(seed: number) {
    this.platform = new Platform(seed);
    this.#latencyMs = this.platform.random.pick([5, 60, 60, 400]);
    this.platform.bucket.pageObjects = this.platform.random.pick([1_000, 1_000, 1_000, 16]);
  }

  async run(): Promise<void> {
    const { platform } = this;
    const { random, time } = platform;
    const first = platform.add();
    await platform.run(first.deploy());
    first.latencyMs = this.#latencyMs;
    for (let step = 0; step < STEPS; step += 1) {
      for (const one of platform.inPhase("serving"))
        if (!this.#failing.has(one) && random.chance(1, 2)) void platform.offerWrite(one);
      await time.advance(random.below(400));
      this.#act();
      await time.advance(random.below(random.pick([300, 3_000, 3_000, 14_000])));
    }
    await this.#recover();
  }

  #act(): void {
    const { platform } = this;
    const { random } = platform;
    const any = (...phases: Instance["phase"][]): Instance | undefined => {
      const found = platform.inPhase(...phases);
      return found.length > 0 ? random.pick(found) : undefined;
    };
    const action = random.below(10);
    if (action < 4 && platform.inPhase(...RUNNING).length < 3) {
      this.#deploy();
      if (action === 0) this.#deploy();
    } else if (action < 5) void any("serving")?.stop();
    else if (action === 5) any(...RUNNING)?.kill();
    else if (action === 6)
      any(...RUNNING)?.cutOff(random.below(20_000), random.pick([/./, /^PUT/]));
    else if (action === 7) this.#setTrap(any(...RUNNING));
    else void any("stopped")?.start();
  }

  #setTrap(instance: Instance | undefined): void {
    const { random } = this.platform;
    const trap = { pattern: random.pick(REQUESTS), fault: random.pick(FAULTS) };
    if (instance) instance.trap = { ...trap, stallMs: random.between(1_000, 20_000) };
  }

  #deploy(): void {
    const { platform } = this;
    const { random } = platform;
    const instance = platform.add();
    instance.latencyMs = this.#latencyMs;
    if (random.chance(1, 4)) this.#setTrap(instance);
    const fate = random.below(6);
    if (fate < 2) this.#failing.add(instance);
    void instance.deploy(random.pick([0, 0, 100, 2_000])).then(() => {
      if (instance.phase !== "serving") return;
      if (fate === 0) instance.kill();
      else if (fate === 1) void instance.stop();
      else if (fate < 5) void platform.offerWrite(instance);
    });
  }

  async #recover(): Promise<void> {
    const { platform } = this;
    for (const one of platform.instances) {
      one.trap = undefined;
      one.outage.untilMs = 0;
    }
    const { time, instances } = platform;
    await time.advance(
      Math.max(...instances.map((one) => one.stalledUntilMs)) - time.monotonicMs(),
    );
    platform.trace("the faults have ended");
    const mustResume = (): boolean =>
      platform.activated?.by.phase === "serving" ||
      platform.inPhase("restoring", "starting", "stopping").length > 0;
    if (!(await this.#untilWritable(mustResume))) {
      if (mustResume()) platform.report("no instance resumes");
      void platform.add().deploy();
      if (!(await this.#untilWritable(() => true))) platform.report("a restart does not help");
    }
    await platform.time.advance(2_000 + 20 * this.#latencyMs);
    for (const one of platform.inPhase(...RUNNING, "stopping")) one.kill();
    await platform.checkBackup();
  }

  async #untilWritable(isExpected: () => boolean): Promise<boolean> {
    const { platform } = this;
    const { length } = platform.writes;
    for (let ms = 0; ms < RECOVERY_MS && isExpected(); ms += 3_000) {
      for (const one of platform.inPhase("serving")) void platform.offerWrite(one);
      await platform.time.advance(3_000);
      if (platform.writes.slice(length).some(({ state }) => state === "uploaded")) return true;
    }
    return false;
  }
}

export async function simulateRedeployments(seed: number): Promise<Platform> {
  const simulation = new Redeployments(seed);
  await simulation.run();
  return simulation.platform;
}

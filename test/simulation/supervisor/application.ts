import { delay } from "../../../pkg/runtime/index.ts";
import { DriverSession } from "../../../pkg/sqlite/drivers/server/session.ts";
import { ThreadLock } from "../../../pkg/sqlite/drivers/server/thread-lock.ts";
import type { Exit, Observation } from "../../../pkg/supervisor/core/state.ts";
import type { Instance } from "../../../pkg/supervisor/instance.ts";
import type { Machine, World } from "./world.ts";

export const FAILURE: Exit = { isSuccess: false, text: "exited with code 1", hasListened: false };
export const SUCCESS: Exit = { isSuccess: true, text: "exited with code 0", hasListened: true };

const HANDLE = {
  isReadOnly: false,
  mustExist: false,
  isBlocking: true,
  hasForeignKeys: true,
  busyMs: 5_000,
};

/** An instance that keeps writing its number, through a driver's session, until it has exited. */
export class SimInstance implements Instance {
  readonly world: World;
  readonly machine: Machine;
  readonly number: number;
  readonly exited: Promise<Exit>;
  readonly gone: Promise<void>;
  /** Its event loop is blocked since then. */
  hungAtMs: number | undefined;
  isSignalled = false;
  isGone = false;
  /** Defined from SIGSTOP until SIGCONT. */
  suspension: PromiseWithResolvers<void> | undefined;
  /** The last write of its handler for SIGTERM: undefined until that has ended. */
  farewell: boolean | undefined;
  readonly #exit = Promise.withResolvers<Exit>();
  readonly #session: DriverSession;
  readonly #deps;
  #writing: Promise<unknown> = Promise.resolve();
  #hasExited = false;
  #settled: Promise<void> | undefined;

  constructor(world: World, machine: Machine, term: number | undefined) {
    this.world = world;
    this.machine = machine;
    const { random } = world;
    this.number = world.instances.push(this);
    this.#deps = { ...machine.member.connectionDeps, resolveMs: 15_000 };
    this.#session = new DriverSession(this.#deps, new ThreadLock(this.#deps), HANDLE, { term });
    this.exited = this.#exit.promise;
    this.gone = this.exited.then(async () => {
      await this.#sleep(random.pick([0, 0, 30]));
      this.isGone = true;
    });
    void this.#run();
  }

  get isAlive(): boolean {
    return !this.isGone && this.machine.member.system?.clock === this.#deps.clock;
  }

  exit(exit: Exit): void {
    this.#hasExited = true;
    this.#exit.resolve(exit);
  }

  signal(signal: string): void {
    this.world.trace?.(`${this.machine.name} instance ${this.number} gets ${signal}`);
    if (signal === "SIGSTOP") this.suspension = Promise.withResolvers<void>();
    else if (signal === "SIGCONT") this.#resume();
    else {
      this.isSignalled = true;
      if (signal === "SIGKILL") this.exit({ ...FAILURE, text: "was ended by SIGKILL" });
      else if (!this.machine.ignoresSignals && this.hungAtMs === undefined) void this.#shutDown();
    }
  }

  #resume(): void {
    if (!this.isSignalled && this.number < this.world.instances.length)
      this.world.violate("overlap", `instance ${this.number} resumes beside its successor`);
    this.suspension?.resolve();
    this.suspension = undefined;
  }

  async observe(): Promise<Observation> {
    const { nowMs } = this.world;
    return {
      listener: this.machine.isBroken ? "none" : "own",
      blockedMs: nowMs - (this.hungAtMs ?? nowMs),
      checkFailure: undefined,
      defect: undefined,
      isWaiting: false,
    };
  }

  settle(): Promise<void> {
    return this.fence();
  }

  fence(): Promise<void> {
    this.#settled ??= this.#session.close();
    return this.#settled;
  }

  /** Waits for the previous write, as a blocking driver does. */
  write(suffix = ""): Promise<boolean> {
    const result = this.#writing.then(() => !this.#hasExited && this.#write(suffix));
    this.#writing = result;
    return result;
  }

  async #shutDown(): Promise<void> {
    await this.#sleep(this.world.random.pick([0, 50, 400]));
    this.farewell = await this.write();
    this.exit(SUCCESS);
  }

  async #run(): Promise<void> {
    const { random } = this.world;
    await this.#sleep(random.between(20, 200));
    if (this.machine.isBroken) {
      if (random.chance(1, 2)) await this.write();
      this.exit(FAILURE);
    }
    while (!this.#hasExited && this.hungAtMs === undefined) {
      await this.write();
      await this.#sleep(this.world.pauseMs());
    }
  }

  async #write(suffix: string): Promise<boolean> {
    const { world } = this;
    world.writes += 1;
    const id = world.writes;
    const insert = `INSERT INTO writes (id, instance) VALUES (${id}, ${this.number})${suffix}`;
    const statements = world.random.chance(1, 3) ? ["BEGIN", insert, "COMMIT"] : [insert];
    try {
      for (const sql of statements) await this.#execute(sql);
    } catch (error) {
      world.trace?.(`${this.machine.name} instance ${this.number} write ${id}: ${error}`);
      await this.#execute("ROLLBACK").catch(() => {});
      return false;
    }
    world.acknowledged.set(id, this);
    return true;
  }

  async #execute(sql: string): Promise<void> {
    await this.suspension?.promise;
    const { value, state: _state, ...failure } = await this.#session.execute(sql, []);
    if (value === undefined) throw new Error(JSON.stringify(failure));
  }

  #sleep(ms: number): Promise<void> {
    return delay(this.#deps.timers, ms);
  }
}

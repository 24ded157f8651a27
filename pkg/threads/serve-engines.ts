import { workerData } from "node:worker_threads";
import type { Timers } from "../runtime/index.ts";
import { systemTimers } from "../runtime/node/time.ts";
import type { WorkerData } from "./protocol.ts";
import { Scheduler } from "./scheduler.ts";

export interface EngineContext<Settings> {
  readonly settings: Settings;
  /** From 1 to `workersMax`. No other worker has it until this one has exited. */
  readonly slot: number;
  /**
   * Serves waiting calls if the running one is long. Cheap enough to call per row. Throws if the
   * pool has abandoned the running call.
   *
   * Promises do not settle inside a checkpoint. A method that must not wait for a long call has to
   * return its result synchronously, or use `deferResult`.
   */
  readonly checkpoint: () => void;
  /** Creates a promise that, if a method returns it, is answered at once even inside a checkpoint. */
  readonly deferResult: <T>() => PromiseWithResolvers<T>;
  /** Callbacks of `soon` also run at checkpoints, on behalf of the call that scheduled them. */
  readonly timers: Timers;
}

type EngineLoaders<Engines, Settings> = {
  readonly [Name in keyof Engines]: (context: EngineContext<Settings>) => Promise<Engines[Name]>;
};

/** The main function of a pool's worker. Exposes every public method of the engines. */
export function serveEngines<Engines, Settings>(loaders: EngineLoaders<Engines, Settings>): void {
  const data = workerData as WorkerData;
  const scheduler: Scheduler = new Scheduler(data, (name) =>
    loaders[name as keyof Engines]({
      settings: data.settings as Settings,
      slot: data.slot,
      checkpoint: scheduler.checkpoint,
      deferResult: scheduler.deferResult,
      timers: { after: systemTimers.after, soon: scheduler.soon },
    }),
  );
  scheduler.start();
}

/**
 * Tells which set-aside sets may hold files of a release that was installed on this member. The first
 * comparison after an instance has died or been deposed finds that instance's last changes instead.
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { FILES } from "../../../data-dir/layout.ts";
import { FILE_LIMITS } from "../../../files/limits.ts";
import type { FileService } from "../../../files/node/service.ts";
import { repeatInBackground } from "../../../runtime/node/time.ts";

export class ReleaseFiles {
  readonly #service: FileService;
  /** It exists while the disk has no unlogged change of an instance. */
  readonly #record: string;
  /** The sets that hold no file of a release. */
  #others: readonly string[] = [];
  #state: "unsettled" | "comparing" | "settled" | "running" = "unsettled";

  constructor(service: FileService, dataDir: string) {
    this.#service = service;
    this.#record = path.join(dataDir, FILES.local, "instance-sets");
    try {
      this.#others = [...JSON.parse(readFileSync(this.#record, "utf8"))];
      this.#state = "settled";
    } catch {
      // An instance has run here until the node ended, or the node is new.
    }
    repeatInBackground(FILE_LIMITS.tickMs, () => void this.#onTick());
  }

  get replacedSets(): readonly string[] {
    if (this.#state === "unsettled" || this.#state === "comparing") return [];
    return this.#service.status.setAside.filter((set) => !this.#others.includes(set));
  }

  /** Call when the files are prepared. */
  async beforeInstance(): Promise<void> {
    const { setAside } = await this.#service.refresh();
    if (this.#state === "unsettled" || this.#state === "comparing") this.#save(setAside);
  }

  onInstanceStarted(): void {
    this.#state = "running";
    rmSync(this.#record, { force: true });
  }

  /** @param isLogged - the log has all its changes */
  onInstanceEnded(isLogged: boolean): void {
    if (isLogged) this.#save(this.#others);
    else this.#state = "unsettled";
  }

  async #onTick(): Promise<void> {
    if (this.#state !== "unsettled" || this.#service.status.state !== "idle") return;
    this.#state = "comparing";
    const isCompared = await this.#service.synchronize().then(
      () => true,
      () => false,
    );
    if (this.#state !== "comparing") return;
    if (isCompared) this.#save(this.#service.status.setAside);
    else this.#state = "unsettled";
  }

  #save(others: readonly string[]): void {
    this.#others = others;
    this.#state = "settled";
    try {
      writeFileSync(this.#record, JSON.stringify(others), { mode: 0o600 });
    } catch {
      // A member must run on a full disk. Its next start then takes the instance for one that has died.
    }
  }
}

/** In the node's thread: keeps the writes of each instance of `run` within the listed and local paths. */

import path from "node:path";
import { sh } from "../../base/shell.ts";
import { problemIf } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { probeLandlock } from "../../runtime/node/landlock.ts";
import { ListedPaths } from "../listed-paths.ts";
import type { FilesThread } from "../thread/start-thread.ts";
import { TreeWatch, type WatchSetup } from "../thread/tree-watch.ts";
import { type Grants, grantsOf, isAllLocal } from "../unlisted/grants.ts";
import type { WritePolicy } from "../unlisted/record.ts";

export interface ConfinementDeps {
  readonly policy: WritePolicy;
  /** Undefined if no path is listed. The watch then has no barrier to share, and runs in this thread. */
  readonly calls: FilesThread["calls"] | undefined;
  /** Ends the instance as a failure. */
  fail(cause: string): void;
}

export class Confinement {
  /** Those of the next instance. Undefined if the kernel refuses it nothing. */
  grants: Grants | undefined;
  readonly #deps: ConfinementDeps;
  readonly #hasLandlock: Promise<boolean>;
  #isUnavailable = false;
  #ownWatch: TreeWatch | undefined;
  #unwatched: string | undefined;

  constructor(deps: ConfinementDeps) {
    const { policy } = deps;
    const isNeeded = policy.mayRefuse && !isAllLocal(policy.settings);
    this.#deps = deps;
    this.#hasLandlock = isNeeded ? probeLandlock() : Promise.resolve(false);
    void this.#hasLandlock.then((has) => {
      this.#isUnavailable = isNeeded && !has;
    });
  }

  /** The last step before an instance, which `end` follows. */
  async begin(): Promise<void> {
    const { policy } = this.#deps;
    const { directory, database } = policy.settings;
    this.grants = (await this.#hasLandlock) ? grantsOf(policy) : undefined;
    const homes = [directory, ...(database ? [path.dirname(database)] : [])];
    const paths = new ListedPaths(policy.settings);
    const trees = (this.grants?.opened ?? homes.map((one) => canonicalPath(one))).filter(
      (one) => paths.isUnlisted(one) && !isAllLocal(policy.settings),
    );
    await this.#setWatch(trees.length > 0 ? { policy, trees: [...new Set(trees)] } : undefined);
  }

  /** Records every earlier unlisted write. Never rejects. */
  async flush(): Promise<void> {
    await (this.#deps.calls?.call("flushWatch", []) ?? this.#ownWatch?.flush())?.catch(() => {});
  }

  /** Never rejects. */
  end(): Promise<void> {
    return this.#setWatch(undefined).catch(() => {});
  }

  problems(): HealthProblem[] {
    const unwatched = this.#unwatched;
    return [
      ...problemIf(
        "files_unconfined",
        this.#isUnavailable &&
          "Landlock is unavailable, so a failover loses what a native module or another program writes to an unlisted path outside the working directory",
      ),
      ...problemIf(
        "files_unconfined",
        unwatched &&
          `unlisted writes of native modules and other programs are not seen in ${sh`${unwatched}`}, because its tree has too many directories to watch`,
        {
          remedy: {
            text: "list existing directories instead of files and patterns, or raise fs.inotify.max_user_watches",
          },
        },
      ),
    ];
  }

  async #setWatch(setup: WatchSetup | undefined): Promise<void> {
    const { calls, fail } = this.#deps;
    if (calls !== undefined) {
      this.#unwatched = await calls.call("setWatch", [setup]);
      return;
    }
    this.#ownWatch?.close();
    this.#ownWatch = setup && new TreeWatch(setup, { onWritten: () => {}, onOpenStore: fail });
    this.#unwatched = this.#ownWatch?.unwatched;
  }
}

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Exit, type Nornicd, type NornicdOptions, startNornicd } from "../nornicd.ts";
import { checkPairs, PairWriters, verifyDigest } from "../workloads/pair-writers.ts";

const PID_NAMESPACE = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];

/**
 * Imitates a container's `read_only`, `cap_drop` and `no-new-privileges`. Only `$0` is writable.
 */
const DROP_PRIVILEGES = `mount --bind "$0" "$0"
mount -o remount,bind,ro /
exec setpriv --reuid="$1" --regid="$1" --clear-groups --no-new-privs --bounding-set=-all --inh-caps=-all env HOME=/ "\${@:2}"`;

/**
 * Starts a server in its own PID namespace, as in a container. Needs Linux and root. `kill` signals
 * the server itself instead of `unshare`, so the server has exited when it resolves.
 * @param user - runs the server unprivileged, with write access to its data directory only
 */
export async function startContained(options: NornicdOptions, user?: string): Promise<Nornicd> {
  const lock = ["bash", "-ec", DROP_PRIVILEGES, options.dataDir, user as string];
  const wrapper = [...PID_NAMESPACE, ...(user === undefined ? [] : lock)];
  const server = await startNornicd({ ...options, wrapper });
  return {
    ...server,
    kill: (signal): Promise<Exit> => {
      const { pid } = server.process;
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
      process.kill(Number(children.trim()), signal);
      return server.exited;
    },
  };
}

/** Minimum number of acknowledged writes per round. */
const WRITES_MIN = 10;

export interface OwnersReport {
  readonly acknowledged: number;
  readonly lost: readonly number[];
  /** Rounds in which not exactly one server started, and unexpected start errors. */
  readonly wrong: readonly string[];
}

/**
 * Each round starts two containers on one volume almost simultaneously. One must start and the
 * other must fail on the directory lock. The owner takes writes and is then killed or stopped,
 * which must leave the volume unlocked and consistent.
 */
export async function twoContainersLoop(options: {
  readonly dataDir: string;
  readonly rounds: number;
  readonly log?: (line: string) => void;
}): Promise<OwnersReport> {
  const { dataDir, rounds } = options;
  const all: number[] = [];
  const wrong: string[] = [];
  let next = 1;
  for (let round = 1; round <= rounds; round += 1) {
    const starts = [0, Math.random() * 400].map(async (delayMs) => {
      await sleep(delayMs);
      return startContained({ dataDir });
    });
    const started = await Promise.allSettled(starts);
    const owners = started.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    for (const one of started) {
      if (one.status === "rejected" && !/ELOCKED|is locked by/.test(String(one.reason))) {
        wrong.push(`round ${round}: ${one.reason}`);
      }
    }
    if (owners.length !== 1) wrong.push(`round ${round}: ${owners.length} serve`);
    for (const owner of owners) {
      const writers = new PairWriters(next);
      const writing = writers.run(owner.url, 8);
      while (writers.acknowledged.length < WRITES_MIN && owner.process.exitCode === null) {
        await sleep(20);
      }
      await sleep(Math.random() * 200);
      await owner.kill(Math.random() < 0.7 ? "SIGKILL" : "SIGTERM");
      await writing;
      next = writers.nextNumber;
      all.push(...writers.acknowledged);
    }
    if (round % 10 === 0)
      options.log?.(`${round} rounds, ${all.length} writes, ${wrong.length} wrong`);
  }
  const last = await startContained({ dataDir });
  const { missing } = await checkPairs(last.url, all);
  await verifyDigest(last.url);
  await last.kill("SIGTERM");
  return { acknowledged: all.length, lost: missing, wrong };
}

import type {
  AnyReplicator,
  HaStandbyReplicator,
  MultiRegionReplicator,
  RaftReplicator,
} from "../../../pkg/replication/client/index.ts";
import type { ReplicationError } from "../../../pkg/replication/index.ts";
import { importFromReleased } from "../../harness/released.ts";
import { CURRENT, type Deployment, type Member, type Release } from "../slowness/deployment.ts";
import { restartInTurn, type Target } from "./faults.ts";

const RAISE_MS = 30_000;

export const importPrevious = (): Promise<Release> =>
  importFromReleased("test/simulation/slowness/release.ts");

/** Gives the previous release to at least one member. With several, at least one is upgraded. */
export function mixReleases({ hosts, members, random, releases }: Deployment, previous: Release) {
  const [old, upgraded] = random.shuffle([...members]);
  for (const host of hosts)
    if (host === old || (host !== upgraded && random.chance(1, 2))) releases.set(host, previous);
}

/** Each resolves to whether the response is right, in a healthy deployment of two releases. */
type Requests<R> = Record<string, (via: R, member: Member, all: Deployment) => Promise<boolean>>;

const ANY_MODE: Requests<AnyReplicator> = {
  "upgrade status": async (via, { group }, deployment) => {
    const { members } = await via.upgradeStatus();
    return deployment
      .membersOf(group)
      .every(({ name, release }) =>
        members.some(({ node, newest }) => node === name && newest === release.LEVEL_NEWEST),
      );
  },
  "finish upgrade": (via, { release }) =>
    via.finishUpgrade().then(
      ({ raised }) => release !== CURRENT && !raised,
      ({ code }: ReplicationError) => release === CURRENT && code === "CONFLICT",
    ),
};

const REPLICATED: Requests<RaftReplicator> = {
  verify: async (via) => (await via.verify()).result === "equal",
  "transfer leadership": async (via, { group }, deployment) => {
    const followers = deployment.membersOf(group).filter(({ isLeader }) => !isLeader);
    const target = deployment.random.pick(followers);
    await via.transferLeadership({ target: target.name });
    return deployment.waitFor(1_000, () => target.isLeader);
  },
};

const PAIR: Requests<HaStandbyReplicator> = {
  "pause failover": async (via) => {
    const paused = await via.pauseFailover(60_000);
    const resumed = await via.resumeFailover();
    const failed = [...paused.failed, ...resumed.failed];
    return paused.until !== null && resumed.until === null && failed.length === 0;
  },
};

const RAFT: Requests<RaftReplicator> = {
  "demote and promote": async (via, { group }, deployment) => {
    const name = deployment.random.pick(group);
    const isLearner = async () =>
      (await via.members()).some(({ id, role }) => id === name && role === "learner");
    await via.demoteVoter(name);
    const wasLearner = await isLearner();
    await via.promoteLearner(name);
    // The call only marks the learner, which the leader promotes once it has caught up.
    return wasLearner && deployment.waitFor(2_000, async () => !(await isLearner()));
  },
};

const REGIONS: Requests<MultiRegionReplicator> = {
  regions: async (via) => (await via.regions()).length === 1,
};

/** Sends one admin request through any member, so that it crosses releases in either direction. */
export async function administer(deployment: Deployment): Promise<void> {
  const { layout, members, random, trace } = deployment;
  const member = random.pick(members);
  const requests: Requests<never> = {
    ...ANY_MODE,
    ...(member.group.length > 1 && { ...REPLICATED, ...(layout.arbiter ? PAIR : RAFT) }),
    ...(layout.mode === "multi_region" && REGIONS),
  };
  const [name, send] = random.pick(Object.entries(requests));
  trace?.(`ADMIN ${name} through ${member.name}`);
  const outcome = await send(member.replicator as never, member, deployment).catch(String);
  if (outcome !== true) deployment.violate("error", `${name} through ${member.name}: ${outcome}`);
}

/** Restarts each host of the previous release with this one. */
export function upgradeInTurn(target: Pick<Target, "deployment" | "hold">): Promise<void> {
  const { deployment } = target;
  const hosts = [...deployment.releases.keys()];
  return restartInTurn(target, hosts, (host) => deployment.upgrade(host));
}

/** Repeats `finishUpgrade`, which a fault may fail, until every member has the newest level. */
export async function finishUpgrade(deployment: Deployment): Promise<void> {
  const { members, random, trace } = deployment;
  const isRaised = async ({ storage }: Member) =>
    (await storage.format?.())?.level === CURRENT.LEVEL_NEWEST;
  const hasFinished = async (): Promise<boolean> => {
    const { name, isRunning, isRestarting, replicator } = random.pick(members);
    if (!isRunning || isRestarting) return false;
    trace?.(`ADMIN finish upgrade through ${name}`);
    const finished = (replicator as AnyReplicator).finishUpgrade().then(
      () => true,
      () => false,
    );
    // The call never ends if its process is killed.
    return Promise.race([finished, deployment.sleep(2_000).then(() => false)]);
  };
  const isDone =
    (await deployment.waitFor(RAISE_MS, hasFinished)) &&
    (await deployment.waitFor(RAISE_MS, async () =>
      (await Promise.all(members.map(isRaised))).every(Boolean),
    ));
  if (!isDone) deployment.violate("progress", "the format level was not raised on every member");
}

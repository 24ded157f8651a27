import type { AdminAction } from "../../../pkg/replication/requests.ts";
import { Checker } from "./checker.ts";
import { Deployment } from "./deployment.ts";
import { addressOf, type Settings, settingsOf } from "./layout.ts";
import { union, without } from "./ledger.ts";
import { type Machine, STOPS } from "./machine.ts";
import { admin, Operator, recoverNode, rejoinNode } from "./operator.ts";
import { installationMistakes, staleSettings } from "./stale-settings.ts";
import { findDisorder } from "./status.ts";
import type { World } from "./world.ts";

const ELECTION_MS = 2_500;
const KEPT_CHANGES = 2;
const SHORT_RETENTION: Settings = {
  NORNICDB_CLUSTER_CROSS_REGION_KEPT_CHANGES: `${KEPT_CHANGES}`,
  NORNICDB_CLUSTER_TOMBSTONE_RETENTION: "0s",
};
/** Overrides the quorum, so that two sides may acknowledge writes. */
const NEEDLESS_RECOVERY = "fault: needless recover";

/**
 * One generated run in which every disk stays intact. After the installation, and again after a
 * series of incidents, the printed hints must restore service with every promised write.
 */
export async function operationsScenario(world: World): Promise<void> {
  const { random, layout } = world;
  const deployment = await Deployment.create(world, "own");
  if (layout.mode === "multi_region" && random.chance(1, 2)) {
    world.tags.add("fault: short retention");
    for (const one of deployment.machines) one.settings = { ...one.settings, ...SHORT_RETENTION };
  }
  await (layout.bootstrap === "converted" ? convert(deployment) : install(deployment));
  await requireWayOut(deployment);
  if (world.violations.length > 0) return;
  const oldFormat = await findOldFormat(deployment);
  if (layout.mode !== "standalone" && random.chance(1, 5)) await runOfflineCommand(deployment);
  for (let left = random.between(1, 5); left > 0; left -= 1) {
    await random.pick(INCIDENTS)(deployment, random.pick(deployment.machines));
    await pauseAndWrite(deployment);
  }
  await requireWayOut(deployment);
  if (oldFormat !== undefined) world.violate("old format", oldFormat);
}

/** Restarts a standby during its full sync, which few generated runs do. */
export async function interruptedFullSync(world: World): Promise<void> {
  const deployment = await Deployment.create(world, "own");
  await requireWayOut(deployment);
  const [primary] = deployment.leaders as [Machine];
  const standby = deployment.machines.find((one) => one !== primary) as Machine;
  await deployment.write(4);
  await admin(primary, "compact");
  const event = `event: ${world.random.pick(["snapshot_receiving", "snapshot_received"])}`;
  world.tags.delete(event);
  await rejoinNode(deployment, standby);
  for (let ms = 0; ms < ELECTION_MS && !world.tags.has(event); ms += 1) await world.sleep(1);
  await world.sleep(world.random.below(8));
  await restart(deployment, standby);
  await requireWayOut(deployment);
}

async function pauseAndWrite(deployment: Deployment): Promise<void> {
  const { world } = deployment;
  if (world.random.chance(1, 2)) await deployment.awaitLeaders(ELECTION_MS);
  await world.sleep(world.random.pick([0, 3, 20, 300]));
  await deployment.write(world.random.pick([0, 1, KEPT_CHANGES + 2]));
}

/** The first start, in any order, with restarts, a partition and a mistake in the settings. */
async function install(deployment: Deployment): Promise<void> {
  const { world, machines } = deployment;
  const { random, layout } = world;
  if (random.chance(1, 2)) return deployment.start();
  world.tags.add("fault: interrupted installation");
  if (random.chance(1, 3)) {
    const machine = random.pick(machines);
    setStale(machine, random.pick(installationMistakes(layout, machine.name)));
  }
  if (random.chance(1, 2)) deployment.isolate(random.pick(machines));
  for (const machine of random.shuffle([...machines, random.pick(machines)])) {
    await restart(deployment, machine);
    await pauseAndWrite(deployment);
  }
  if (random.chance(1, 2)) await deployment.stop(random.pick(STOPS));
}

/** Converts a single node or a pair to a Raft cluster, and interrupts the nodes that join. */
async function convert(deployment: Deployment): Promise<void> {
  const { world, machines } = deployment;
  const { random, layout } = world;
  const [first, ...others] = machines as [Machine, ...Machine[]];
  const mode = random.pick(["standalone", "ha_standby"] as const);
  const former = machines.slice(0, mode === "standalone" ? 1 : 2);
  const groups = [former.map(({ name }) => name)];
  world.tags.add(`fault: interrupted conversion from ${mode}`);
  for (const one of former) one.settings = settingsOf({ ...layout, mode, groups }, one.name);
  await deployment.start(former);
  await deployment.awaitLeaders(4 * ELECTION_MS);
  await deployment.write(random.between(1, 8));
  for (const one of former.toReversed()) await one.stop("shutdown");
  for (const one of machines) {
    const seeds = machines.filter((other) => other !== one).map(({ name }) => addressOf(name));
    one.settings = {
      ...settingsOf(layout, one.name),
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
      NORNICDB_CLUSTER_RAFT_JOIN: seeds.join(),
    };
  }
  await recoverNode(deployment, first);
  await pauseAndWrite(deployment);
  for (const one of others) {
    await one.start();
    const knowsLeader = (): boolean => one.process?.replicator.leaderId() !== null;
    for (let ms = 0; ms < ELECTION_MS && !knowsLeader(); ms += 1) await world.sleep(1);
    await world.sleep(random.below(8));
    await restart(deployment, one);
  }
}

function setStale(machine: Machine, settings: Settings): void {
  machine.trace(`GETS the settings ${JSON.stringify(settings)}`);
  machine.staleSettings = settings;
}

async function restart({ world }: Deployment, machine: Machine): Promise<void> {
  await machine.stop(world.random.pick(STOPS));
  await machine.start();
}

/** Call in full working order, when the other members have all of a node's writes. */
async function runOfflineCommand(deployment: Deployment): Promise<void> {
  const { random, layout, tags } = deployment.world;
  const machine = random.pick(deployment.machines);
  if (deployment.groupOf(machine).length === 1) return;
  const recovers = layout.mode === "raft" && random.chance(1, 2);
  tags.add(recovers ? NEEDLESS_RECOVERY : "fault: needless rejoin");
  await (recovers ? recoverNode : rejoinNode)(deployment, machine);
  await pauseAndWrite(deployment);
  // Another incident before the node has its data again would amount to the loss of a disk.
  await requireWayOut(deployment);
}

type Command = readonly [AdminAction, object?];

function commandsFor(deployment: Deployment, machine: Machine): readonly Command[] {
  const { world, machines } = deployment;
  const group = deployment.groupOf(machine);
  const { name } = world.random.pick(group);
  const ofReplicas: Command[] = [
    ["compact"],
    ["transfer leadership", { target: name }],
    ["reseed", { node_id: name }],
  ];
  const ofMembers: Command[] = [
    ...ofReplicas,
    ["remove member", { node_id: name }],
    ["remove member", { node_id: machine.name }],
    ["add member", { node_id: name, address: addressOf(name) }],
  ];
  switch (world.layout.mode) {
    case "standalone":
      return [["compact"], ["finish upgrade"]];
    case "raft":
      return ofMembers;
    case "ha_standby":
      return [...ofReplicas, ["promote"], ["pause failover", { for_ms: 3_600_000 }]];
    case "multi_region": {
      const remote = world.random.pick(machines.filter((one) => !group.includes(one)));
      const region = remote.config.region.id;
      return [
        ...(group.length > 1 ? ofMembers : []),
        ...Array<Command>(3).fill(["give up region", { region }]),
        ["readmit region", { region }],
        ["promote region"],
      ];
    }
  }
}

async function runCommand(deployment: Deployment, machine: Machine): Promise<void> {
  const { random, tags } = deployment.world;
  const [action, args] = random.pick(commandsFor(deployment, machine));
  if ((await admin(machine, action, args)) === undefined) tags.add(`fault: ${action}`);
}

const INCIDENTS: readonly ((deployment: Deployment, machine: Machine) => Promise<void>)[] = [
  runCommand,
  runCommand,
  runCommand,
  restart,
  ({ world }, machine) => machine.stop(world.random.pick(STOPS)),
  (deployment) => deployment.stop(deployment.world.random.pick(STOPS)),
  async (deployment, machine) => deployment.isolate(machine),
  async (deployment, machine) => deployment.isolate(deployment.isolated ? undefined : machine),
  async ({ world }, machine) => {
    world.tags.add("fault: stale settings");
    await machine.stop(world.random.pick(STOPS));
    setStale(machine, world.random.pick(staleSettings(world.layout, machine.name)));
    await machine.start();
  },
];

async function requireWayOut(deployment: Deployment): Promise<void> {
  const { world, machines } = deployment;
  const { layout, ledger, tags } = world;
  deployment.isolate(undefined);
  await deployment.start();
  // The status shows the effect of a command from the next tick on.
  await world.sleep(100);
  // An impatient operator also follows the hints of states that would end by themselves.
  await world.waitOut(world.random.pick([100, ELECTION_MS]), () => findDisorder(deployment));
  await new Operator(deployment, "intact").restoreService();
  await new Checker(deployment).requireRecovery();
  if (world.violations.length > 0) return;
  const missing = without(ledger.acknowledged.keys(), await (machines[0] as Machine).content());
  if (missing.length === 0) return;
  const isLossy =
    layout.mode === "ha_standby" &&
    (layout.syncMode === "async" || layout.policy === "availability");
  const gone = without(missing, union(...machines.map((one) => one.setAside())));
  if (gone.length > 0) world.violate("destroyed", `no disk holds ${gone.join()}`);
  else if (isLossy) tags.add("exception: a lossy failover salvaged writes");
  else if (tags.has(NEEDLESS_RECOVERY)) tags.add("exception: a forced fork was set aside");
  else world.violate("destroyed", `the hints have displaced ${missing.join()}`);
}

async function findOldFormat({ world, leaders }: Deployment): Promise<string | undefined> {
  for (const { name, process } of world.layout.hasOwnState ? [] : leaders) {
    const { level, newest } = (await process?.store.storage.format?.()) ?? {};
    if (level === undefined || level !== newest)
      return `${name} is new, but has level ${level} of ${newest}`;
  }
  return undefined;
}

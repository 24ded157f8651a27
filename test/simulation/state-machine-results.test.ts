import { expect, it } from "vitest";
import { NO_POSITION } from "../../pkg/base/index.ts";
import { type CommandsHandle, defineStateMachine } from "../../pkg/state-machine/index.ts";
import { MachineState } from "../../pkg/state-machine/machine-state.ts";
import { MachineCluster } from "../support/machine-cluster.ts";

const machine = defineStateMachine({
  initial: () => ({ total: 0 }),
  commands: {
    add: (state, { n }: { n: number }) => (state.total += n),
    date: () => ({ at: new Date(0) }),
  },
});

it.each(["standalone", "raft", "ha_standby"] as const)(
  "in %s, no error invites a duplicate of an applied command",
  async (mode) => {
    const cluster = await MachineCluster.start(machine, mode);
    const { node } = cluster.follower;
    const send = () =>
      cluster.run(node.apply({ op: "date" }, { requestId: "r" })).catch((error) => error);
    const first = await send();
    expect(first).toMatchObject({ code: "COMMIT_UNKNOWN", outcome: "applied" });
    expect(await send()).toMatchObject({ outcome: "applied", message: first.message });
    await expect(cluster.run(node.apply({ op: "add", n: 1 }, { requestId: "r" }))).rejects.toThrow(
      "do not send it under a new id",
    );
  },
);

it("a watch event has the op and the result of its command", async () => {
  const cluster = await MachineCluster.start(machine, "standalone");
  const node = cluster.leader.node as CommandsHandle<{ total: number }, typeof machine.commands>;
  const next = node.watch().next();
  await cluster.run(node.apply({ op: "add", n: 2 }));
  const { value: event } = await next;
  expect(event).toMatchObject({ op: "add", result: 2 });
});

it("the snapshot of another runtime is refused with its remedy", () => {
  const foreign = Buffer.of(13, 0, 0, 0, 2);
  const image = { position: NO_POSITION, body: [foreign, foreign, foreign], stateBytes: 5 };
  expect(() => new MachineState(machine, image)).toThrow("another JavaScript runtime");
});

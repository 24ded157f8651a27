import { expect, it } from "vitest";
import { ReleaseCluster } from "../../support/release-cluster.ts";

function apply({ account }, amount) {
  if (amount < 0) throw new Error("insufficient funds");
  account.balance += amount;
}

const balances = (cluster) => cluster.read(({ account }) => account.balance);

async function depositAndThrow(mode, definition) {
  const cluster = await ReleaseCluster.of(mode, { ...definition, apply });
  await cluster.apply(100);
  await expect(cluster.apply(-1)).rejects.toThrow();
  return cluster;
}

it.each(["standalone", "raft", "ha_standby"])(
  "SM-30 a shallow copy of a constant does not repeat commands in %s",
  async (mode) => {
    const empty = Object.freeze({ account: { balance: 0 } });
    const initial = () => ({ ...empty });
    const cluster = await depositAndThrow(mode, { initial });
    expect(await balances(cluster)).toEqual(cluster.each(100));
    await cluster.deploy(cluster.names, { initial, apply }, "kill");
    expect(await balances(cluster)).toEqual(cluster.each(100));
  },
);

it("SM-30 a constant in a private field does not repeat commands", async () => {
  class Bank {
    #account;
    constructor(account) {
      this.#account = account;
    }
    get account() {
      return this.#account;
    }
  }
  const empty = { balance: 0 };
  const cluster = await depositAndThrow("standalone", {
    initial: () => new Bank(empty),
    snapshot: ({ account }) => account,
    restore: (account) => new Bank(account),
  });
  expect(await balances(cluster)).toEqual([100]);
});

it("SM-30 a state that cannot be serialized is rebuilt only if initial() repeats it", async () => {
  const create = () => ({ account: { balance: 0 }, format: String });
  expect(await balances(await depositAndThrow("standalone", { initial: create }))).toEqual([100]);
  const empty = create();
  const shared = await depositAndThrow("standalone", { initial: () => empty });
  expect((await shared.health("a")).reason).toContain("initial() returned another state");
});

it.each(["standalone", "raft"])(
  "SM-30 a constant from migrate does not repeat commands in %s",
  async (mode) => {
    const empty = { balance: 0 };
    const migrate = (state) => void Object.assign(state, { account: empty });
    const cluster = await depositAndThrow(mode, { initial: () => ({}), version: 2, migrate });
    expect(await balances(cluster)).toEqual(cluster.each(100));
  },
);

it("SM-30 a constant that commands change stops the rebuild, and a new process has the right state", async () => {
  const load = (empty = { balance: 0 }) => ({
    initial: () => ({}),
    apply: (state, amount) => apply(Object.assign(state, { account: empty }), amount),
  });
  const cluster = await ReleaseCluster.of("standalone", load());
  await cluster.apply(100);
  await expect(cluster.apply(-1)).rejects.toThrow();
  expect((await cluster.health("a")).reason).toContain("such as a module constant");
  await cluster.deploy(["a"], load(), "kill");
  expect(await balances(cluster)).toEqual([100]);
});

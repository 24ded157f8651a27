// A node of the chaos test `exceptions`. Its argument is the URL of the library.

const { openStateMachine, reject } = await import(process.argv[2]);
const isCorrected = process.env.NORNICDB_CLUSTER_RELEASE_ID === "corrected";

class NoFunds extends Error {}

const ledger = {
  errors: [NoFunds],
  initial: () => ({ payments: 0, accounts: new Map() }),
  commands: {
    fill({ accounts }, { count }) {
      for (let id = 0; id < count; id += 1)
        accounts.set(id, { name: `account ${id}`, balance: 100 });
    },
    pay(state, { id, amount }) {
      const account = state.accounts.get(id);
      if (isCorrected && !account) reject("NOT_FOUND", "no such account");
      if (amount > account?.balance) throw new NoFunds("insufficient funds");
      state.payments += 1;
      account.balance -= amount;
    },
  },
};
const log = (level, event, text) => level !== "debug" && console.log(new Date(), event, text);
const logger = { log, child: () => logger };
const node = await openStateMachine(ledger, { env: process.env, logger });

const METHODS = {
  apply: ({ command, requestId }) => node.apply(command, { requestId }),
  health: () => node.health(),
  compact: () => node.replicator.compact({ timeoutMs: 60_000 }),
  payments: () => node.read(({ payments }) => payments, { level: "LEADER" }),
};
process.on("message", async ({ id, method, args }) => {
  const result = await METHODS[method](args).catch(({ code, rejection, exception }) => ({
    failure: (rejection ?? exception)?.name ?? code,
  }));
  process.send({ id, result });
});
process.on("disconnect", () => process.exit());
process.once("SIGTERM", () => node.close().then(() => process.exit()));

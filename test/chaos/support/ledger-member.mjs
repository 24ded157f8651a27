// A node of the chaos test `exceptions`. Its argument is the URL of the library. A payment from an
// unknown account throws in the release `faulty`, is rejected in `corrected`, and counts in `lenient`.

import { logger, serve } from "./member-program.mjs";

const { openStateMachine, reject } = await import(process.argv[2]);
const release = process.env.NORNICDB_CLUSTER_RELEASE_ID;
let badExecutions = 0;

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
      if (!account) badExecutions += 1;
      if (!account && release === "corrected") reject("NOT_FOUND", "no such account");
      if (amount > account?.balance) throw new NoFunds("insufficient funds");
      state.payments += 1;
      if (account || release !== "lenient") account.balance -= amount;
      return state.payments;
    },
  },
};
const node = await openStateMachine(ledger, { env: process.env, logger });

serve(node, {
  apply: ({ command, requestId }) => node.apply(command, { requestId }),
  compact: () => node.replicator.compact({ timeoutMs: 60_000 }),
  order: ({ action, ...args }) => node.replicator.order(action, args, { timeoutMs: 60_000 }),
  payments: () => node.read(({ payments }) => payments, { level: "LEADER" }),
  work: async () => ({ badExecutions, cpuMs: Math.round(process.cpuUsage().user / 1_000) }),
});

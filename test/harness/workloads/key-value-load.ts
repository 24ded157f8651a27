// One node of the key-value example that takes requests as JSON lines: `write`, `count`, `health`.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { openStateMachine, ReplicationError } from "nornic-replication";
import { keyValue } from "../../../examples/key-value/key-value.ts";

const IN_FLIGHT = 512;

const store = await openStateMachine(keyValue, { env: process.env });

async function retry<T>(attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof ReplicationError) || error.code === "STORAGE_FAILED") throw error;
      await sleep(100);
    }
  }
}

async function write(from: number, to: number): Promise<null> {
  let next = from;
  const client = async () => {
    for (let n = next++; n < to; n = next++) {
      const command = { op: "put", key: `k${n}`, value: `v${n}` } as const;
      await retry(() => store.apply(command, { requestId: command.key }));
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, client));
  return null;
}

function count(to: number) {
  return store.read(
    ({ items, revision }) => {
      let present = 0;
      for (let n = 0; n < to; n += 1) if (items.get(`k${n}`)?.value === `v${n}`) present += 1;
      return { present, revision };
    },
    { level: "QUORUM" },
  );
}

for await (const line of createInterface({ input: process.stdin })) {
  const { op, from, to } = JSON.parse(line);
  const run = () =>
    op === "write" ? write(from, to) : op === "count" ? count(to) : store.health();
  process.stdout.write(`${JSON.stringify(await retry<unknown>(run))}\n`);
}
await store.close();

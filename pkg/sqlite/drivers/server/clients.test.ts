import { expect, it } from "vitest";
import { VirtualTime } from "../../../../test/support/index.ts";
import { LocalClients } from "./clients.ts";

function openClient() {
  const time = new VirtualTime();
  const creations = [];
  const closed = [];
  const pipes = {
    create: () => creations[creations.push(Promise.withResolvers<void>()) - 1].promise,
  };
  const serverDeps = () => ({ connectionDeps: { clock: time, timers: time }, pipes });
  const client = new LocalClients({ timers: time, serverDeps }).add({}, {});
  const finish = async (at: number) => {
    creations[at].resolve({ name: `pipe ${at}`, close: () => closed.push(at) });
    await time.advance(1);
  };
  return { client, closed, finish };
}

it("keeps the pipe of the last request, even if that of a terminated call is created later", async () => {
  const { client, closed, finish } = openClient();
  void client.call("pipe", ["writer"]);
  const last = client.call("pipe", ["writer"]);
  await finish(1);
  await finish(0);
  expect([await last, closed]).toEqual([{ value: "pipe 1" }, [0]]);
});

it("closes a pipe that is created after its client has closed", async () => {
  const { client, closed, finish } = openClient();
  const response = client.call("pipe", ["writer"]);
  await client.close();
  await finish(0);
  expect([await response, closed]).toEqual([{ value: undefined }, [0]]);
});

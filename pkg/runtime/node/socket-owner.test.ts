import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { requires, skipUnless } from "../../../test/harness/prerequisites.ts";
import { peerOwner } from "./socket-owner.ts";

async function listen(host: string) {
  const server = createServer({ allowHalfOpen: true });
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return async (target = host) => {
    const client = connect((server.address() as AddressInfo).port, target);
    const [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
    onTestFinished(() => {
      for (const socket of [client, accepted]) socket.destroy();
    });
    return { client, accepted: accepted as Socket };
  };
}

describe("the owner of a connection's other end", requires("linux"), () => {
  for (const [host, target] of [
    ["127.0.0.1", "127.0.0.1"],
    ["127.0.0.2", "127.0.0.2"],
    ["::1", "::1"],
    ["127.0.0.1", "::ffff:127.0.0.1"],
    ["::ffff:127.0.0.1", "127.0.0.1"],
  ] as const)
    it(`is found on ${host} for a client of ${target}`, async (context) => {
      if (`${host}${target}`.includes(":")) skipUnless(context, "ipv6");
      const { accepted } = await (await listen(host))(target);
      expect(await peerOwner(accepted)).toBe(process.geteuid?.());
    });

  it("is found after a half-close, and absent after a close, although listed as root's", async () => {
    const { client, accepted } = await (await listen("127.0.0.1"))();
    client.end();
    await once(accepted.resume(), "end");
    expect(await peerOwner(accepted)).toBe(process.geteuid?.());
    await once(client.destroy(), "close");
    expect(await peerOwner(accepted)).toBe("absent");
  });

  it("is absent after a reset, and does not disturb the lookups that share its scan", async () => {
    const open = await listen("127.0.0.1");
    const pairs = [];
    for (let n = 0; n < 300; n += 1) pairs.push(await open());
    const { client, accepted } = await open();
    const { localAddress, localPort, remoteAddress, remotePort } = accepted;
    client.resetAndDestroy();
    await once(accepted.resume(), "error");
    const gone = { localAddress, localPort, remoteAddress, remotePort };
    const owners = await Promise.all([gone, ...pairs.map((pair) => pair.accepted)].map(peerOwner));
    expect(owners).toEqual(["absent", ...pairs.map(() => process.geteuid?.())]);
  });
});

import { describe, expect, it } from "vitest";
import type { Network, Stream } from "../../pkg/runtime/index.ts";
import { nodeNetwork } from "../../pkg/runtime/node/index.ts";
import { networkContract } from "./index.ts";

const example = new URL("../../examples/front-end/unix-network.mjs", import.meta.url).href;
const { unixNetwork }: { unixNetwork: Network } = await import(example);
const address = { host: "127.0.0.1", port: 0 };

describe.each([
  ["TCP", { network: nodeNetwork(), address }],
  [
    "the example's Unix sockets",
    { network: unixNetwork, address: { host: `p${process.pid}`, port: 1 } },
  ],
])("network contract: %s", (_name, subject) => {
  const cases = networkContract(() => subject);
  it.each(cases.map((one) => [one.title, one] as const))("%s", (_title, one) => one.run());
});

/** TCP, with some members of each accepted or dialled stream replaced. */
function faulty(replace: (stream: Stream) => Partial<Stream>): Network {
  const tcp = nodeNetwork();
  const wrap = (stream: Stream): Stream => ({
    remote: stream.remote,
    peerNames: stream.peerNames,
    get pendingBytes() {
      return stream.pendingBytes;
    },
    start: (handlers) => stream.start(handlers),
    write: (bytes) => stream.write(bytes),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    destroy: () => stream.destroy(),
    ...replace(stream),
  });
  return {
    connect: async (to, options) => wrap(await tcp.connect(to, options)),
    listen: (at, options, onStream) => tcp.listen(at, options, (stream) => onStream(wrap(stream))),
  };
}

const ignoresTls: Network = {
  ...nodeNetwork(),
  listen: (at, options, onStream) =>
    nodeNetwork().listen(at, { ...options, tls: undefined }, onStream),
};

it.each<[string, Network, string, RegExp]>([
  [
    "corrupts bytes",
    faulty((stream) => ({ write: (bytes) => stream.write(bytes.map((byte) => byte & 127)) })),
    "delivers",
    /bytes differ/,
  ],
  [
    "buffers without bound",
    faulty((stream) => ({ write: (bytes) => stream.write(bytes) || true })),
    "applies backpressure",
    /never blocks/,
  ],
  [
    "reports a close twice",
    faulty((stream) => ({
      start: (handlers) =>
        stream.start({
          ...handlers,
          onClose: () => {
            handlers.onClose();
            handlers.onClose();
          },
        }),
    })),
    "calls onClose",
    /called once/,
  ],
  ["ignores TLS", ignoresTls, "never ignores", /implement TLS/],
])("the network contract fails a transport that %s", async (_fault, network, title, message) => {
  const found = networkContract(() => ({ network, address })).find((one) =>
    one.title.startsWith(title),
  );
  await expect(found?.run()).rejects.toThrow(message);
});

import { afterEach, expect, it } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/replication/ports/format-level.ts";
import { decodeEnvelope, type TransportOptions } from "../../pkg/transport/index.ts";
import { readFixture } from "../compat/formats/fixture.ts";
import {
  codeOf,
  echo,
  frame,
  request,
  SECRET,
  TransportSimulation,
} from "./transport-simulation.ts";

let sim = new TransportSimulation();
afterEach(async () => {
  await sim.end();
  sim = new TransportSimulation();
});

const TEXT = "a confidential row";

/** Node a calls node b on each lane. The hello of each `altered` node loses its offer to encrypt. */
async function exchange(options: Partial<TransportOptions>, altered: readonly string[] = []) {
  let recorded = "";
  const node = (name: string) => {
    const network = sim.tapped(name, (bytes) => {
      const text = Buffer.from(bytes).toString("latin1");
      recorded += text;
      if (!altered.includes(name)) return bytes;
      return Buffer.from(text.replace('"encrypts":true', '"encrypts":null'), "latin1");
    });
    return sim.node(name, { ...options, network });
  };
  await sim.run(node("b").listen(echo));
  const peer = node("a").connect({ address: "b:7688" });
  const calls = (["urgent", "normal", "bulk"] as const).map((priority) =>
    codeOf(peer.call(request(TEXT), { timeoutMs: 900, priority })),
  );
  const outcomes = [...new Set(await sim.run(Promise.all(calls)))];
  return { outcomes, isReadable: recorded.includes(TEXT) };
}

const atLevel = (level: number) => ({ format: { current: { level, newest: level } } });

it.each([
  ["the newest level", atLevel(LEVEL_NEWEST)],
  ["a state machine with a lower newest level", atLevel(3)],
  ["a state machine without levels", {}],
  ["a rotation", { secret: Buffer.from("the secret of next year"), previousSecret: SECRET }],
])("TR-59 a secret encrypts every lane, with %s", async (_, options) => {
  expect(await exchange(options)).toEqual({ outcomes: ["answered"], isReadable: false });
});

it("TR-59 without a secret, the frames are plain at every level", async () => {
  const options = { ...atLevel(LEVEL_NEWEST), secret: undefined, insecure: true };
  expect(await exchange(options)).toEqual({ outcomes: ["answered"], isReadable: true });
});

it.each([[["a"]], [["b"]], [["a", "b"]]])(
  "TR-59 the handshake fails if the offer of %j is lost on the way",
  async (altered) => {
    expect(await exchange({}, altered)).toEqual({
      outcomes: ["REFUSED wrong_version"],
      isReadable: false,
    });
  },
);

it("TR-60 refuses a command of 0.9.0, which claims to support every level", async () => {
  await sim.run(sim.node("n2", atLevel(LEVEL_NEWEST)).listen(echo));
  const hello = readFixture("handshake-with-a-secret").get("n1 sends type 19") as Buffer;
  const { type, payload } = decodeEnvelope(hello.subarray(4));
  const old = await sim.raw("n2");
  old.stream.write(frame(type, { ...Object(payload), level: 1, newest: 2 ** 31 }));
  await sim.time.advance(50);
  expect(old.bodies).toEqual([expect.stringContaining("upgrade every node to 0.10.0 first")]);
});

import { expect, it } from "vitest";
import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import { type SeededRandom, seededRandom } from "../../../pkg/simulation/seeded-random.ts";
import {
  bytesOf,
  HANDSHAKE,
  MANIFEST_CHOICE,
  openConnection,
  type Step,
  settle,
} from "../../support/bolt/bare-connection.ts";

/** The number of corrupted messages, each sent among valid ones. `SIM_COUNT` overrides it. */
const COUNT = Number(process.env.SIM_COUNT ?? 1_000);
const SEED = Number(process.env.SIM_SEED ?? 1);
const MESSAGES_PER_CONNECTION = 20;

/** Client request sequences, in which any byte may be corrupted. */
const SCRIPTS: readonly (readonly Step[])[] = [
  ["run", "pull"],
  ["begin", "run", "discard", "commit"],
  ["begin", "run", "rollback"],
  ["endless", "reset"],
  ["commit", "run", "reset"],
  ["route", "logoff", "logon"],
  ["large"],
  ["reset"],
];

/** Replaces, deletes or inserts some bytes. */
function mutate(bytes: Buffer, random: SeededRandom): Buffer {
  const at = random.below(bytes.length);
  const [before, after] = [bytes.subarray(0, at), bytes.subarray(at)];
  const kind = random.below(4);
  if (kind === 0) return Buffer.concat([before, after.subarray(1)]);
  if (kind === 1) return Buffer.concat([before, random.bytes(3), after]);
  bytes[at] = random.below(256);
  return bytes;
}

it(`${COUNT} corrupted messages each get a response or a closed connection`, async () => {
  const random = seededRandom(SEED);
  const seen = new Map<string, number>();
  for (let mutations = 0; mutations < COUNT;) {
    const { stream, connection, received, loggedErrors } = openConnection({
      messageBytesMax: 10_000,
    });
    stream.push(Buffer.concat([HANDSHAKE, MANIFEST_CHOICE, bytesOf("hello", "logon")]));
    for (let at = 0; at < MESSAGES_PER_CONNECTION && !connection.isClosed; at += 1) {
      const bytes = bytesOf(...(SCRIPTS[random.below(SCRIPTS.length)] as readonly Step[]));
      const isCorrupted = random.chance(1, 2);
      const sent = isCorrupted ? mutate(bytes, random) : bytes;
      mutations += isCorrupted ? 1 : 0;
      const cut = random.below(sent.length);
      stream.push(sent.subarray(0, cut));
      stream.push(sent.subarray(cut));
      if (random.chance(1, 3)) await new Promise<void>((done) => systemTimers.soon(done));
    }
    await settle();
    expect(loggedErrors, `seed ${SEED}, mutation ${mutations}`).toEqual([]);
    for (const response of received) seen.set(response, (seen.get(response) ?? 0) + 1);
    connection.stop();
  }
  for (const response of ["SUCCESS", "RECORD", "IGNORED", "FAILURE"])
    expect(seen.get(response), response).toBeGreaterThan(0);
});

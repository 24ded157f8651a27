import assert from "node:assert/strict";
import type { Address, Listener, Network, Stream, TlsOptions } from "../../pkg/runtime/index.ts";
import { systemClock, systemTimers } from "../../pkg/runtime/node/index.ts";
import type { ContractCase } from "./state-machine-contract.ts";

/** A transport under test, used for both listening and connecting. */
export interface NetworkUnderTest {
  readonly network: Network;
  /** A free address on which the transport can listen. */
  readonly address: Address;
  /** How long to wait for an expected event; 30,000 if missing. */
  readonly timeoutMs?: number | undefined;
  destroy?(): Promise<void>;
}

/**
 * The test cases that every `Network` must pass, for any test runner. Each case opens and closes
 * its own transport.
 */
export function networkContract(
  open: () => NetworkUnderTest | Promise<NetworkUnderTest>,
): readonly ContractCase[] {
  return CASES.map(([title, body]) => ({
    title,
    run: async () => {
      const fixture = new Fixture(await open());
      try {
        await body(fixture);
      } finally {
        await fixture.close();
      }
    },
  }));
}

/** How long to watch for an event that must not occur. */
const QUIET_MS = 50;
const CHUNK_BYTES = 256 * 1024;
/**
 * A stream that accepts this many bytes for a paused peer is considered to buffer without bound.
 */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;

const sleep = (ms: number) => new Promise<void>((resolve) => void systemTimers.after(ms, resolve));

/** One end of a connection, with the events that it has seen. */
class End {
  readonly stream: Stream;
  readonly chunks: Uint8Array[] = [];
  bytes = 0;
  drains = 0;
  closes = 0;

  constructor(stream: Stream) {
    this.stream = stream;
  }

  start(): void {
    this.stream.start({
      // Not copied: the replicator keeps received bytes too, so a reused buffer must show.
      onData: (bytes) => {
        this.chunks.push(bytes);
        this.bytes += bytes.length;
      },
      onDrain: () => {
        this.drains += 1;
      },
      onClose: () => {
        this.closes += 1;
      },
    });
  }
}

class Fixture {
  readonly under: NetworkUnderTest;
  readonly #listeners: Listener[] = [];
  readonly #streams: Stream[] = [];
  readonly #accepted: Stream[] = [];
  readonly #timeoutMs: number;

  constructor(under: NetworkUnderTest) {
    this.under = under;
    this.#timeoutMs = under.timeoutMs ?? 30_000;
  }

  async listen(address = this.under.address, tls?: TlsOptions): Promise<Listener> {
    const options = { handshakeTimeoutMs: this.#timeoutMs, tls };
    const listener = await this.under.network.listen(address, options, (stream) => {
      this.#streams.push(stream);
      this.#accepted.push(stream);
    });
    this.#listeners.push(listener);
    return listener;
  }

  async connect(address: Address, tls?: TlsOptions): Promise<Stream> {
    const stream = await this.under.network.connect(address, { timeoutMs: this.#timeoutMs, tls });
    this.#streams.push(stream);
    return stream;
  }

  /** Both ends of a new connection, not started. */
  async pair(listener: Listener): Promise<readonly [End, End]> {
    const client = await this.connect(listener.address);
    await this.until("the listener accepts a connection", () => this.#accepted.length > 0);
    return [new End(client), new End(this.#accepted.shift() as Stream)];
  }

  async startedPair(listener: Listener): Promise<readonly [End, End]> {
    const ends = await this.pair(listener);
    for (const end of ends) end.start();
    return ends;
  }

  /** Runs the check with the dialling end first, then with the accepting end first. */
  async bothWays(check: (one: End, other: End) => Promise<void>): Promise<void> {
    const listener = await this.listen();
    await check(...(await this.pair(listener)));
    const [client, server] = await this.pair(listener);
    await check(server, client);
  }

  async until(what: string, condition: () => boolean): Promise<void> {
    const deadline = systemClock.monotonicMs() + this.#timeoutMs;
    while (!condition()) {
      assert.ok(systemClock.monotonicMs() < deadline, `timed out waiting until ${what}`);
      await sleep(2);
    }
  }

  async receives(end: End, sent: readonly Uint8Array[]): Promise<void> {
    const expected = Buffer.concat(sent);
    await this.until(`${expected.length} bytes arrive`, () => end.bytes >= expected.length);
    assert.ok(Buffer.concat(end.chunks).equals(expected), "received bytes differ from those sent");
  }

  async close(): Promise<void> {
    for (const stream of this.#streams) stream.destroy();
    for (const listener of this.#listeners) await listener.close();
    await this.under.destroy?.();
  }
}

/** Covers all byte values, and differs by seed. */
function pattern(length: number, seed: number): Uint8Array {
  return new Uint8Array(length).map((_, at) => at * 31 + (at >> 8) + seed);
}

const UNUSABLE_TLS: TlsOptions = {
  certificate: "not a certificate",
  key: "not a key",
  authority: "not an authority",
  verifyPeer: true,
  minVersion: "TLSv1.2",
};

const CASES: readonly (readonly [string, (fixture: Fixture) => Promise<void>])[] = [
  [
    "delivers bytes unchanged and in order",
    (fixture) =>
      fixture.bothWays(async (sender, receiver) => {
        for (const end of [sender, receiver]) end.start();
        const sent = [1, 7, 1_500, 70_000, 3, 2_000_000, 1].map(pattern);
        for (const bytes of sent) sender.stream.write(bytes);
        await fixture.receives(receiver, sent);
        assert.equal(typeof receiver.stream.remote, "string");
        assert.deepEqual(receiver.stream.peerNames, [], "peerNames must be empty without TLS");
      }),
  ],
  [
    "keeps concurrent connections apart",
    async (fixture) => {
      const listener = await fixture.listen();
      const pairs = [await fixture.startedPair(listener), await fixture.startedPair(listener)];
      for (const [at, [client]] of pairs.entries()) client.stream.write(pattern(5_000, at));
      for (const [at, [, server]] of pairs.entries()) {
        await fixture.receives(server, [pattern(5_000, at)]);
      }
    },
  ],
  [
    "holds bytes that arrive before start",
    (fixture) =>
      fixture.bothWays(async (sender, receiver) => {
        sender.start();
        sender.stream.write(pattern(100, 1));
        await sleep(QUIET_MS);
        receiver.start();
        await fixture.receives(receiver, [pattern(100, 1)]);
      }),
  ],
  [
    "applies backpressure while the peer is paused, and drains after resume",
    (fixture) =>
      fixture.bothWays(async (sender, receiver) => {
        for (const end of [sender, receiver]) end.start();
        receiver.stream.pause();
        const sent: Uint8Array[] = [];
        let drains: number;
        // Buffers on the way fill first, so the sender may be drained several times.
        for (let isBlocked = false; !isBlocked;) {
          assert.ok(sent.length * CHUNK_BYTES < BUFFERED_BYTES_MAX, "write never blocks");
          const bytes = new Uint8Array(CHUNK_BYTES).fill(sent.length);
          sent.push(bytes);
          drains = sender.drains;
          if (sender.stream.write(bytes)) continue;
          await sleep(QUIET_MS);
          isBlocked = sender.drains === drains && sender.stream.pendingBytes > 0;
        }
        assert.equal(receiver.bytes, 0, "a paused stream must not call onData");
        receiver.stream.resume();
        await fixture.until("onDrain is called", () => sender.drains > drains);
        await fixture.receives(receiver, sent);
        await fixture.until("pendingBytes is 0", () => sender.stream.pendingBytes === 0);
      }),
  ],
  [
    "calls onClose once at both ends, and ignores writes after that",
    (fixture) =>
      fixture.bothWays(async (closer, other) => {
        const ends = [closer, other];
        for (const end of ends) end.start();
        closer.stream.destroy();
        await fixture.until("both ends close", () => ends.every(({ closes }) => closes > 0));
        for (const { stream } of ends) {
          stream.write(pattern(10, 0));
          stream.destroy();
        }
        await sleep(QUIET_MS);
        assert.deepEqual([closer.closes, other.closes], [1, 1], "onClose must be called once");
      }),
  ],
  [
    "reports a close that came before start",
    (fixture) =>
      fixture.bothWays(async (closer, other) => {
        closer.stream.destroy();
        await sleep(QUIET_MS);
        for (const end of [closer, other]) end.start();
        await fixture.until("both ends close", () => closer.closes > 0 && other.closes > 0);
      }),
  ],
  [
    "refuses a second listener on an address",
    async (fixture) => {
      const { address } = await fixture.listen();
      await assert.rejects(fixture.listen(address));
    },
  ],
  [
    "a closed listener refuses connections, keeps open streams and frees its address",
    async (fixture) => {
      const listener = await fixture.listen();
      const [client, server] = await fixture.startedPair(listener);
      await listener.close();
      await listener.close();
      await assert.rejects(fixture.connect(listener.address));
      client.stream.write(pattern(10, 0));
      await fixture.receives(server, [pattern(10, 0)]);
      await fixture.pair(await fixture.listen(listener.address));
    },
  ],
  [
    "never ignores the tls option",
    async (fixture) => {
      const message = "unusable TLS options must fail: implement TLS, or reject the option";
      await assert.rejects(fixture.listen(fixture.under.address, UNUSABLE_TLS), message);
      const { address } = await fixture.listen();
      await assert.rejects(fixture.connect(address, UNUSABLE_TLS), message);
    },
  ],
];

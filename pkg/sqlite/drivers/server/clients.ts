import { once } from "../../../base/index.ts";
import type { Cancel, Random, RuntimeDeps } from "../../../runtime/index.ts";
import { invalid } from "../../errors.ts";
import { SQLITE_LIMITS } from "../../limits.ts";
import { type Response, toFailure } from "../../remote/protocol.ts";
import type { LocalWriter } from "../../session/local-writer.ts";
import { DRIVER_LIMITS } from "../limits.ts";
import { type Hello, LAUNCH_VARIABLE } from "../link/frames.ts";
import type { Pipe, Pipes } from "../pipe/pipes.ts";
import { servePipeCalls } from "../pipe/session-pipe.ts";
import type { DriverCall, PipeTarget, SessionState } from "../protocol.ts";
import { DriverServer, type ServerDeps } from "./server.ts";

/** One start of a command by `run`, with all its processes. */
export interface Launch {
  readonly env: Readonly<Record<string, string>>;
  /** Refuses its processes, closes their sessions, and resolves when their calls have ended. */
  end(): Promise<void>;
}

/** The main thread of a client's process. */
export interface ClientInfo {
  readonly pid: number;
  readonly launch: Launch | undefined;
  readonly isListening: boolean;
  /** How long its event loop has not responded. A wait for the node does not count. */
  readonly blockedMs: number;
  /** At the last probe, it was in a call or a transaction, or blocked by a series of statements. */
  readonly usesDatabase: boolean;
}

/** The way to a client's thread. */
export interface ClientPeer {
  readonly isInProcess: boolean;
  notify(kind: "recall" | "probe"): void;
  disconnect(): void;
}

export interface Client {
  /** Never rejects. */
  call(...call: DriverCall): Promise<Response>;
  /** Rolls back its transactions. */
  close(): Promise<void>;
}

interface ClientsDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  readonly random: Random;
  readonly localWriter: Pick<LocalWriter, "statements">;
  /** The variables of every launch. */
  readonly env: Readonly<Record<string, string>>;
  serverDeps(isInProcess: boolean): ServerDeps;
}

interface Entry extends Client {
  readonly hello: Hello;
  readonly peer: ClientPeer;
  readonly server: DriverServer;
  readonly createPipe: Pipes["create"];
  /** Undefined once the client has been closed. */
  pipes: Map<PipeTarget, Promise<Pipe | undefined>> | undefined;
  isListening: boolean;
  /** Probes in a row that it has not answered. */
  missedProbes: number;
  /** The calls that run, and whether one has started since the last probe. */
  calls: number;
  hasNewCall: boolean;
  /** Since the last probe, it has sent a statement, or was found reading the replica itself. */
  hasUsedDatabase: boolean;
  /** The time for which it has run no statement. */
  idleMs: number;
  usesDatabase: boolean;
}

/** The threads and processes that use the node's drivers. */
export class LocalClients {
  readonly #deps: ClientsDeps;
  readonly #entries = new Set<Entry>();
  readonly #launches = new Map<string, { launch: Launch; write: ServerDeps["write"] }>();
  #cancelProbes: Cancel | undefined;
  /** The writer's statement counter at the last probe. */
  #lastCount = 0;

  constructor(deps: ClientsDeps) {
    this.#deps = deps;
  }

  /** @param write - the options of every write of the launch, such as its term */
  launch(write?: ServerDeps["write"]): Launch {
    const id = Buffer.from(this.#deps.random.bytes(12)).toString("hex");
    const launch: Launch = {
      env: { ...this.#deps.env, [LAUNCH_VARIABLE]: id },
      end: () => {
        this.#launches.delete(id);
        return this.#close((entry) => entry.hello.launch === id);
      },
    };
    this.#launches.set(id, { launch, write });
    return launch;
  }

  /** @throws ReplicationError `INVALID` if the client's launch has ended */
  add(hello: Hello, peer: ClientPeer): Client {
    const launched = hello.launch === undefined ? undefined : this.#launches.get(hello.launch);
    if (hello.launch !== undefined && launched === undefined)
      throw invalid("this process belongs to an instance that `run` has ended, and cannot write");
    const deps = this.#deps.serverDeps(peer.isInProcess);
    const server = new DriverServer({ ...deps, write: launched?.write });
    const entry: Entry = {
      hello,
      peer,
      server,
      createPipe: async (onRequest) => deps.pipes?.create(onRequest),
      pipes: new Map(),
      isListening: false,
      missedProbes: 0,
      calls: 0,
      hasNewCall: false,
      hasUsedDatabase: false,
      idleMs: 0,
      usesDatabase: false,
      call: (method, args) => respond(entry, method, args),
      close: once(() => {
        for (const pipe of entry.pipes?.values() ?? []) void pipe.then((one) => one?.close());
        entry.pipes = undefined;
        return server.closeAll().finally(() => this.#entries.delete(entry));
      }),
    };
    this.#entries.add(entry);
    if (hello.isMainThread && this.#cancelProbes === undefined) this.#scheduleProbes();
    return entry;
  }

  list(): ClientInfo[] {
    return [...this.#entries]
      .filter(({ hello }) => hello.isMainThread)
      .map(({ hello, isListening, missedProbes, usesDatabase }) => ({
        pid: hello.pid,
        launch: this.#launches.get(hello.launch ?? "")?.launch,
        isListening,
        usesDatabase,
        blockedMs: Math.max(missedProbes - 1, 0) * DRIVER_LIMITS.probeMs,
      }));
  }

  /** Tells the other processes to close their connections to the file, without waiting for them. */
  recall(): void {
    for (const { peer } of this.#entries) if (!peer.isInProcess) peer.notify("recall");
  }

  /** Disconnects every client, so that none takes the errors of a stopping node for an outcome. */
  close(): Promise<void> {
    this.#cancelProbes?.();
    this.#launches.clear();
    return this.#close(() => true);
  }

  async #close(matches: (entry: Entry) => boolean): Promise<void> {
    const entries = [...this.#entries].filter(matches);
    for (const { peer } of entries) peer.disconnect();
    await Promise.all(entries.map((entry) => entry.close()));
  }

  /** Counted in timer intervals, so that a pause of this thread does not look like a blocked client. */
  #scheduleProbes(): void {
    this.#cancelProbes = this.#deps.timers.after(DRIVER_LIMITS.probeMs, () => {
      const { running, value } = this.#deps.localWriter.statements;
      const hasLongStatement = running === this.#lastCount;
      const isWriterActive = hasLongStatement || value !== this.#lastCount;
      this.#lastCount = value;
      for (const entry of this.#entries) {
        if (!entry.hello.isMainThread) continue;
        const hasLongCall = entry.calls > 0 && !entry.hasNewCall;
        const isDirect = entry.server.states.some(({ direct }) => direct !== undefined);
        const waitsForNode = hasLongCall || (hasLongStatement && isDirect);
        entry.hasNewCall = false;
        sampleUse(entry, isWriterActive && isDirect);
        if (entry.missedProbes === 0) entry.peer.notify("probe");
        if (entry.missedProbes === 0 || !waitsForNode) entry.missedProbes += 1;
      }
      this.#scheduleProbes();
    });
  }
}

/** The timer of a thread that responds does not count, unless the probe finds it in its call. */
function sampleUse(entry: Entry, usesWriter: boolean): void {
  const { server, calls, missedProbes } = entry;
  const isActive = calls > 0 || entry.hasUsedDatabase || usesWriter;
  entry.hasUsedDatabase = false;
  entry.idleMs = isActive ? 0 : entry.idleMs + DRIVER_LIMITS.probeMs;
  // The leader has ended an idle transaction, which its session learns only at the next statement.
  const isOpen = ({ transaction: phase }: SessionState): boolean =>
    phase === "reading" ||
    (phase !== "none" && phase !== "lost" && entry.idleMs <= SQLITE_LIMITS.idleMs);
  entry.usesDatabase = calls > 0 || server.states.some(isOpen) || (missedProbes > 0 && isActive);
}

async function respond(entry: Entry, ...[method, args]: DriverCall): Promise<Response> {
  const { server } = entry;
  const isReading = method === "alive" && args[0] === true;
  if (method === "alive" && !isReading) entry.missedProbes = 0;
  if (isReading || method === "execute") entry.hasUsedDatabase = true;
  if (method === "listening") entry.isListening = true;
  if (method === "alive" || method === "listening" || method === "stop") return {};
  entry.calls += 1;
  entry.hasNewCall = true;
  try {
    if (method === "pipe") return { value: await replacePipe(entry, args[0] as PipeTarget) };
    return { value: await Reflect.apply(server[method], server, args) };
  } catch (error) {
    return toFailure(error);
  } finally {
    entry.calls -= 1;
  }
}

/** The last request wins. The pipe of a call that was terminated may still be in creation. */
async function replacePipe(entry: Entry, target: PipeTarget): Promise<string | undefined> {
  if (entry.pipes === undefined) return undefined;
  const previous = entry.pipes.get(target);
  const creating = entry.createPipe(target === "sessions" ? servePipeCalls(entry.call) : undefined);
  entry.pipes.set(target, creating);
  const created = await creating;
  (await previous)?.close();
  return entry.pipes && created?.name;
}

import { GENERATED_PREFIX } from "../../../replication/attempt.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Cancel, Timers } from "../../../runtime/index.ts";
import { type Response, toFailure, unwrap } from "../../remote/protocol.ts";
import { parseControl } from "../../session/control.ts";
import { unknownOutcome } from "../errors.ts";
import { DRIVER_LIMITS } from "../limits.ts";
import {
  type DriverCall,
  type DriverCalls,
  type HandleOptions,
  NEW_STATE,
  type SavedSession,
  type SessionResponse,
  type SessionState,
} from "../protocol.ts";

/** The connection ended before the response. The node may have run the call. */
export const LOST: unique symbol = Symbol("connection lost");

export interface NodeConnection {
  /** Such a node cannot end before its client. */
  readonly isInProcess: boolean;
  call(...call: DriverCall): Promise<Response | typeof LOST>;
  close(): Promise<void>;
}

export interface ConnectionEvents {
  onNotification(kind: "recall" | "probe"): void;
  /** @param refusal - the node has failed to start */
  onLost(refusal?: unknown): void;
}

export interface LinkDeps {
  readonly timers: Timers;
  /** A prefix of request ids that no other client has. */
  readonly clientId: string;
  /**
   * Connects to the machine's node, or starts it.
   * @returns undefined if there is none at present
   * @throws the reason why this client cannot use or start it
   */
  connect(events: ConnectionEvents): Promise<NodeConnection | undefined>;
  /** Explains why there is no node. */
  absence(): ReplicationError;
  /** Called once when this client turns out unable to use or start the node. */
  onRefusal(error: unknown): void;
  notify(kind: "recall" | "probe" | "disconnected"): void;
}

type Phase =
  | { readonly name: "connecting"; readonly attempt: Promise<void> }
  /** No node runs. Calls wait for one, unless there is a refusal. */
  | { readonly name: "waiting"; readonly cancel: Cancel }
  | { readonly name: "connected"; readonly connection: NodeConnection }
  | { readonly name: "stopped" };

/** What a new node needs to continue a handle. */
interface Handle {
  readonly options: HandleOptions;
  state: SessionState;
  saved: SavedSession | undefined;
  /** The connection on which it is open. */
  connection: NodeConnection;
}

/**
 * Keeps the handles of one thread usable while the machine's node moves between processes.
 *
 * DL-1: each statement carries a request id, and is repeated under it on the next node, so a write or
 * a commit takes effect once. A transaction that was open is lost, and no statement of it commits.
 */
export class DriverLink {
  readonly #deps: LinkDeps;
  readonly #handles = new Map<number, Handle>();
  /** The calls that wait for a connection. */
  readonly #waiting = new Set<PromiseWithResolvers<void>>();
  #phase: Phase;
  /** Why the last attempt has failed, if waiting would not help. */
  #refusal: { readonly error: unknown } | undefined;
  #attempts = 0;
  #requests = 0;
  #isListening = false;

  constructor(deps: LinkDeps) {
    this.#deps = deps;
    this.#phase = this.#startAttempt();
  }

  /** Never rejects. */
  call(...[method, args]: DriverCall): Promise<Response> {
    const phase = this.#phase;
    if (method === "stop") return this.#stop().then(() => ({}), toFailure);
    if (method === "listening") this.#isListening = true;
    const isDirect =
      phase.name === "connected" && phase.connection.isInProcess && this.#handles.size === 0;
    if (isDirect) return phase.connection.call(method, args) as Promise<Response>;
    return this.#callResumably(method, args).catch(toFailure);
  }

  async #callResumably(...[method, args]: DriverCall): Promise<Response> {
    const id = args[0] as number;
    if (method === "execute" || method === "describe" || method === "settle")
      return this.#callSession(method, args);
    if (NOT_REPEATED.includes(method)) {
      if (method === "close") this.#handles.delete(id);
      if (method === "endRead") endTransaction(this.#handles.get(id));
      if (this.#phase.name === "connected") await this.#phase.connection.call(method, args);
      return {};
    }
    for (;;) {
      const connection = await this.#connection();
      const response = await connection.call(method, args);
      if (response === LOST) continue;
      if (method === "open" && response.failure === undefined && !connection.isInProcess) {
        const options = args[1] as HandleOptions;
        this.#handles.set(id, { options, state: NEW_STATE, saved: undefined, connection });
      }
      return response;
    }
  }

  async #callSession(...[method, args]: DriverCall): Promise<Response> {
    const [id, sql, params, options] = args as Parameters<DriverCalls["execute"]>;
    const handle = this.#handles.get(id);
    this.#requests += 1;
    const requestId = `${GENERATED_PREFIX}${this.#deps.clientId}${this.#requests}`;
    const request = { id: requestId, isRepeated: false };
    try {
      for (;;) {
        const connection = await this.#connection();
        if (handle === undefined) return (await connection.call(method, args)) as Response;
        if (handle.connection !== connection && !(await reopen(id, handle, connection))) continue;
        const response = await connection.call(method, [id, sql, params, { ...options, request }]);
        request.isRepeated = options?.mayCommit === true;
        if (response === LOST) continue;
        if (response.failure !== undefined) return response;
        const { saved = handle.saved, ...value } = response.value as SessionResponse;
        Object.assign(handle, { saved, state: value.state });
        return { value };
      }
    } catch (error) {
      if (handle === undefined) throw error;
      const cause = request.isRepeated ? unknownOutcome(error) : error;
      return { value: withoutNode(handle, method === "execute" ? sql : "", cause) };
    }
  }

  async #connection(): Promise<NodeConnection> {
    const { timers, absence } = this.#deps;
    let woken = Promise.withResolvers<void>();
    let isLate = false;
    let cancel: Cancel | undefined;
    try {
      for (;;) {
        const phase = this.#phase;
        if (phase.name === "connected") return phase.connection;
        if (phase.name === "stopped") throw new ReplicationError("CLOSED", "the node has stopped");
        if (this.#refusal !== undefined) throw this.#refusal.error;
        // An attempt that starts the node takes as long as the node needs to open its files.
        if (isLate && phase.name === "waiting") throw absence();
        cancel ??= timers.after(DRIVER_LIMITS.connectMs, () => {
          isLate = true;
          woken.resolve();
        });
        woken = Promise.withResolvers<void>();
        this.#waiting.add(woken);
        await woken.promise;
        this.#waiting.delete(woken);
      }
    } finally {
      cancel?.();
    }
  }

  #enter(phase: Phase): void {
    this.#phase = phase;
    for (const woken of this.#waiting) woken.resolve();
  }

  #startAttempt(): Phase {
    return { name: "connecting", attempt: this.#attempt() };
  }

  async #attempt(): Promise<void> {
    let connection: NodeConnection | undefined;
    let isLost = false;
    const onLost = (refusal?: unknown): void => {
      isLost = true;
      if (refusal !== undefined) this.#refuse(refusal);
      if (this.#phase.name !== "connected" || this.#phase.connection !== connection) return;
      this.#deps.notify("disconnected");
      this.#attempts = 0;
      this.#enter(this.#startAttempt());
    };
    try {
      connection = await this.#deps.connect({ onLost, onNotification: this.#deps.notify });
    } catch (error) {
      this.#refuse(error);
    }
    if (this.#phase.name === "stopped") return connection?.close();
    if (connection === undefined || isLost) return this.#enter(this.#wait());
    this.#refusal = undefined;
    this.#enter({ name: "connected", connection });
    if (this.#isListening) void connection.call("listening", []);
  }

  #refuse(error: unknown): void {
    if (this.#refusal === undefined && this.#phase.name !== "stopped") this.#deps.onRefusal(error);
    this.#refusal = { error };
  }

  #wait(): Phase {
    const { connectMs, connectPollMs, reconnectPollMs } = DRIVER_LIMITS;
    this.#attempts += 1;
    const isRecent = this.#refusal === undefined && this.#attempts < connectMs / connectPollMs;
    const delayMs = isRecent || this.#waiting.size > 0 ? connectPollMs : reconnectPollMs;
    const cancel = this.#deps.timers.after(delayMs, () => this.#enter(this.#startAttempt()));
    return { name: "waiting", cancel };
  }

  async #stop(): Promise<void> {
    const phase = this.#phase;
    this.#enter({ name: "stopped" });
    if (phase.name === "waiting") phase.cancel();
    else if (phase.name === "connecting") await phase.attempt;
    else if (phase.name === "connected") await phase.connection.close();
  }
}

/** These have nothing to do on a new node. */
const NOT_REPEATED: readonly DriverCall[0][] = ["close", "alive", "markRead", "endRead"];

function endTransaction(handle: Handle | undefined): void {
  if (handle === undefined) return;
  handle.state = { ...handle.state, transaction: "none" };
  handle.saved &&= { ...handle.saved, transaction: undefined };
}

/** @returns false if this connection is lost too */
async function reopen(id: number, handle: Handle, connection: NodeConnection): Promise<boolean> {
  const options = { ...handle.options, mustExist: false };
  const response = await connection.call("open", [id, options, handle.saved]);
  if (response === LOST) return false;
  unwrap(response);
  handle.connection = connection;
  return true;
}

/** Responds in place of a node that has not come back. A library can still end its transaction. */
function withoutNode(handle: Handle, sql: string, cause: unknown): SessionResponse {
  const kind = parseControl(sql)?.kind;
  const wasOpen = handle.state.transaction !== "none";
  const ends = kind === "commit" || kind === "rollback";
  if (ends) endTransaction(handle);
  handle.state = {
    ...handle.state,
    direct: undefined,
    transaction: wasOpen && !ends ? "lost" : "none",
  };
  const { state } = handle;
  if (wasOpen && (kind === "rollback" || kind === "rollback to"))
    return { value: { ...state, columns: [], rows: [] }, state };
  return { ...toFailure(cause), state } as SessionResponse;
}

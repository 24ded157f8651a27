/** Sends the writes of every connection through a `SocketQueue`. */

import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import type { EventEmitter } from "node:events";
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { isMainThread } from "node:worker_threads";
import type { OutputLink } from "./link.ts";
import {
  type Callback,
  type Chunk,
  type SocketInternals,
  SocketQueue,
  type StreamHandle,
  writeNow,
} from "./socket-queue.ts";

/** On a handle. */
const QUEUE = Symbol("held output");
const SWEEP_SIZE_MIN = 64;
const pipesToChildren = new WeakSet<object>();

type HeldHandle = StreamHandle & { [QUEUE]?: SocketQueue };

/** @returns whether the hooks work: they use private members, which any release of Node.js may change */
export function holdSockets(link: OutputLink): boolean {
  const probe = new Socket().on("error", () => {});
  let probedWrites = 0;
  const queues = new WeakMap<Socket, SocketQueue>();
  const prototype = Socket.prototype as SocketInternals;
  const { _final: endNow } = prototype;
  const queueOf = (socket: SocketInternals): SocketQueue | undefined => {
    const handle: HeldHandle | null = socket._handle;
    // Node.js repeats the call when the socket has connected.
    if (!handle || socket.connecting) return undefined;
    if (handle[QUEUE] === undefined && isConnection(socket)) {
      handle[QUEUE] = new SocketQueue(link, socket, handle);
      queues.set(socket, handle[QUEUE]);
    }
    return handle[QUEUE];
  };
  prototype._writeGeneric = function (isVector, data, encoding, callback) {
    if (this === probe) {
      probedWrites += 1;
      return callback();
    }
    const queue = queueOf(this);
    if (queue === undefined) return writeNow.call(this, isVector, data, encoding, callback);
    return queue.write((isVector ? data : [{ chunk: data, encoding }]) as Chunk[], callback);
  };
  prototype._final = function (callback: Callback) {
    const queue = queueOf(this);
    if (queue === undefined) return endNow.call(this, callback);
    return queue.end((error) =>
      error || !this._handle ? callback(error) : endNow.call(this, callback),
    );
  };
  followPassedSockets(link);
  closeAtReset(link);
  orderTlsAfterPlainText();
  routeHttp2ThroughSockets();
  if (!isMainThread || process.send !== undefined) delayCallbacks(queues);
  // A single chunk and several chunks take different methods.
  probe.write("1");
  probe.cork();
  for (const chunk of ["2", "3"]) probe.write(chunk);
  probe.uncork();
  const isRecognized = link.socket !== undefined && isConnection(link.socket as SocketInternals);
  return probedWrites === 2 && isRecognized && typeof writeNow === "function";
}

/**
 * HO-3: a parent may end its worker or child as soon as that reports a write as complete. Only the
 * application's callback waits. The stream's own would keep the next write from the same cut.
 */
function delayCallbacks(queues: WeakMap<Socket, SocketQueue>): void {
  const { write } = Socket.prototype;
  Socket.prototype.write = function (this: Socket, ...args: unknown[]) {
    const delayed =
      (callback: Callback): Callback =>
      (error) => {
        const queue = queues.get(this);
        if (error || queue === undefined) callback(error);
        else queue.whenSent(callback);
      };
    const given = args.map((one) => (typeof one === "function" ? delayed(one as Callback) : one));
    return Reflect.apply(write, this, given);
  };
}

/** WR-5: the request that has made an unlisted write may not have begun its response. */
function closeAtReset(link: OutputLink): void {
  const open = new Set<Socket>();
  let sizeAtSweep = 0;
  const add = (socket: unknown): void => {
    if (!(socket instanceof Socket) || open.has(socket)) return;
    open.add(socket);
    if (open.size < 2 * sizeAtSweep + SWEEP_SIZE_MIN) return;
    // A socket that has passed to another process has no event `close`.
    for (const one of open)
      if (one !== socket && !(one as SocketInternals)._handle) open.delete(one);
    sizeAtSweep = open.size;
  };
  for (const channel of ["net.server.socket", "net.client.socket"])
    subscribe(channel, (message) => add(Object(message).socket));
  // Unlike a listener for `message`, this does not keep the channel open.
  if (process.send !== undefined) {
    const apply = (emit: typeof process.emit, self: unknown, args: unknown[]): unknown => {
      if (args[0] === "message") add(args[2]);
      return Reflect.apply(emit, self, args);
    };
    process.emit = new Proxy(process.emit, { apply });
  }
  link.onReset = () => {
    for (const socket of open) socket.destroy();
    open.clear();
  };
}

/**
 * Standard streams, and the pipes to children, are sockets too. Any other descriptor can be a
 * client's connection that a parent has passed on.
 */
function isConnection(socket: SocketInternals): boolean {
  const kind = socket._handle?.constructor.name;
  if (kind !== "TCP" && kind !== "TLSWrap" && kind !== "Pipe") return false;
  return !socket._isStdio && !pipesToChildren.has(socket);
}

/**
 * A connection can pass to another process, with a message or as a standard stream. That process
 * would overtake the output that is held here.
 */
function followPassedSockets(link: OutputLink): void {
  const flushFor = (passed: readonly unknown[]): void => {
    if (passed.some((one) => Object(one)._handle?.[QUEUE]?.isEmpty === false)) link.flush();
  };
  const follow = (channel: EventEmitter & { _send?: (...args: unknown[]) => boolean }): void => {
    const { _send: send } = channel;
    if (send === undefined) return;
    channel._send = function (...args) {
      flushFor([args[1]]);
      return send.apply(this, args);
    };
  };
  const { prototype } = process.getBuiltinModule("node:child_process").ChildProcess;
  const spawn = Reflect.get(prototype, "spawn");
  Reflect.set(prototype, "spawn", function (this: ChildProcess, options: unknown) {
    flushFor([Object(options).stdio].flat());
    const result = spawn.call(this, options);
    for (const pipe of this.stdio ?? []) if (pipe) pipesToChildren.add(pipe);
    follow(this);
    return result;
  });
  follow(process);
}

/** A handshake is written natively, and would overtake held text, such as a PROXY header. */
function orderTlsAfterPlainText(): void {
  const { prototype } = process.getBuiltinModule("node:tls").TLSSocket;
  const wrapHandle = Reflect.get(prototype, "_wrapHandle");
  function wrap(this: unknown, plain: unknown, handle: HeldHandle | undefined, waits: boolean) {
    const queue = handle?.[QUEUE];
    if (queue === undefined || queue.isEmpty) return wrapHandle.call(this, plain, handle, waits);
    const secure = wrapHandle.call(this, plain, handle, true);
    // If Node.js knows of a pending write, it waits for the completion of an empty one.
    queue.acceptsWrites = false;
    if (!waits) queue.whenDrained(() => (plain as Socket).destroyed || resume(secure));
    return secure;
  }
  const resume = (secure: { writesIssuedByPrevListenerDone(): void }): void =>
    secure.writesIssuedByPrevListenerDone();
  Reflect.set(prototype, "_wrapHandle", wrap);
}

/**
 * An HTTP/2 session writes to its socket's handle natively. It gets the adapter that Node.js has for
 * JavaScript streams instead, and keeps the real socket for everything else. Node.js exports neither
 * class, so they are taken from a session on such a stream.
 */
function routeHttp2ThroughSockets(): void {
  const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
  const sample = process.getBuiltinModule("node:http2").performServerHandshake(stream);
  const parts = Object.getOwnPropertySymbols(sample).map((key) => Reflect.get(sample, key));
  const adapter = parts.find((part) => part instanceof Socket) as SocketInternals;
  const Adapter = adapter.constructor as new (socket: Socket) => SocketInternals;
  const handle = adapter._handle as StreamHandle;
  const owner = Reflect.ownKeys(handle).find((key) => Reflect.get(handle, key) === adapter);
  const native = Object.getPrototypeOf(parts.find((part) => typeof part?.consume === "function"));
  sample.destroy();
  const { consume } = native;
  native.consume = function (given: StreamHandle) {
    const socket: SocketInternals = Reflect.get(given, owner as symbol);
    if (!isConnection(socket)) return consume.call(this, given);
    // The adapter delivers what the socket has buffered, and the session hears the socket's errors.
    this.receive = () => {};
    return consume.call(this, new Adapter(socket).on("error", () => {})._handle);
  };
}

/** Clients that send bytes which no driver would, and return the end of the node's response. */

import { request } from "node:http";
import { connect } from "node:net";
import { WebSocket } from "ws";
import { messageOf } from "./sql/bare-connection.ts";

export const ROLES = ["monitor", "backup", "read", "write", "admin"] as const;
export type Sender = (typeof ROLES)[number] | "anonymous";
export const tokenOf = (sender: Sender): string => `${sender}-0123456789abcdef`;

/** One listener on the loopback interface, and the role whose token is sent to it. */
export interface Target {
  readonly port: number;
  readonly sender: Sender;
}

type Bytes = Buffer | string;
const KEPT_CHARS = 1_500;

export const fill = (unit: string, bytes: number): string => unit.repeat(bytes / unit.length);
export const binary = (text: string): Buffer => Buffer.from(text, "latin1");
/** Shortens a response. In that of a batch, a null for each skipped step follows the error. */
const endOf = (text: string): string => text.replaceAll("null,", "").slice(-KEPT_CHARS);
const credentials = (sender: Sender) =>
  sender === "anonymous" ? {} : { authorization: `Bearer ${tokenOf(sender)}` };

/** @param route - a method and a path */
export function http(
  { port, sender }: Target,
  route: string,
  body: Bytes = "",
  more: object = {},
): Promise<string> {
  const [method, path] = route.split(" ");
  const headers = {
    connection: "keep-alive",
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
    ...credentials(sender),
    ...more,
  };
  return new Promise((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port, method, path, headers, agent: false });
    sent.on("error", reject).end(body);
    sent.on("response", (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text = endOf(text + chunk);
      });
      response.on("error", reject).on("end", () => resolve(`${response.statusCode} ${text}`));
    });
  });
}

/** Reads until the response matches `last`, or the node closes the connection. */
export function exchange(
  { port }: Target,
  parts: readonly Bytes[],
  last?: RegExp,
): Promise<string> {
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  let text = "";
  for (const part of parts) socket.write(part);
  socket
    .on("error", () => {})
    .on("data", (chunk) => {
      text = text.slice(-KEPT_CHARS) + chunk;
      if (last?.test(text)) socket.destroy();
    });
  return new Promise((resolve) =>
    socket.on("close", () => resolve(`${text.slice(-KEPT_CHARS)} closed`)),
  );
}

export function httpHead({ sender }: Target, route: string, more: object = {}): string {
  const headers = Object.entries({ host: "127.0.0.1", ...credentials(sender), ...more });
  return `${route} HTTP/1.1\r\n${headers.map((pair) => `${pair.join(": ")}\r\n`).join("")}\r\n`;
}

/** Sends JSON after so many spaces, each in a chunk of its own. */
export function httpInBytes(
  target: Target,
  route: string,
  json: string,
  spaces: number,
): Promise<string> {
  const head = httpHead(target, route, {
    "content-type": "application/json",
    "transfer-encoding": "chunked",
  });
  const end = `${json.length.toString(16)}\r\n${json}\r\n0\r\n\r\n`;
  return exchange(target, [head, "1\r\n \r\n".repeat(spaces), end], /\}$/);
}

/** Sends Hrana requests, given as JSON without the opening brace, on one stream. */
export function webSocket(
  { port, sender }: Target,
  requests: readonly string[],
  padding = "0",
): Promise<string> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, "hrana3");
  const jwt = JSON.stringify(sender === "anonymous" ? null : tokenOf(sender));
  socket
    .on("error", () => {})
    .on("open", () => {
      socket.send(`{"type":"hello","jwt":${jwt},"padding":${padding}}`);
      for (const [id, one] of ['"type":"open_stream"}', ...requests].entries())
        socket.send(`{"type":"request","request_id":${id},"request":{"stream_id":0,${one}}`);
    });
  return new Promise<string>((resolve) => {
    socket.on("close", (code, reason) => resolve(`closed with ${code}: ${reason}`));
    socket.on("message", (data: Buffer) => {
      if (data.includes(`"request_id":${requests.length},`)) resolve(endOf(String(data)));
    });
  }).finally(() => socket.terminate());
}

const sized = (marker: string, size: number): string =>
  marker + Buffer.from(size.toString(16).padStart(8, "0"), "hex").toString("latin1");
export const packString = (text: string): string => sized("\xd2", text.length) + text;
export const packList = (item: string, bytes: number): string =>
  sized("\xd6", Math.floor(bytes / item.length)) + fill(item, bytes);

function chunked(message: string, chunkBytes: number): Buffer {
  const source = binary(message);
  const chunks = Buffer.alloc(source.length + 2 * Math.ceil(source.length / chunkBytes) + 2);
  for (let from = 0, to = 0; from < source.length; from += chunkBytes) {
    to = chunks.writeUInt16BE(Math.min(chunkBytes, source.length - from), to);
    to += source.copy(chunks, to, from, from + chunkBytes);
  }
  return chunks;
}

/** Runs a statement in Bolt 4.4. `value` is the parameter `$v`, and `padding` a field of HELLO. */
export function bolt(
  target: Target,
  statement: string,
  { value = "\x01", padding = "\x01", chunkBytes = 65_535 } = {},
): Promise<string> {
  const { sender } = target;
  const scheme = sender === "anonymous" ? "none" : "basic";
  const fields = [
    "user_agent",
    "test",
    "scheme",
    scheme,
    "principal",
    sender,
    "credentials",
    tokenOf(sender),
    "padding",
  ];
  const messages = [
    `\xb1\x01\xa5${fields.map(packString).join("")}${padding}`,
    `\xb3\x10${packString(statement)}\xa1\x81v${value}\xa0`,
    "\xb1\x3f\xa1\x81n\xff",
  ];
  const handshake = Buffer.from("6060b01700000404".padEnd(40, "0"), "hex");
  return exchange(
    target,
    [handshake, ...messages.map((one) => chunked(one, chunkBytes))],
    /t_last|Neo\./,
  );
}

/** Signs in with a cleartext password, which the node requests for a hashed token. */
export function postgres(target: Target, ...messages: readonly Buffer[]): Promise<string> {
  const startup = messageOf("", 196_608, "user", target.sender, "database", "nornic", "");
  const writable = messageOf("Q", "SET default_transaction_read_only = off");
  return exchange(target, [
    startup,
    messageOf("p", tokenOf(target.sender)),
    writable,
    ...messages,
    messageOf("X"),
  ]);
}

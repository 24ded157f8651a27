import { connect, type Socket } from "node:net";
import type { NoticeMessage } from "pg-protocol/dist/messages.js";
import { messageOf, requests } from "../support/sql/bare-connection.ts";
import { type DecodedMessage, ResponseDecoder } from "../support/sql/response-decoder.ts";

/** `<FC>` stands for that byte. */
const bytesOf = (text: string): Buffer =>
  Buffer.from(
    text.replace(/<([0-9A-F]{2})>/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    ),
    "latin1",
  );

const shown = (bytes: Buffer): string =>
  bytes
    .toString("latin1")
    .replace(/[^ -~]/g, (byte) => `<${Buffer.from(byte, "latin1").toString("hex").toUpperCase()}>`);

const cString = (text: string): Buffer => bytesOf(`${text}\0`);
const STATES: Readonly<Record<string, string>> = { I: "idle", T: "in transaction", E: "failed" };

function rowOf(content: Buffer): string {
  const fields: string[] = [];
  for (let at = 2; at < content.length;) {
    const size = content.readInt32BE(at);
    fields.push(size < 0 ? "NULL" : shown(content.subarray(at + 4, at + 4 + size)));
    at += 4 + Math.max(size, 0);
  }
  return fields.join("|");
}

/** @returns undefined for a message that transcripts leave out */
function describe({ type, content, message }: DecodedMessage): string | undefined {
  switch (type) {
    case "T":
      return `(${shown(content.subarray(2, content.indexOf(0, 2)))})`;
    case "D":
      return rowOf(content);
    case "d":
      return shown(content);
    case "C":
      return shown(content.subarray(0, -1));
    case "Z":
      return STATES[content.toString()];
    case "E":
    case "N": {
      const { severity, code } = message as NoticeMessage;
      return severity === "NOTICE" ? undefined : `${severity} ${code}`;
    }
    default:
      return undefined;
  }
}

/** A PostgreSQL client that sends exact bytes, and gives each response as one line with the name of its first column. */
export class WireClient {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  readonly #decoder = new ResponseDecoder();
  #pending: DecodedMessage[] = [];
  /** The response to the startup message. */
  greeting = "";

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  /** @param parameters - of the startup message: names and values in turn */
  static async connect(address: string, parameters: readonly string[] = []): Promise<WireClient> {
    const { hostname, port, username, pathname } = new URL(address);
    const client = new WireClient(connect(Number(port), hostname));
    const all = ["user", username, "database", pathname.slice(1), ...parameters];
    client.greeting = await client.#exchange([messageOf("", 196_608, ...all, "")]);
    return client;
  }

  /** @param copyData - one CopyData message each */
  query(text: string, copyData: readonly string[] = []): Promise<string> {
    const data = copyData.map((part) => messageOf("d", bytesOf(part)));
    const end = data.length > 0 ? [messageOf("c")] : [];
    return this.#exchange([messageOf("Q", cString(text)), ...data, ...end]);
  }

  extended(text: string, values: readonly string[], isBinary: boolean): Promise<string> {
    const format = Buffer.of(0, 1, 0, isBinary ? 1 : 0);
    const given = values.map(bytesOf).flatMap((value) => [value.length, value]);
    return this.#exchange([
      messageOf("P", "", cString(text), Buffer.alloc(2)),
      messageOf("B", "", "", format, Buffer.of(0, values.length), ...given, format),
      requests.execute(),
      requests.sync(),
    ]);
  }

  prepare(text: string): Promise<string> {
    return this.#exchange([requests.parse(text, "prepared"), requests.sync()]);
  }

  execute(): Promise<string> {
    return this.#exchange([requests.bind("", "prepared"), requests.execute(), requests.sync()]);
  }

  close(): void {
    this.#socket.destroy();
  }

  async #exchange(messages: readonly Buffer[]): Promise<string> {
    this.#socket.write(Buffer.concat(messages));
    const parts: string[] = [];
    for (;;) {
      const response = this.#pending.shift();
      if (response === undefined) {
        const chunk = await this.#chunks.next();
        if (chunk.done) return parts.join("; ");
        this.#pending = this.#decoder.push(chunk.value);
        continue;
      }
      const { type } = response;
      const part = describe(response);
      // Whether a RowDescription precedes an error depends on when the server detects it.
      if (type === "E" && parts.at(-1)?.startsWith("(")) parts.pop();
      if (part !== undefined) parts.push(part);
      if (type === "Z") return parts.join("; ");
    }
  }
}

import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import type { DatabaseError } from "pg-protocol/dist/messages.js";
import { messageOf, openBareConnection, requests, settle } from "./bare-connection.ts";
import { type DecodedMessage, ResponseDecoder } from "./response-decoder.ts";
import type { SqlFixture } from "./sql-fixture.ts";

/** A connection to the product or to PostgreSQL, at the level of protocol messages. */
interface Wire {
  readonly received: DecodedMessage[];
  write(bytes: Buffer): void;
  /** Resolves when more messages may have arrived. */
  wait(): Promise<unknown>;
  close(): void;
}

export type Dial = () => Wire;

export const dialFixture =
  (fixture: SqlFixture): Dial =>
  () => {
    const { received, stream, connection } = openBareConnection(fixture);
    return {
      received,
      write: (bytes) => stream.push(bytes),
      wait: settle,
      close: () => connection.close(),
    };
  };

export const dialPostgres =
  (port: number): Dial =>
  () => {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true }).on("error", () => {});
    const decoder = new ResponseDecoder();
    const received: DecodedMessage[] = [];
    socket.on("data", (bytes: Buffer) => received.push(...decoder.push(bytes)));
    const wait = () => new Promise((resolve) => socket.once("data", resolve));
    return { received, write: (bytes) => socket.write(bytes), wait, close: () => socket.destroy() };
  };

/** The defaults of PostgreSQL's session depend on the machine that it runs on. */
const STARTUP = {
  user: "postgres",
  database: "utf8",
  TimeZone: "UTC",
  DateStyle: "ISO, MDY",
  client_encoding: "UTF8",
};

const isFatal = ({ message }: DecodedMessage) => (message as DatabaseError).severity === "FATAL";

/** One line for each row, line of COPY data, ParameterStatus and error, and for some command tags. */
function linesOf({ type, message, content }: DecodedMessage): readonly string[] {
  const { code, where, fields, parameterName, parameterValue, text } = message as DatabaseError &
    Record<"parameterName" | "parameterValue" | "text", string> & { fields: (string | null)[] };
  if (type === "D") return [fields.map((field) => field ?? "NULL").join("|")];
  if (type === "d") return [JSON.stringify(content.toString("latin1"))];
  if (type === "S") return [`STATUS ${parameterName}=${parameterValue}`];
  if (type === "C") return text.startsWith("COPY") ? [text] : [];
  if (type !== "E") return [];
  // PostgreSQL also quotes the line or the value.
  const place = /^COPY \w+, line \d+(, column \w+)?/m.exec(where ?? "")?.[0];
  return [`ERROR ${code}${place === undefined ? "" : ` ${place}`}`];
}

/** Runs statements, and describes their responses in a form that is the same for both servers. */
export class WireClient {
  readonly #dial: Dial;
  #wire: Wire | undefined;

  constructor(dial: Dial) {
    this.#dial = dial;
  }

  /** @param step - a query, with ` <<< "data"` for COPY, or `connect {startup parameters}` */
  async run(step: string): Promise<string> {
    if (step.startsWith("connect "))
      return this.#connect(JSON.parse(step.slice("connect ".length)));
    const [text = "", data] = step.split(" <<< ");
    const messages = await this.#exchange(requests.query(text));
    if (messages.at(-1)?.type === "G") {
      const copied = messageOf("d", Buffer.from(JSON.parse(data ?? '""'), "latin1"));
      messages.push(...(await this.#exchange(Buffer.concat([copied, messageOf("c")]))));
    }
    const lines = messages.flatMap(linesOf);
    const isStatus = (line: string) => line.startsWith("STATUS ");
    return [...lines.filter((line) => !isStatus(line)), ...lines.filter(isStatus).sort()].join(
      "\n",
    );
  }

  async #connect(parameters: Readonly<Record<string, string>>): Promise<string> {
    this.close();
    this.#wire = this.#dial();
    const pairs = Object.entries({ ...STARTUP, ...parameters }).flat();
    const messages = await this.#exchange(messageOf("", 196_608, ...pairs, ""));
    return messages
      .flatMap(linesOf)
      .filter((line) => /^ERROR|^STATUS (TimeZone|DateStyle|IntervalStyle)/.test(line))
      .sort()
      .join("\n");
  }

  async #exchange(bytes: Buffer): Promise<DecodedMessage[]> {
    const wire = this.#wire as Wire;
    wire.write(bytes);
    while (!wire.received.some((one) => "ZG".includes(one.type) || isFatal(one))) await wire.wait();
    return wire.received.splice(0);
  }

  close(): void {
    this.#wire?.close();
  }
}

export interface Exchange {
  readonly step: string;
  readonly answer: string;
}

export const TRANSCRIPTS = ["settings", "datetime", "copy"] as const;

const fileOf = (name: string): URL =>
  new URL(`../../../pkg/database/frontend/postgres/transcripts/${name}.txt`, import.meta.url);

/** A transcript has each step after `> `, followed by the lines of PostgreSQL's answer. */
export const readTranscript = (name: string): readonly Exchange[] =>
  readFileSync(fileOf(name), "utf8")
    .split(/^> /m)
    .slice(1)
    .map((block) => {
      const [step = "", ...answer] = block.replace(/\n$/, "").split("\n");
      return { step, answer: answer.join("\n") };
    });

export function writeTranscript(name: string, exchanges: readonly Exchange[]): void {
  const blocks = exchanges.map(({ step, answer }) => `> ${step}\n${answer && `${answer}\n`}`);
  writeFileSync(fileOf(name), blocks.join(""));
}

export async function replay(dial: Dial, steps: readonly string[]): Promise<readonly Exchange[]> {
  const client = new WireClient(dial);
  const exchanges: Exchange[] = [];
  for (const step of steps) exchanges.push({ step, answer: await client.run(step) });
  client.close();
  return exchanges;
}

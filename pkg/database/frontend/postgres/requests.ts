import { BufferReader } from "pg-protocol/dist/buffer-reader.js";
import { type Encoding, type SqlArguments, UTF8 } from "../../session/sql/index.ts";
import { protocolViolation } from "./failures.ts";

/** The frontend messages that are valid after authentication. */
export type Request =
  | { readonly kind: "query"; readonly text: string }
  | {
      readonly kind: "parse";
      readonly name: string;
      readonly text: string;
      readonly types: readonly number[];
    }
  | {
      readonly kind: "bind";
      readonly portal: string;
      readonly statement: string;
      readonly given: SqlArguments;
    }
  | { readonly kind: "describe" | "close"; readonly what: "S" | "P"; readonly name: string }
  | { readonly kind: "execute"; readonly portal: string; readonly rowsMax: number }
  | { readonly kind: "sync" | "flush" | "terminate" | "ignored" | "function-call" };

/** Reads the fields of a message. Adds what `BufferReader` lacks: bounds checks, and strict decoding in the client's encoding. */
export class FieldReader {
  readonly #reader = new BufferReader();
  readonly #bytes: Buffer;
  readonly #encoding: Encoding;
  #at = 0;

  constructor(bytes: Buffer, encoding: Encoding = UTF8) {
    this.#encoding = encoding;
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /**
   * Reads a null-terminated string.
   * @throws SqlError `08P01` for a malformed message, as do all methods of this class;
   * SqlError for bytes that are invalid in the client's encoding
   */
  text(): string {
    const end = this.#bytes.indexOf(0, this.#at);
    if (end < 0) throw protocolViolation("invalid string in message");
    const text = this.#encoding.decode(this.bytes(end - this.#at));
    this.#at += 1;
    return text;
  }

  bytes(count: number): Buffer {
    return this.#take(count).bytes(count);
  }

  rest(): Buffer {
    return this.bytes(this.#bytes.length - this.#at);
  }

  /** Reads a 16-bit integer as unsigned, as PostgreSQL does for counts. */
  int16(): number {
    return this.#take(2).int16() & 0xffff;
  }

  int32(): number {
    return this.#take(4).int32();
  }

  /** @returns the reader, positioned at the next `count` bytes */
  #take(count: number): BufferReader {
    if (count < 0 || this.#at + count > this.#bytes.length)
      throw protocolViolation("insufficient data left in message");
    this.#reader.setBuffer(this.#at, this.#bytes);
    this.#at += count;
    return this.#reader;
  }

  list<T>(read: () => T): readonly T[] {
    const items: T[] = [];
    for (let left = this.int16(); left > 0; left -= 1) items.push(read());
    return items;
  }

  end(): void {
    if (!this.isAtEnd) throw protocolViolation("invalid message format");
  }
}

const EMPTY: Readonly<Record<string, Request["kind"]>> = {
  S: "sync",
  H: "flush",
  X: "terminate",
  F: "function-call",
  // Leftover CopyData, CopyDone and CopyFail messages of a failed COPY.
  d: "ignored",
  c: "ignored",
  f: "ignored",
};

/** @throws SqlError `08P01` for an unknown or malformed message */
export function readRequest(type: string, content: Buffer, encoding: Encoding): Request {
  const known = EMPTY[type];
  if (known !== undefined) return { kind: known } as Request;
  const fields = new FieldReader(content, encoding);
  const request = readFields(type, fields);
  fields.end();
  return request;
}

function readFields(type: string, fields: FieldReader): Request {
  switch (type) {
    case "Q":
      return { kind: "query", text: fields.text() };
    case "P": {
      const [name, text] = [fields.text(), fields.text()];
      return { kind: "parse", name, text, types: fields.list(() => fields.int32() >>> 0) };
    }
    case "B":
      return readBind(fields);
    case "D":
    case "C": {
      const what = fields.bytes(1).toString("latin1");
      if (what !== "S" && what !== "P") throw protocolViolation(`invalid subtype ${what}`);
      return { kind: type === "D" ? "describe" : "close", what, name: fields.text() };
    }
    case "E":
      return { kind: "execute", portal: fields.text(), rowsMax: Math.max(fields.int32(), 0) };
    default:
      throw protocolViolation(`invalid frontend message type ${type.charCodeAt(0)}`);
  }
}

function readBind(fields: FieldReader): Request {
  const [portal, statement] = [fields.text(), fields.text()];
  const format = () => {
    const code = fields.int16();
    if (code > 1) throw protocolViolation(`unsupported format code: ${code}`);
    return code as 0 | 1;
  };
  const formats = fields.list(format);
  const values = fields.list(() => {
    const size = fields.int32();
    // Copy the parameter's bytes. Posting a slice of the receive buffer to a worker thread would
    // clone the whole buffer.
    return size === -1 ? null : new Uint8Array(fields.bytes(size));
  });
  return {
    kind: "bind",
    portal,
    statement,
    given: { formats, values, resultFormats: fields.list(format) },
  };
}

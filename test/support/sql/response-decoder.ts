import type { BackendMessage } from "pg-protocol/dist/messages.js";
import { Parser } from "pg-protocol/dist/parser.js";

export interface DecodedMessage {
  readonly type: string;
  /** For exact comparisons, and for encodings other than UTF-8. */
  readonly content: Buffer;
  readonly message: BackendMessage;
}

/** Splits and decodes a server's bytes with node-postgres's parser, so that tests do not share the server's bugs. */
export class ResponseDecoder {
  readonly #parser = new Parser();
  #pending: Buffer = Buffer.alloc(0);

  /** @returns the messages that these bytes complete */
  push(bytes: Buffer): DecodedMessage[] {
    const messages: DecodedMessage[] = [];
    this.#pending = Buffer.concat([this.#pending, bytes]);
    // The parser overwrites the buffers that it is given.
    this.#parser.parse(Buffer.from(bytes), (message) => {
      const [type, end] = [this.#pending.toString("latin1", 0, 1), 1 + message.length];
      messages.push({ type, content: this.#pending.subarray(5, end), message });
      this.#pending = this.#pending.subarray(end);
    });
    return messages;
  }
}

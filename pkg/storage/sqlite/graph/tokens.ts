import { crc32 } from "node:zlib";
import { corruptionError } from "../../integrity/corruption.ts";
import type { Connection, Statement } from "../connection.ts";

export type TokenKind = "label" | "type";

/**
 * An entry of the dictionary of labels and relationship types. Its key is local to the file, and is
 * never changed or reused, even when its count returns to 0.
 */
export interface Token {
  readonly key: number;
  readonly kind: TokenKind;
  readonly name: string;
  /** The nodes with the label, or the relationships of the type. */
  count: number;
}

type TokenRow = Token & { readonly checksum: number };

const SELECT = "SELECT key, kind, name, count, checksum FROM tokens";
const PUT = "INSERT OR REPLACE INTO tokens VALUES (?, ?, ?, ?, ?)";

function tokenChecksum({ key, kind, name, count }: Token): number {
  return crc32(`${key}\0${kind}\0${name}\0${count}`);
}

export function isValidToken(row: TokenRow): boolean {
  return tokenChecksum(row) === row.checksum;
}

/** Reads all rows in key order, without verifying them. */
export function storedTokens(connection: Connection): readonly TokenRow[] {
  return connection.prepare(`${SELECT} ORDER BY key`).all() as TokenRow[];
}

export function writeToken(connection: Connection, token: Token): void {
  connection.prepare(PUT).run(token.key, token.kind, token.name, token.count, tokenChecksum(token));
}

function verified(row: TokenRow): Token {
  if (isValidToken(row)) return row;
  throw corruptionError("the dictionary of labels and types");
}

/** The dictionary as a read snapshot sees it. */
export class TokenReader {
  readonly #one: Statement;
  readonly #all: Statement;

  constructor(connection: Connection) {
    this.#one = connection.prepare(`${SELECT} WHERE kind = ? AND name = ?`);
    this.#all = connection.prepare(`${SELECT} WHERE kind = ? ORDER BY name`);
  }

  find(kind: TokenKind, name: string): Token | undefined {
    const row = this.#one.get(kind, name) as TokenRow | undefined;
    return row && verified(row);
  }

  /** Ordered by name. Includes tokens that are no longer in use. */
  all(kind: TokenKind): readonly Token[] {
    return (this.#all.all(kind) as TokenRow[]).map(verified);
  }
}

/** The writer's copy of the dictionary. Counts reach the table when `save` is called. */
export class TokenWriter {
  readonly #connection: Connection;
  readonly #put: Statement;
  readonly #tokens = { label: new Map<string, Token>(), type: new Map<string, Token>() };
  readonly #changed = new Set<Token>();
  #lastKey = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#put = connection.prepare(PUT);
  }

  reload(): void {
    this.#changed.clear();
    this.#lastKey = 0;
    this.#tokens.label.clear();
    this.#tokens.type.clear();
    for (const token of storedTokens(this.#connection).map(verified)) {
      this.#tokens[token.kind].set(token.name, token);
      this.#lastKey = token.key;
    }
  }

  find(kind: TokenKind, name: string): Token | undefined {
    return this.#tokens[kind].get(name);
  }

  /** Changes a token's count, and creates the token on first use. @returns its key */
  add(kind: TokenKind, name: string, delta: number): number {
    let token = this.#tokens[kind].get(name);
    if (token === undefined) {
      this.#lastKey += 1;
      token = { key: this.#lastKey, kind, name, count: 0 };
      this.#tokens[kind].set(name, token);
      // SQL statements of the open transaction look labels up by name.
      this.#write(token);
    }
    token.count += delta;
    this.#changed.add(token);
    return token.key;
  }

  save(): void {
    for (const token of this.#changed) this.#write(token);
    this.#changed.clear();
  }

  #write(token: Token): void {
    this.#put.run(token.key, token.kind, token.name, token.count, tokenChecksum(token));
  }
}

/** An SQL expression for the key of the label whose name `expression` gives. */
export const labelKey = (expression: string): string =>
  `(SELECT key FROM tokens WHERE kind = 'label' AND name = ${expression})`;

export const typeKey = (expression: string): string =>
  `(SELECT key FROM tokens WHERE kind = 'type' AND name = ${expression})`;

import type { Upsert } from "./table-key.ts";

interface Located {
  readonly file: string;
  readonly line: number;
  /** A statement without its semicolon, or a line of COPY data. */
  readonly text: string;
  /** Units with the same number must be committed together. */
  readonly transaction?: number | undefined;
}

export interface StatementUnit extends Located {
  readonly kind: "statement";
  /** The importer has added it, so it is neither counted nor part of the input's checksum. */
  readonly isGenerated?: boolean;
}

export interface RowUnit extends Located {
  readonly kind: "row";
  readonly table: string;
  /** The COPY statement that reads the row. */
  readonly copy: string;
  /** Set if the row is matched by a key instead of being copied. */
  readonly keyed?:
    | { readonly upsert: Upsert; readonly values: readonly (string | null)[] }
    | undefined;
}

/** The unit in which the progress of an import into tables is counted. */
export type SqlUnit =
  StatementUnit | RowUnit | (Located & { readonly kind: "bad"; readonly reason: string });

export const isGenerated = (unit: SqlUnit): boolean =>
  unit.kind === "statement" && unit.isGenerated === true;

/** The pattern of a possibly qualified and quoted name. */
export const NAME = String.raw`(?:"(?:[^"]|"")*"|[^\s"(),;])+`;

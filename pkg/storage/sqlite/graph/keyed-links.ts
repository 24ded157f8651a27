import type { LinkSource } from "../../cache/cached-links.ts";
import { linkArrays } from "../../cache/link-page.ts";
import { corruptionError, guardRead } from "../../integrity/corruption.ts";
import { ANY_TYPE, type Key, type Links } from "../../keyed-graph.ts";
import type { Connection, Statement } from "../connection.ts";
import { keyList, parseKeys } from "./key-list.ts";
import { unlessCorrupt } from "./keyed-records.ts";
import { linkChecksum } from "./link-checksum.ts";

/** The first read of a node is small, so that a statement that needs one relationship stays cheap. */
const FIRST_READ = 64;
const NEXT_READ = 2_048;

type Row = [type: number, end: Key, edge: Key, checksum: number];

/** Reads one adjacency index. The relationships' records are not touched. */
export class KeyedLinks implements LinkSource {
  readonly #connection: Connection;
  readonly #isOutgoing: boolean;
  readonly #statements: Statement[] = [];
  readonly #sql: readonly string[];
  readonly #page: Statement;
  readonly #pageLinksMax: number;

  constructor(connection: Connection, isOutgoing: boolean, pageLinksMax: number) {
    this.#pageLinksMax = pageLinksMax;
    this.#connection = connection;
    this.#isOutgoing = isOutgoing;
    const [index, own, end] = isOutgoing
      ? ["edges_out", "source", "target"]
      : ["edges_in", "target", "source"];
    const select = (where: string, limit: number, more = ""): string =>
      `SELECT token, ${end}, key, link${more} FROM edges INDEXED BY ${index} WHERE ${where}
       ORDER BY ${own}, token, ${end}, key LIMIT ${limit}`;
    this.#sql = [
      select(`${own} = ?`, FIRST_READ),
      select(`${own} = ? AND token = ?`, FIRST_READ),
      select(`${own} = ? AND (token, ${end}, key) > (?, ?, ?)`, NEXT_READ),
      select(`${own} = ? AND token = ? AND (${end}, key) > (?, ?)`, NEXT_READ),
      select(`${own} = ? AND ${end} = ?`, -1),
      select(`${own} = ? AND token = ? AND ${end} = ?`, -1),
    ];
    const range = select(`${own} >= ? AND ${own} < ?`, pageLinksMax, `, ${own}`);
    this.#page = connection.prepare(keyList(`${own}, token, ${end}, key, link`, range)).pluck();
  }

  read(node: Key, type: number, into: Links): void {
    const { next } = into;
    const isTyped = type !== ANY_TYPE;
    const values = next ?? (isTyped ? [type] : []);
    const rows = guardRead(() =>
      this.#rows((next ? READ_NEXT : READ) + Number(isTyped), node, values),
    );
    const last = rows.length < (next ? NEXT_READ : FIRST_READ) ? undefined : rows.at(-1);
    into.ends = rows.map((row) => row[1]);
    into.edges = rows.map((row) => row[2]);
    into.from = 0;
    into.to = rows.length;
    into.next = last && [last[0], last[1], last[2]];
  }

  between(node: Key, type: number, end: Key): readonly Key[] {
    const isTyped = type !== ANY_TYPE;
    const rows = guardRead(() =>
      this.#rows(BETWEEN + Number(isTyped), node, isTyped ? [type, end] : [end]),
    );
    return rows.map((row) => row[2]);
  }

  page(from: Key, size: number): ReturnType<LinkSource["page"]> {
    const numbers = unlessCorrupt(() => parseKeys(this.#page.get(from, from + size)));
    const count = (numbers?.length ?? Infinity) / PAGE_FIELDS;
    if (numbers === undefined || !Number.isInteger(count) || count === this.#pageLinksMax)
      return undefined;
    let keyMax = 0;
    for (const number of numbers) if (number > keyMax) keyMax = number;
    const links = linkArrays(count, keyMax);
    const offsets = new Int32Array(size + 1);
    let offset = 0;
    for (let at = 0, field = 0; at < count; at += 1, field += PAGE_FIELDS) {
      const node = numbers[field] as Key;
      const type = numbers[field + 1] as number;
      const end = numbers[field + 2] as Key;
      const edge = numbers[field + 3] as Key;
      const isInOrder = node >= from + offset && node < from + size;
      if (!isInOrder || this.#checksum(node, type, end, edge) !== numbers[field + 4])
        return undefined;
      while (from + offset < node) offsets[++offset] = at;
      links.types[at] = type;
      links.ends[at] = end;
      links.edges[at] = edge;
    }
    offsets.fill(count, offset + 1);
    return { offsets, links };
  }

  #rows(shape: number, node: Key, values: readonly number[]): readonly Row[] {
    this.#statements[shape] ??= this.#connection.prepare(this.#sql[shape] as string).raw();
    const rows = this.#statements[shape].all(node, ...values) as Row[];
    if (rows.every((row) => this.#checksum(node, row[0], row[1], row[2]) === row[3])) return rows;
    throw corruptionError("an entry of the relationship index");
  }

  #checksum(node: Key, type: number, end: Key, edge: Key): number {
    return this.#isOutgoing
      ? linkChecksum(edge, node, type, end)
      : linkChecksum(edge, end, type, node);
  }
}

const PAGE_FIELDS = 5;

/** Positions in `#sql`. The statement for one type follows that for all types. */
const [READ, READ_NEXT, BETWEEN] = [0, 2, 4];

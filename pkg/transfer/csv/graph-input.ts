import type { JsonValue } from "../../base/index.js";
import { setOwn, storedName } from "../../values/stored.js";
import { RecordError, shown } from "../errors.js";
import {
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type NodeProbe,
  type Put,
  toBadRow,
} from "../import/graph-input.js";
import type { ImportRun } from "../import/import-run.js";
import type { NodeFiles, RelationshipFiles } from "../options.js";
import { parseText, type TextStyle, type TextType, textTypeNamed } from "../typed-text.js";
import { surveyColumns } from "./column-survey.js";
import { CsvTable, type Fields } from "./csv-table.js";
import { assignColumns, type GraphColumns } from "./graph-columns.js";
import { type GraphHeader, type HeaderColumn, parseGraphHeader } from "./graph-header.js";
import { findGroup, type IdGroups, prefixOf } from "./id-groups.js";

type Spec = NodeFiles & RelationshipFiles;

interface PropertyColumn {
  readonly at: number;
  readonly name: string;
  readonly key: string;
  readonly type: TextType;
  readonly isList: boolean;
  readonly style: TextStyle;
}

/** JSON's punctuation and field names in the operation of one entity. */
const OPERATION_CHARS = 100;

export class CsvGraphInput implements GraphInput {
  readonly kinds: readonly EntityKind[];
  readonly size: number;
  readonly #run: ImportRun;
  readonly #table: CsvTable;
  readonly #style: GraphHeader["style"];
  readonly #columns: GraphColumns;
  readonly #spec: Spec;
  readonly #groups: IdGroups;
  readonly #labels: readonly string[];
  readonly #arrayDelimiter: string;
  readonly #prefixes: { readonly id: string; start: string; end: string };
  #properties: readonly PropertyColumn[] = [];

  /** @param groups - shared by the inputs of one import */
  constructor(run: ImportRun, spec: Spec, kind: EntityKind | undefined, groups: IdGroups) {
    this.#run = run;
    this.#spec = spec;
    this.#groups = groups;
    this.#table = new CsvTable(run, spec);
    const header = parseGraphHeader(this.#table);
    this.#style = header.style;
    this.#columns = assignColumns(this.#table, header, spec, kind);
    const { kinds, id } = this.#columns;
    this.kinds = kinds;
    this.size = this.#table.size;
    this.#labels = [...(spec.labels ?? []), ...(id?.options.label ? [id.options.label] : [])];
    this.#arrayDelimiter = run.options.arrayDelimiter ?? ";";
    this.#prefixes = { id: prefixOf(id?.group), start: "", end: "" };
    if (id !== undefined && kinds.includes("node")) groups.set(id.group ?? "", id.name);
  }

  /** Decides the types of the properties. Call before `read`. */
  async survey(): Promise<void> {
    const { idType = "string", decimal, dateOrder } = this.#run.options;
    const declared = ({ role, type, options }: HeaderColumn): TextType | undefined => {
      if (role === "ID") return textTypeNamed(options["id-type"] ?? idType) ?? "string";
      return type ?? (this.#style === "admin" ? "string" : undefined);
    };
    const { properties } = this.#columns;
    const open = properties.filter(
      (one) => !one.isList && (declared(one) ?? "double") === "double",
    );
    const isNumeric = new Map(open.map((one) => [one.at, declared(one) === "double"]));
    const surveyed = await surveyColumns(this.#run, this.#table, isNumeric);
    const [common, other] = new Set([...surveyed.values()].flatMap((one) => one.decimal ?? []));
    this.#properties = properties.map((column) => {
      const { at, name, isList = false, options } = column;
      const own = surveyed.get(at);
      const separator = decimal ?? own?.decimal ?? (other === undefined ? common : undefined);
      const style = { decimal: separator, dateOrder, timezone: options.timezone, crs: options.crs };
      const type = declared(column) ?? own?.type ?? "string";
      return { at, name, key: storedName(name), type, isList, style };
    });
  }

  async resolveEndpoints(probe: NodeProbe): Promise<void> {
    const labels = async () => (await this.#run.query("CALL db.labels()")).map(String);
    for (const [side, flag] of [
      ["start", "--from"],
      ["end", "--to"],
    ] as const) {
      const { at, group, role } = this.#columns[side] as HeaderColumn;
      const column = { table: this.#table, at, flag, prefersBare: role !== undefined };
      const known = group ?? (this.kinds.length > 1 ? "" : undefined);
      this.#prefixes[side] = prefixOf(
        known ?? (await findGroup(column, this.#groups, labels, probe)),
      );
    }
  }

  *read(kind: EntityKind): Generator<GraphRecord> {
    const { start, end, type } = this.#columns;
    const isMixed = this.kinds.length > 1;
    const overhead = this.#properties.reduce(
      (sum, { key }) => sum + key.length + 8,
      OPERATION_CHARS,
    );
    for (const row of this.#table.rows()) {
      const { file, line, fields } = row;
      if (isMixed && [start, end, type].some((one) => one && fields[one.at]) === (kind === "node"))
        continue;
      try {
        this.#table.checkWidth(row);
        let chars = overhead;
        for (const field of fields) chars += field?.length ?? 0;
        yield {
          file,
          line,
          chars,
          put: kind === "node" ? this.#node(fields) : this.#relationship(fields),
        };
      } catch (error) {
        yield toBadRow(file, line, error);
      }
    }
  }

  #node(fields: Fields): Put {
    const { id: column, labels: columns } = this.#columns;
    const id = column === undefined ? NO_ID : this.#prefixes.id + this.#required(fields, column);
    const separator = this.#style === "apoc" ? ":" : this.#arrayDelimiter;
    const own = columns
      .flatMap(({ at }) => fields[at]?.split(separator) ?? [])
      .map((one) => one.trim());
    const labels = own.length === 0 ? this.#labels : [...this.#labels, ...own.filter(Boolean)];
    return { op: "put_node", id, labels, properties: this.#values(fields) };
  }

  #relationship(fields: Fields): Put {
    const { id: idColumn, start, end, type: typeColumn } = this.#columns;
    const id = idColumn && fields[idColumn.at]?.trim();
    const type = (typeColumn && fields[typeColumn.at]?.trim()) || this.#spec.type;
    if (type === undefined) throw new RecordError("the relationship has no type");
    return {
      op: "put_edge",
      id: id ? this.#prefixes.id + id : NO_ID,
      from: this.#prefixes.start + this.#required(fields, start as HeaderColumn),
      to: this.#prefixes.end + this.#required(fields, end as HeaderColumn),
      type,
      properties: this.#values(fields),
    };
  }

  #required(fields: Fields, { at }: HeaderColumn): string {
    const value = fields[at]?.trim();
    if (value) return value;
    throw new RecordError(`the id in column ${shown(this.#table.names[at] ?? "")} is missing`);
  }

  #values(fields: Fields): Record<string, JsonValue> {
    const values: Record<string, JsonValue> = {};
    for (const column of this.#properties) {
      const text = fields[column.at] ?? null;
      // APOC writes a missing property as an empty string.
      if (text === null || (text === "" && this.#style === "apoc")) continue;
      try {
        const value = this.#parse(text, column);
        if (value === null) continue;
        if (Object.hasOwn(values, column.key)) throw new RecordError("two columns have a value");
        setOwn(values, column.key, value);
      } catch (error) {
        if (!(error instanceof RecordError)) throw error;
        throw new RecordError(`column ${shown(column.name)}: ${error.message}`);
      }
    }
    return values;
  }

  #parse(text: string, { type, isList, style }: PropertyColumn): JsonValue {
    if (!isList) return parseText(text, type, style);
    if (text === "") return null;
    const items = text.split(this.#arrayDelimiter).map((item) => parseText(item, type, style));
    if (!items.includes(null)) return items;
    throw new RecordError(`the list ${shown(text)} has an empty element`);
  }
}

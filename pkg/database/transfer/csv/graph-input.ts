import type { JsonValue } from "../../../base/index.js";
import { setOwn, storedName } from "../../../storage/values/stored.js";
import { inputError, RecordError, shown } from "../errors.js";
import { parseApocCell } from "../import/apoc-values.js";
import { declaredKeys } from "../import/entity-key.js";
import {
  DEFAULT_TYPE,
  type EntityKind,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type NodeGroup,
  type Put,
  prefixOf,
  toBadRow,
} from "../import/graph-input.js";
import type { ImportRun } from "../import/import-run.js";
import type { ImportPlan, NodeFiles, RelationshipFiles } from "../options.js";
import {
  parseText,
  type TextStyle,
  type TextType,
  textTypeNamed,
  typeName,
} from "../typed-text.js";
import type { ColumnStats } from "./column-stats.js";
import { type OpenColumn, surveyColumns } from "./column-survey.js";
import { CsvTable } from "./csv-table.js";
import { assignColumns, type GraphColumns } from "./graph-columns.js";
import { type GraphHeader, type HeaderColumn, parseGraphHeader } from "./graph-header.js";
import type { Fields } from "./header-line.js";
import { withoutPadding } from "./numbers.js";

type Spec = NodeFiles & RelationshipFiles;

export interface IdGroup extends NodeGroup {
  /** Declared as integers, so that 007 is 7. */
  readonly hasIntegerIds: boolean;
  /** Whether its nodes hold the property as a string. */
  readonly hasStringIds: boolean;
  /** A property that may be the key, but the element ids leave that in doubt. */
  readonly possibleKey?: string | undefined;
}

export interface PropertyColumn {
  readonly at: number;
  readonly name: string;
  readonly key: string;
  type: TextType;
  readonly isList: boolean;
  readonly dimensions: number | undefined;
  /** A value in JSON's notation is a list or a point. */
  readonly mayBeJson: boolean;
  /** Undefined if the type is declared. */
  readonly stats: ColumnStats | undefined;
  readonly style: TextStyle;
}

/** JSON's punctuation and field names in the operation of one entity. */
const OPERATION_CHARS = 100;

/** Our exports have these roles first, and a type for every other column. */
const OWN_ROLES = /^(:ID,:LABEL|:START_ID,:END_ID,:TYPE)(,|$)/;

export class CsvGraphInput implements GraphInput {
  readonly kinds: readonly EntityKind[];
  readonly size: number;
  readonly table: CsvTable;
  readonly roles: GraphColumns;
  readonly spec: Spec;
  readonly labels: readonly string[];
  readonly columns: readonly string[];
  /** The columns whose type or decimal separator is inferred. */
  readonly open: readonly OpenColumn[];
  /** Whether its ids are declared as integers, so that 007 is 7. */
  readonly hasIntegerIds: boolean;
  properties: readonly PropertyColumn[] = [];
  idColumn: GraphInput["idColumn"];
  readonly idSource: NodeGroup | undefined;
  endpoints: { readonly from: IdGroup; readonly to: IdGroup } | undefined;
  readonly #run: ImportRun;
  readonly #header: GraphHeader;
  readonly #arrayDelimiter: string;

  constructor(run: ImportRun, spec: Spec, kind: EntityKind | undefined) {
    this.#run = run;
    this.spec = spec;
    this.table = new CsvTable(run, spec, kind === "relationship");
    this.#header = parseGraphHeader(this.table, kind !== "relationship" && spec.id === undefined);
    const keys = declaredKeys(run.options);
    const declared = keys.find(({ label }) => spec.labels?.includes(label))?.properties;
    this.roles = assignColumns(
      this.table,
      this.#header,
      spec,
      kind,
      declared?.length === 1 ? declared[0] : undefined,
    );
    const { kinds, id, key, properties, direction } = this.roles;
    this.kinds = kinds;
    this.size = this.table.size;
    this.labels = [...(spec.labels ?? []), ...(id?.options.label ? [id.options.label] : [])];
    this.columns = properties.map(({ name }) => storedName(name));
    this.hasIntegerIds = id !== undefined && this.#declaredType(id) === "long";
    this.#arrayDelimiter = run.options.arrayDelimiter ?? ";";
    this.open = properties.flatMap((column): OpenColumn[] => {
      const { at, name, isList } = column;
      const type = this.#declaredType(column);
      if (isList || (type ?? "double") !== "double") return [];
      return [{ at, name, use: type ? "number" : at === (key ?? id)?.at ? "id" : "property" }];
    });
    const [label] = this.labels;
    if (
      label !== undefined &&
      kinds.length === 1 &&
      id &&
      properties.some(({ at }) => at === id.at)
    )
      this.idColumn = { label, property: id.name, group: id.role && (id.group ?? "") };
    this.idSource = id && { label: id.group ?? "", property: id.name };
    if (direction !== undefined)
      run.warn(
        `${this.table.path}: column ${shown(direction.name)} is the direction; each edge is one ${DEFAULT_TYPE} relationship, from its source to its target`,
      );
    this.#applyConventions();
  }

  get skipped(): number {
    return this.table.skipped;
  }

  /** Decides the types of the properties. Call before `read`. */
  async survey(): Promise<void> {
    const { decimal, dateOrder, column: overrides } = this.#run.options;
    const surveyed = await surveyColumns(this.#run, this.table, this.open);
    const [common, other] = new Set([...surveyed.values()].flatMap((one) => one.decimal ?? []));
    this.properties = this.roles.properties.map((column) => {
      const { at, name, isList = false, dimensions, options } = column;
      const own = surveyed.get(at);
      const separator = own?.decimal ?? decimal ?? (other === undefined ? common : undefined);
      const style = { decimal: separator, dateOrder, timezone: options.timezone, crs: options.crs };
      const declared = this.#declaredType(column);
      const type = declared ?? own?.type ?? "string";
      const mayBeJson =
        this.#header.style === "APOC" &&
        (isList || column.type === undefined) &&
        !overrides?.includes(`${name}=string`);
      const stats = declared ? undefined : own?.stats;
      return { at, name, key: storedName(name), type, isList, dimensions, mayBeJson, style, stats };
    });
  }

  plan(): ImportPlan {
    const { style } = this.#header;
    const columns = this.properties.map(({ name, type, isList, style: { decimal } }) => ({
      name,
      type:
        typeName(type) +
        (isList ? "[]" : "") +
        (type === "double" && decimal === "," ? " (decimal comma)" : ""),
    }));
    const dialect = this.table.dialect + (style === "plain" ? "" : `, as for ${style}`);
    return {
      file: this.table.path,
      dialect,
      columns,
      target: this.kinds.map((kind) => this.#target(kind)).join("; "),
    };
  }

  #target(kind: EntityKind): string {
    const { id, start, end, type, labels } = this.roles;
    const nameOf = (column: HeaderColumn | undefined) => column && this.table.names[column.at];
    const names =
      kind === "node"
        ? [...this.labels, ...labels.map((one) => `$(${nameOf(one)})`)]
        : [type ? `$(${nameOf(type)})` : (this.spec.type ?? DEFAULT_TYPE)];
    const declared = declaredKeys(this.#run.options).find(({ label }) => names.includes(label));
    const key = declared?.properties.join() ?? this.idColumn?.property ?? nameOf(id);
    const identity = key === undefined ? "without a key" : `by ${key}`;
    const pattern = names.map((name) => `:${name}`).join("");
    if (kind === "node" || this.endpoints === undefined) return `(${pattern}) ${identity}`;
    const node = ({ label, property = "id" }: IdGroup, column: HeaderColumn | undefined) =>
      `(${label && `:${label} `}{${property}: ${nameOf(column)}})`;
    return `${node(this.endpoints.from, start)}-[${pattern}]->${node(this.endpoints.to, end)} ${identity}`;
  }

  #declaredType({ role, type, options }: HeaderColumn): TextType | undefined {
    if (role === "ID")
      return textTypeNamed(options["id-type"] ?? this.#run.options.idType ?? "string");
    return type ?? (this.#header.isTyped ? "string" : undefined);
  }

  #applyConventions(): void {
    const { table } = this;
    const { style, columns } = this.#header;
    const isOwn =
      OWN_ROLES.test(table.names.join()) &&
      columns.every(({ role, type }) => role ?? type) &&
      table.usesCrLf;
    if (isOwn || style === "APOC") return;
    const isAdmin = style === "neo4j-admin";
    table.conventions = { padShortRows: isAdmin, keepsEmptyStrings: isAdmin };
    const at = table.singleQuotedColumn();
    if (at >= 0 && (isAdmin || at === (this.roles.id ?? this.roles.start)?.at))
      throw inputError(
        table.path,
        `the values of column ${shown(table.names[at] ?? "")} stand in apostrophes`,
        `pass --quote "'" if these are quotes, or --quote '"' to keep them`,
      );
  }

  *read(kind: EntityKind): Generator<GraphRecord> {
    const { start, end, type } = this.roles;
    const isMixed = this.kinds.length > 1;
    const overhead = this.properties.reduce(
      (sum, { key }) => sum + key.length + 8,
      OPERATION_CHARS,
    );
    for (const row of this.table.rows()) {
      const { file, line, fields } = row;
      if (isMixed && [start, end, type].some((one) => one && fields[one.at]) === (kind === "node"))
        continue;
      try {
        this.table.checkWidth(row);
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
    const { id: column, labels: columns } = this.roles;
    const id =
      column === undefined ? NO_ID : this.#nodeId(fields, column, column.group, this.hasIntegerIds);
    const separator = this.#header.style === "APOC" ? ":" : this.#arrayDelimiter;
    const own = columns
      .flatMap(({ at }) => fields[at]?.split(separator) ?? [])
      .map((one) => one.trim());
    const labels = own.length === 0 ? this.labels : [...this.labels, ...own.filter(Boolean)];
    return { op: "put_node", id, labels, properties: this.#values(fields) };
  }

  #relationship(fields: Fields): Put {
    const { id: idColumn, start, end, type: typeColumn, direction } = this.roles;
    const { from, to } = this.endpoints as NonNullable<typeof this.endpoints>;
    const id = idColumn && fields[idColumn.at]?.trim();
    const type =
      (typeColumn && fields[typeColumn.at]?.trim()) || (direction ? DEFAULT_TYPE : this.spec.type);
    if (type === undefined) throw new RecordError("the relationship has no type");
    return {
      op: "put_edge",
      id: id ? prefixOf(idColumn?.group) + id : NO_ID,
      from: this.#nodeId(fields, start as HeaderColumn, from.label, from.hasIntegerIds),
      to: this.#nodeId(fields, end as HeaderColumn, to.label, to.hasIntegerIds),
      type,
      properties: this.#values(fields),
    };
  }

  #nodeId(
    fields: Fields,
    { at }: HeaderColumn,
    group: string | undefined,
    isInteger: boolean,
  ): string {
    const value = fields[at]?.trim();
    if (value) return prefixOf(group) + (isInteger ? withoutPadding(value) : value);
    throw new RecordError(`the id in column ${shown(this.table.names[at] ?? "")} is missing`);
  }

  #values(fields: Fields): Record<string, JsonValue> {
    const values: Record<string, JsonValue> = {};
    for (const column of this.properties) {
      const text = fields[column.at] ?? null;
      // APOC writes a missing property as an empty string.
      if (text === null || (text === "" && this.#header.style === "APOC")) continue;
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

  #note(column: string, message: string): void {
    this.#run.warn(`${this.table.path}: in column ${shown(column)}, ${message}`);
  }

  #parse(
    text: string,
    { name, type, isList, dimensions, mayBeJson, style }: PropertyColumn,
  ): JsonValue {
    const json = mayBeJson ? parseApocCell(text) : undefined;
    if (json !== undefined) {
      if (!isList) this.#note(name, "values in JSON's notation are read as lists and points");
      return json;
    }
    if (type === "boolean" && this.#header.style === "neo4j-admin" && /^(t|y|yes|1)$/i.test(text))
      this.#note(name, `${shown(text)} is read as true, although neo4j-admin reads it as false`);
    if (!isList) return parseText(text, type, style);
    if (text === "") return null;
    const items = text.split(this.#arrayDelimiter).map((item) => parseText(item, type, style));
    if (items.length !== (dimensions ?? items.length))
      throw new RecordError(`the vector has ${items.length} of ${dimensions} dimensions`);
    if (!items.includes(null)) return items;
    throw new RecordError(`the list ${shown(text)} has an empty element`);
  }
}

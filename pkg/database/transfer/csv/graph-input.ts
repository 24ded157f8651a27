import { sh } from "../../../base/shell.ts";
import { storedName } from "../../../storage/values/stored.ts";
import { inputError, RecordError, shown } from "../errors.ts";
import { declaredKeys } from "../import/entity-key.ts";
import { hasEntities } from "../import/existing-entities.ts";
import {
  DEFAULT_TYPE,
  type EntityKind,
  type EntityRecord,
  type GraphInput,
  type GraphRecord,
  NO_ID,
  type NodeGroup,
  type Put,
  prefixOf,
  toBadRow,
} from "../import/graph-input.ts";
import type { ImportRun } from "../import/import-run.ts";
import { isNumeric, isTemporal } from "../import/untyped-values.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import type { ImportPlan, NodeFiles, RelationshipFiles } from "../options.ts";
import {
  ASSUMED_UTC,
  type TextStyle,
  type TextType,
  textTypeNamed,
  typeName,
} from "../typed-text.ts";
import { meaningOf } from "./column-names.ts";
import type { ColumnStats } from "./column-stats.ts";
import { asNumbers, type OpenColumn, overridesOf, surveyColumns } from "./column-survey.ts";
import { CsvTable } from "./csv-table.ts";
import { assignColumns, type GraphColumns } from "./graph-columns.ts";
import { type GraphHeader, type HeaderColumn, parseGraphHeader } from "./graph-header.ts";
import type { Fields } from "./header-line.ts";
import { JsonTable } from "./json-table.ts";
import { convertValue, keepUnchanged, storedValue, textOf } from "./json-values.ts";
import { NULL_MARKER, withoutPadding } from "./numbers.ts";
import { type PropertyColumn, PropertyReader } from "./property-reader.ts";
import { type Field, retypeFields } from "./stored-column.ts";
import { type Owners, StoredColumns } from "./stored-columns.ts";
import { type CsvRow, type JsonValues, sampleRows, type Table } from "./table.ts";

type Spec = NodeFiles & RelationshipFiles;

export interface IdGroup extends NodeGroup {
  /** Declared as integers, so that 007 is 7. */
  readonly hasIntegerIds: boolean;
  /** Whether its nodes hold the property as a string. */
  readonly hasStringIds: boolean;
  /** A property that may be the key, but the element ids leave that in doubt. */
  readonly possibleKey?: string | undefined;
}

/** JSON's punctuation and field names in the operation of one entity. */
const OPERATION_CHARS = 100;

/** Our exports have these roles first, and a type for every other column. */
const OWN_ROLES = /^(:ID,:LABEL|:START_ID,:END_ID,:TYPE)(,|$)/;

export class CsvGraphInput implements GraphInput {
  readonly kinds: readonly EntityKind[];
  readonly size: number;
  readonly table: Table;
  readonly roles: GraphColumns;
  readonly spec: Spec;
  readonly labels: readonly string[];
  readonly readsStoredTypes: boolean;
  /** The columns whose type or decimal separator is inferred. */
  readonly open: readonly OpenColumn[];
  /** The columns whose type neither the header nor an option declares. */
  readonly untyped: readonly HeaderColumn[];
  /** Whether its ids are declared as integers, so that 007 is 7. */
  readonly hasIntegerIds: boolean;
  properties: readonly PropertyColumn[] = [];
  idColumn: GraphInput["idColumn"];
  readonly idSource: NodeGroup | undefined;
  endpoints: { readonly from: IdGroup; readonly to: IdGroup } | undefined;
  readonly #run: ImportRun;
  readonly #header: GraphHeader;
  readonly #arrayDelimiter: string;
  readonly #stored: StoredColumns;
  /** The untyped columns that no option converts either. */
  readonly #undeclared: readonly HeaderColumn[];
  readonly #json: JsonTable | undefined;
  /** Whether an endpoint column holds only integers and null markers, by its position. */
  readonly #isIntegerColumn = new Map<number, boolean>();

  constructor(run: ImportRun, table: Table, spec: Spec, kind: EntityKind | undefined) {
    this.#run = run;
    this.spec = spec;
    this.table = table;
    this.#json = table instanceof JsonTable ? table : undefined;
    this.readsStoredTypes = this.#json === undefined;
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
    this.hasIntegerIds = id !== undefined && this.#declaredType(id) === "long";
    this.#arrayDelimiter = run.options.arrayDelimiter ?? ";";
    this.untyped = properties.filter(({ role, type, options }) =>
      role === "ID" ? !(options["id-type"] ?? run.options.idType) : type === undefined,
    );
    const overrides = overridesOf(run.options);
    this.#undeclared = this.untyped.filter(({ name }) => !overrides.has(name));
    this.open = properties.flatMap((column): OpenColumn[] => {
      const { at, name, isList } = column;
      const type = this.#declaredType(column);
      if (isList || (type ?? "double") !== "double" || this.#keepsTypes(column)) return [];
      return [{ at, name, use: type ? "number" : at === (key ?? id)?.at ? "id" : "property" }];
    });
    // JSON cannot express a temporal value, and as a string such a key would match no stored one.
    const isTextKey = ({ at, name }: HeaderColumn) =>
      this.#json?.summaries[at]?.types.has("string") &&
      (at === (key ?? id)?.at || this.#isInKey(name));
    this.#stored = this.#json
      ? new StoredColumns(run, this.#undeclared.filter(isTextKey), (all) => all.every(isTemporal))
      : new StoredColumns(run, this.untyped);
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
    await this.#loadStoredTypes();
    const open = this.open.map((column): OpenColumn => {
      const types = this.#stored.typesOf(column.at);
      const stored = types && (types.some(isNumeric) ? "numbers" : "other");
      return { ...column, stored, isKey: this.#isInKey(column.name) };
    });
    const hasText = ({ at }: OpenColumn) => this.#json?.summaries[at]?.types.has("string") ?? true;
    const surveyed = await surveyColumns(this.#run, this.table, open.filter(hasText));
    const allowsMidnight = this.#json !== undefined;
    const [common, other] = new Set([...surveyed.values()].flatMap((one) => one.decimal ?? []));
    this.properties = this.roles.properties.map((column) => {
      const { at, name, isList = false, dimensions, options } = column;
      const own = surveyed.get(at);
      const separator = own?.decimal ?? decimal ?? (other === undefined ? common : undefined);
      const onAssumedUtc = (zoned: string): void =>
        this.#note(
          name,
          `${ASSUMED_UTC}; the header ${name}:${zoned}{timezone:+01:00} names another`,
        );
      const { timezone, crs } = options;
      const style = { decimal: separator, dateOrder, timezone, crs, onAssumedUtc, allowsMidnight };
      const declared = this.#declaredType(column);
      const keepsTypes = this.#keepsTypes(column);
      const isString = overrides?.includes(`${name}=string`) === true;
      const type = declared ?? own?.type ?? (isString ? "string" : this.#formatType(at));
      const mayBeJson =
        this.#header.style === "APOC" && (isList || column.type === undefined) && !isString;
      const convertsAll = declared !== undefined || isString;
      const stats = declared ? undefined : own?.stats;
      const isStored = this.#stored.typesOf(at) !== undefined;
      const isKey = this.#isInKey(name);
      const key = storedName(name);
      return {
        at,
        name,
        key,
        type,
        isList,
        dimensions,
        mayBeJson,
        style,
        stats,
        isStored,
        isKey,
        keepsTypes,
        convertsAll,
      };
    });
    for (const column of this.properties) {
      this.#defineStored(column);
      if (column.keepsTypes && !column.isStored) this.#noteQuoted(column);
    }
  }

  #keepsTypes(column: HeaderColumn): boolean {
    return this.#json !== undefined && this.#undeclared.includes(column);
  }

  /** The type of a column that is not surveyed. */
  #formatType(at: number): TextType {
    const [only = "json", other] = this.#json?.summaries[at]?.types ?? (["string"] as const);
    return other === undefined ? only : "json";
  }

  #noteQuoted({ at, name, type }: PropertyColumn): void {
    const [look = "text", other] = this.#json?.summaries[at]?.strings ?? [];
    if (type !== "string" || look === "text" || other !== undefined) return;
    const remedy = look === "numbers" ? asNumbers(name, ".") : "--header declares a type";
    this.#note(name, `the ${look} are in quotes, and stay strings; ${remedy}`);
  }

  #isInKey(name: string): boolean {
    const { labels, type } = this.roles;
    const applies = (label: string) =>
      labels.length > 0 || type || this.labels.includes(label) || label === this.spec.type;
    return declaredKeys(this.#run.options).some(
      ({ label, properties }) => properties.includes(name) && applies(label),
    );
  }

  async #loadStoredTypes(): Promise<void> {
    const run = this.#run;
    if (this.#stored.isEmpty || !(await hasEntities(run, this.kinds[0] ?? "node"))) return;
    const isUniform = this.kinds.length === 1 && this.roles.labels.length === 0 && !this.roles.type;
    run.beginPhase("checking", this.size);
    let count = 0;
    for (const row of this.table.rows()) {
      if (this.#stored.addRow(this.#ownersOf(row), row.fields) && isUniform) break;
      count += 1;
      if (count % TRANSFER_LIMITS.batchEntities === 0)
        await run.advance(TRANSFER_LIMITS.batchEntities);
    }
    await this.#stored.load();
  }

  #defineStored({ at, name, key, type, style, stats, isKey }: PropertyColumn): void {
    const isId = at === (this.roles.key ?? this.roles.id)?.at;
    const decimal = style.decimal ?? (this.table.delimiter === "," ? "." : undefined);
    const isText = !stats?.hasValues || (!stats.isBoolean && stats.candidates.length === 0);
    this.#stored.define(at, {
      name,
      key,
      inferred: type,
      hasNullMarkers: !isText && !isId && this.#run.options.null === undefined,
      use: isId ? "id" : isKey ? "key" : "property",
      style: { ...style, decimal },
      onString: isText || isId || isKey ? undefined : this.#stringWarning(name, stats, decimal),
    });
  }

  /** The stored strings may be only the result of one bad field in an earlier file. */
  #stringWarning(
    name: string,
    stats: ColumnStats,
    decimal: TextStyle["decimal"],
  ): (() => void) | undefined {
    const { padded } = stats.spellings[decimal ?? "."];
    if (padded !== undefined && meaningOf(name) === "numbering") return undefined;
    const { candidates, isBoolean } = stats;
    const remedy = isBoolean
      ? `the header ${name}:boolean reads booleans`
      : asNumbers(name, candidates.length === 1 ? candidates[0] : decimal);
    const warning = `${this.table.path}: column ${shown(name)} holds only ${isBoolean ? "booleans" : "numbers"}, but is read as strings, like its stored values; ${remedy}, and ${sh`--column ${name}=string`} confirms strings`;
    return () => this.#run.warn(warning);
  }

  isDeclared(key: string): boolean {
    return !this.#undeclared.some(({ name }) => storedName(name) === key);
  }

  plan(): ImportPlan {
    const { style } = this.#header;
    const columns = this.properties.map((column) => {
      const { at, name, type, isList, keepsTypes } = column;
      const own = keepsTypes ? [...(this.#json?.summaries[at]?.types ?? [])] : [];
      const types: readonly string[] = this.#stored.typesOf(at) ?? (own.length > 0 ? own : [type]);
      const hasComma = !keepsTypes && types.includes("double") && column.style.decimal === ",";
      const comma = hasComma ? " (decimal comma)" : "";
      return { name, type: types.map(typeName).join(" or ") + (isList ? "[]" : "") + comma };
    });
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
    const usual = this.#json ? undefined : "string";
    if (role !== "ID") return type ?? (this.#header.isTyped ? usual : undefined);
    const idType = options["id-type"] ?? this.#run.options.idType;
    return idType === undefined ? usual : textTypeNamed(idType);
  }

  #applyConventions(): void {
    const { table } = this;
    const { style, columns } = this.#header;
    if (!(table instanceof CsvTable)) return;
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
    const overhead = this.properties.reduce(
      (sum, { key }) => sum + key.length + 8,
      OPERATION_CHARS,
    );
    const reader = new PropertyReader(this.properties, {
      style: this.#header.style,
      arrayDelimiter: this.#arrayDelimiter,
      note: (column, message) => this.#note(column, message),
    });
    const keys = this.properties.map(({ key }) => key);
    const kept = this.properties.filter(({ keepsTypes }) => keepsTypes).map(({ key }) => key);
    const keepTypes = kept.length === 0 ? undefined : keepUnchanged(kept);
    for (const row of this.table.rows()) {
      const { file, line, fields, values } = row;
      const owners = this.#ownersOf(row);
      if (owners.kind !== kind) continue;
      try {
        this.table.checkWidth(row);
        let chars = overhead;
        for (const field of fields) chars += field?.length ?? 0;
        const put =
          kind === "node" ? this.#node(fields, owners) : this.#relationship(fields, owners);
        if (values === undefined) {
          const untyped: Field[] = [];
          put.properties = reader.fromCsv(fields, this.#stored.of(owners), untyped);
          const retype = untyped.length === 0 ? undefined : retypeFields(untyped);
          yield { file, line, chars, put, retype, nulls: keys };
        } else {
          const nulls: string[] = [];
          put.properties = reader.fromJson(values, this.#stored.of(owners), nulls);
          const endpointKeys = kind === "node" ? undefined : this.#endpointKeys(values);
          yield { file, line, chars, put, retype: keepTypes, nulls, endpointKeys };
        }
      } catch (error) {
        yield toBadRow(file, line, error);
      }
    }
  }

  #ownersOf({ fields, values }: CsvRow): Owners {
    const { start, end, type: typeColumn, direction, labels: columns } = this.roles;
    const isRelationship =
      this.kinds.length > 1
        ? [start, end, typeColumn].some((one) => one && fields[one.at])
        : this.kinds[0] === "relationship";
    if (isRelationship) {
      const type =
        (typeColumn && fields[typeColumn.at]?.trim()) ||
        (direction ? DEFAULT_TYPE : this.spec.type);
      return { kind: "relationship", names: type === undefined ? [] : [type] };
    }
    const separator = this.#header.style === "APOC" ? ":" : this.#arrayDelimiter;
    const own = columns
      .flatMap(({ at }) => {
        const value = values?.[at];
        return Array.isArray(value) ? value.map(textOf) : (fields[at]?.split(separator) ?? []);
      })
      .map((one) => one.trim());
    const names = own.length === 0 ? this.labels : [...this.labels, ...own.filter(Boolean)];
    return { kind: "node", names };
  }

  #node(fields: Fields, { names: labels }: Owners): Put {
    const { id: column } = this.roles;
    const id =
      column === undefined ? NO_ID : this.#nodeId(fields, column, column.group, this.hasIntegerIds);
    return { op: "put_node", id, labels, properties: {} };
  }

  #relationship(fields: Fields, { names: [type] }: Owners): Put {
    const { id: idColumn, start, end } = this.roles;
    const { from, to } = this.endpoints as NonNullable<typeof this.endpoints>;
    const id = idColumn && this.table.idOf(fields[idColumn.at]);
    if (type === undefined) throw new RecordError("the relationship has no type");
    return {
      op: "put_edge",
      id: id ? prefixOf(idColumn?.group) + id : NO_ID,
      from: this.#endpointId(fields, start as HeaderColumn, from),
      to: this.#endpointId(fields, end as HeaderColumn, to),
      type,
      properties: {},
    };
  }

  /** The keys of the nodes that a JSON record may create. */
  #endpointKeys(values: JsonValues): EntityRecord["endpointKeys"] {
    if (!this.spec.createEndpoints) return undefined;
    const keyOf = (side: "from" | "to", { at, type }: HeaderColumn) =>
      this.endpoints?.[side].hasIntegerIds
        ? undefined
        : type === undefined
          ? storedValue(values[at] ?? null)
          : convertValue(values[at] ?? null, type, {});
    const { start, end } = this.roles;
    return { from: keyOf("from", start as HeaderColumn), to: keyOf("to", end as HeaderColumn) };
  }

  /** A null marker of CSV must not become a node. Among other words, `NA` may be a code. */
  #endpointId(fields: Fields, column: HeaderColumn, group: IdGroup): string {
    const { at } = column;
    const text = (this.spec.createEndpoints && !this.#json && fields[at]?.trim()) || "";
    if (text === "\\N" || (text !== "" && NULL_MARKER.test(text) && this.#holdsIntegers(at, group)))
      throw new RecordError(
        `the id in column ${shown(this.table.names[at] ?? "")} is missing: ${text} is read as null`,
      );
    return this.#nodeId(fields, column, group.label, group.hasIntegerIds);
  }

  #holdsIntegers(at: number, { hasStringIds }: IdGroup): boolean {
    if (!this.#isIntegerColumn.has(at)) {
      const valuesOf = (column: number) =>
        sampleRows(this.table)
          .flatMap(({ fields }) => fields[column]?.trim() || [])
          .filter((text) => !NULL_MARKER.test(text));
      const own = valuesOf(at);
      const { start, end } = this.roles;
      const other = at === start?.at ? end : start;
      const values = own.length > 0 || hasStringIds ? own : valuesOf(other?.at ?? at);
      this.#isIntegerColumn.set(
        at,
        values.length > 0 && values.every((one) => /^-?\d+$/.test(one)),
      );
    }
    return this.#isIntegerColumn.get(at) === true;
  }

  #nodeId(
    fields: Fields,
    { at }: HeaderColumn,
    group: string | undefined,
    isInteger: boolean,
  ): string {
    const value = this.table.idOf(fields[at]);
    if (value) return prefixOf(group) + (isInteger ? withoutPadding(value) : value);
    throw new RecordError(`the id in column ${shown(this.table.names[at] ?? "")} is missing`);
  }

  #note(column: string, message: string): void {
    this.#run.warn(`${this.table.path}: in column ${shown(column)}, ${message}`);
  }
}

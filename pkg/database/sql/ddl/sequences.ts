import { qualifiedName } from "../catalog/deparse.ts";
import { SqlError } from "../errors.ts";
import type { DdlCommand, Name, SequenceSpec } from "../parser/ast.ts";
import {
  type RelationName,
  SEQUENCES,
  type SequenceOptions,
  schemaDefinition,
  storedName,
  TABLES,
  type TableColumn,
  type TableDefinition,
} from "../tables/definition.ts";
import { encodeDefinition } from "../tables/definition-codec.ts";
import {
  defaultOptions,
  encodeCounter,
  lastValueOf,
  RETIRED_POSITION,
  type Sequence,
  sequenceCallsIn,
  withSequenceNames,
} from "../tables/sequence.ts";
import {
  checkNameIsFree,
  currentTable,
  type DdlContext,
  dependentObjects,
  findTables,
  isNameTaken,
  resolveName,
  resolveTarget,
  wrongKind,
} from "./context.ts";
import { putTable } from "./put-table.ts";
import { checkInBounds, withOptions } from "./sequence-options.ts";

type Of<K extends DdlCommand["kind"]> = Extract<DdlCommand, { readonly kind: K }>;

type Stored = RelationName &
  Pick<Sequence, "id" | "options"> &
  Partial<Pick<Sequence, "definition">>;

export function putSequence(
  { name, schema, id, options, definition }: Stored,
  ddl: DdlContext,
): void {
  const stored = {
    ...(definition ?? schemaDefinition("")),
    name,
    schema,
    keyspace: id,
    sequence: options,
  };
  ddl.changes.set(TABLES, name, encodeDefinition(stored));
}

/** @throws SqlError `42P01` or `42809`, unless the name is free and `ifExists` is set */
export function findSequence(
  { path, ifExists, position }: Pick<Of<"alter-sequence">, "path" | "ifExists" | "position">,
  ddl: DdlContext,
): Sequence | undefined {
  const name = resolveName(path, ddl);
  const sequence = ddl.relations.sequences.find((one) => one.name === name);
  if (sequence === undefined) {
    if (name !== undefined && isNameTaken(name, ddl)) throw wrongKind(name, "sequence", position);
    if (ifExists) return undefined;
    const message = `relation "${path.map(({ text }) => text).join(".")}" does not exist`;
    throw new SqlError("42P01", message, { position });
  }
  // The owner's definition refers to the sequence, and may be all that stores it.
  const owner = ddl.tables.find((table) => table === sequence.owner?.table);
  if (owner !== undefined) ddl.changes.guardVersion(TABLES, owner.name, owner.version);
  return sequence;
}

export function createSequence(command: Of<"create-sequence">, ddl: DdlContext): void {
  const { path, options: spec, position } = command;
  const named = resolveTarget(path, position, ddl);
  if (command.ifNotExists && isNameTaken(named.name, ddl)) return;
  checkNameIsFree(named.name, position, ddl);
  const id = ddl.newKeyspace("t");
  putSequence({ ...named, id, options: withOptions(defaultOptions("int8", id), spec, true) }, ddl);
  if (spec.owner) addOwner({ ...named, id }, spec.owner, position, ddl);
}

export function alterSequence(command: Of<"alter-sequence">, ddl: DdlContext): void {
  const sequence = findSequence(command, ddl);
  if (sequence === undefined) return;
  const { options: spec, position } = command;
  changeOptions(sequence, spec, ddl);
  if (spec.owner === undefined) return;
  if (sequence.isIdentity)
    throw new SqlError("0A000", "cannot change ownership of identity sequence", { position });
  disown(sequence, true, ddl);
  if (spec.owner !== null) addOwner(sequence, spec.owner, position, ddl);
}

/**
 * A new increment or a restart moves the sequence to a new counter, so that the change is
 * transactional and no node continues with values that it has cached.
 */
export function changeOptions(sequence: Sequence, spec: SequenceSpec, ddl: DdlContext): void {
  const { changes } = ddl;
  let options = withOptions(sequence.options, spec, false);
  const { stateKey } = options;
  const last = lastValueOf(sequence, changes.get(SEQUENCES, stateKey));
  const changed = (...names: readonly (keyof SequenceOptions)[]) =>
    names.some((name) => options[name] !== sequence.options[name]);
  if (spec.restart !== undefined) {
    changes.set(SEQUENCES, stateKey, null);
    options = { ...options, stateKey: ddl.newKeyspace("t") };
  } else if (changed("increment", "isCyclic") || (options.isCyclic && changed("min", "max"))) {
    checkInBounds("RESTART", last.value, options);
    // A transaction with an older snapshot must not repeat values that the new counter returns.
    changes.set(SEQUENCES, stateKey, encodeCounter(RETIRED_POSITION));
    const first = last.isCalled ? last.value + BigInt(options.increment) : last.value;
    options = { ...options, stateKey: ddl.newKeyspace("t"), first: String(first) };
  } else if (changed("min", "max")) checkInBounds("RESTART", last.value, options);
  putSequence({ ...sequence, options }, ddl);
}

function addOwner(
  sequence: RelationName & Pick<Sequence, "id">,
  path: readonly Name[],
  position: number,
  ddl: DdlContext,
): void {
  if (path.length < 2) throw new SqlError("42601", "invalid OWNED BY option", { position });
  const [found] = findTables({ paths: [path.slice(0, -1)], ifExists: false, position }, ddl);
  const table = currentTable(found?.name as string, ddl);
  if (table.schema !== sequence.schema)
    throw new SqlError("55000", "sequence must be in same schema as table it is linked to");
  const name = path.at(-1)?.text;
  if (!table.columns.some((column) => column.name === name)) {
    const message = `column "${name}" of relation "${table.name}" does not exist`;
    throw new SqlError("42703", message, { position });
  }
  mapColumns(table, ddl, (column) =>
    column.name === name
      ? { ...column, ownedSequences: [...(column.ownedSequences ?? []), sequence.id] }
      : column,
  );
}

function mapColumns(
  table: TableDefinition,
  ddl: DdlContext,
  map: (column: TableColumn) => TableColumn,
): void {
  putTable(table, { ...table, columns: table.columns.map(map) }, ddl.changes);
}

/** @param keepsDefault - a serial column continues to call the sequence */
function disown(sequence: Sequence, keepsDefault: boolean, ddl: DdlContext): void {
  if (sequence.owner === undefined) return;
  const call = withSequenceNames("nextval('')", () => qualifiedName(sequence));
  mapColumns(currentTable(sequence.owner.table.name, ddl), ddl, (column) => {
    const { sequence: id, ...rest } = column;
    if (id === sequence.id) return { ...rest, default: keepsDefault ? call : null };
    const owned = column.ownedSequences?.filter((one) => one !== sequence.id);
    return owned === undefined ? column : { ...column, ownedSequences: owned };
  });
}

const isSequence = (name: string, sequence: Sequence, { relations }: DdlContext) =>
  relations.sequenceNamed(name)?.id === sequence.id;

const calls = (text: string | null, sequence: Sequence, ddl: DdlContext) =>
  sequenceCallsIn(text).some(({ name }) => isSequence(name, sequence, ddl));

/** The tables in which, after the statement's changes so far, a column default names the sequence. */
function callers(sequence: Sequence, ddl: DdlContext): readonly TableDefinition[] {
  // Make the commit fail if a concurrent transaction adds such a default.
  ddl.changes.guardRange(TABLES, "");
  const isCaller = ({ columns }: TableDefinition) =>
    columns.some((one) => calls(one.default, sequence, ddl));
  return ddl.tables
    .filter((table) => isCaller(table) && ddl.changes.get(TABLES, table.name) !== null)
    .map(({ name }) => currentTable(name, ddl))
    .filter(isCaller);
}

export function renameSequence(
  sequence: Sequence,
  localName: string,
  position: number,
  ddl: DdlContext,
): void {
  const renamed = { ...sequence, name: storedName(sequence.schema, localName) };
  checkNameIsFree(renamed.name, position, ddl);
  if (sequence.definition !== undefined) ddl.changes.set(TABLES, sequence.name, null);
  putSequence(renamed, ddl);
  const rename = (name: string) =>
    isSequence(name, sequence, ddl) ? qualifiedName(renamed) : undefined;
  for (const table of callers(sequence, ddl))
    mapColumns(table, ddl, (column) => ({
      ...column,
      default: column.default && withSequenceNames(column.default, rename),
    }));
}

export function dropSequence(sequence: Sequence, isCascade: boolean, ddl: DdlContext): void {
  const { owner, name } = sequence;
  const column = owner?.table.columns[owner.ordinal];
  const ofOwner = `column ${column?.name} of table ${owner?.table.name}`;
  if (sequence.isIdentity)
    throw new SqlError("2BP01", `cannot drop sequence ${name} because ${ofOwner} requires it`);
  if (column?.sequence === sequence.id && !isCascade)
    throw dependentObjects(`sequence ${name}`, `default value for ${ofOwner}`);
  disown(sequence, false, ddl);
  removeSequence(sequence, isCascade, ddl);
}

/** Removes a sequence that no column owns any longer, and with CASCADE the defaults that call it. */
export function removeSequence(sequence: Sequence, isCascade: boolean, ddl: DdlContext): void {
  for (const table of callers(sequence, ddl)) {
    if (!isCascade)
      throw dependentObjects(`sequence ${sequence.name}`, `a default value of table ${table.name}`);
    mapColumns(table, ddl, (one) =>
      calls(one.default, sequence, ddl) ? { ...one, default: null } : one,
    );
  }
  if (sequence.definition !== undefined) ddl.changes.set(TABLES, sequence.name, null);
  ddl.changes.set(SEQUENCES, sequence.counter.key, null);
}

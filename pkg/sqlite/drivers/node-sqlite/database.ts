import { statementsOf } from "../../sql/classify.ts";
import type { AdapterDatabase, AdapterFile } from "../adapter/database.ts";
import type { Implementation, Methods, RealDatabase } from "./facade.ts";
import { AGGREGATE_OPTIONS, aggregateOf, FUNCTION_OPTIONS, scalarOf } from "./functions.ts";
import { type Options, type Original, optionsReadBy, SETTERS } from "./original.ts";
import { NodeStatement } from "./statement.ts";
import { tagStoreOf } from "./tag-store.ts";

export interface DatabaseDeps {
  /** The object that the application holds. */
  readonly self: object;
  readonly file: AdapterFile;
  /** Absolute. */
  readonly path: string;
  readonly original: Original;
  /** Opens a real database in memory with these options. */
  openTwin(options: unknown): RealDatabase;
  /** Returns the object that the application gets for a statement. */
  expose(statement: NodeStatement): object;
}

/** `persistent` is a hint for SQLite's allocator. */
const PREPARE_OPTIONS = [...Object.keys(SETTERS), "persistent"];
const OPEN_OPTIONS = `open readOnly enableForeignKeyConstraints enableDoubleQuotedStringLiterals
  allowExtension timeout defensive`
  .split(/\s+/)
  .concat(Object.keys(SETTERS));

const ELSEWHERE = "use it only with another file";

/** The methods of `DatabaseSync` for the replicated file. */
export class NodeDatabase implements Implementation {
  readonly #deps: DatabaseDeps;
  readonly #options: Options;
  /** Is open when this handle is, and throws the original's errors for invalid calls. */
  readonly twin: RealDatabase & Methods;
  #database: AdapterDatabase | undefined;

  constructor(deps: DatabaseDeps, options: unknown) {
    this.#deps = deps;
    let twin: RealDatabase | undefined;
    this.#options = this.#read(options, OPEN_OPTIONS, (one) => {
      twin = deps.openTwin(one);
    });
    this.twin = twin as RealDatabase & Methods;
    if (this.#options.open !== false) this.#connect();
  }

  get isOpen(): boolean {
    return this.#database !== undefined;
  }

  get isTransaction(): boolean {
    return this.opened.handle.isInTransaction;
  }

  /** The node's SQLite has the same defaults. */
  get limits(): object {
    const set = (): never => this.#deps.file.refuse("a change of limits", ELSEWHERE);
    return new Proxy(Object(this.twin.limits), { set, get: (real, name) => real[name] });
  }

  /** @throws the original's error if the handle is closed */
  get opened(): AdapterDatabase {
    if (this.#database === undefined) this.twin.exec("");
    return this.#database as AdapterDatabase;
  }

  refuse(method: string): never {
    void this.opened;
    return this.#deps.file.refuse(`${method}()`, ELSEWHERE);
  }

  open(): void {
    this.twin.open?.();
    this.#connect();
  }

  close(): void {
    this.opened.close();
    this.#database = undefined;
    this.twin.close?.();
  }

  dispose(): void {
    if (this.isOpen) this.close();
  }

  exec(script: unknown): void {
    if (typeof script === "string") this.opened.exec(script);
    else this.twin.exec(script as string);
  }

  prepare(sql: unknown, options?: unknown): object {
    const read =
      options === undefined
        ? undefined
        : this.#read(options, PREPARE_OPTIONS, (one) => this.twin.prepare("SELECT 1", one));
    const statement = typeof sql === "string" ? this.#prepare(sql, read) : undefined;
    return statement ? this.#deps.expose(statement) : this.twin.prepare(sql as string);
  }

  createTagStore(...args: unknown[]): object {
    return tagStoreOf({
      db: this.#deps.self,
      real: this.twin.createTagStore?.(...args) as Methods,
      checkOpen: () => void this.opened,
      prepare: (sql) => this.#prepare(sql) ?? (this.twin.prepare(sql) as unknown as NodeStatement),
    });
  }

  function(name: unknown, ...rest: unknown[]): void {
    const [given, body] = rest.length < 2 ? [{}, rest[0]] : rest;
    const options = this.#read(given, FUNCTION_OPTIONS, (one) =>
      Reflect.apply(this.twin.function, this.twin, [name, one, body]),
    );
    this.opened.driver.function(name, ...scalarOf(options, body, this.#deps.original));
  }

  aggregate(name: unknown, given: unknown): void {
    const options = this.#read(given, AGGREGATE_OPTIONS, (one) => this.twin.aggregate?.(name, one));
    this.opened.driver.aggregate(name, aggregateOf(options, this.#deps.original));
  }

  location(name: unknown = "main"): string | null {
    this.twin.location?.(name);
    return String(name).toLowerCase() === "main" ? this.#deps.path : null;
  }

  serialize(name: unknown = "main"): unknown {
    if (name !== "main") return this.twin.serialize?.(name);
    const { buffer, byteOffset, byteLength } = this.opened.driver.serialize();
    return new Uint8Array(buffer, byteOffset, byteLength);
  }

  /** This is only a permission. `loadExtension()` is refused. */
  enableLoadExtension(isOn: unknown): void {
    this.twin.enableLoadExtension?.(isOn);
  }

  enableDefensive(isOn: unknown): void {
    this.twin.enableDefensive?.(isOn);
    this.opened.handle.connection.isDefensive = isOn === true;
  }

  setAuthorizer(callback: unknown): void {
    if (callback !== null) this.refuse("setAuthorizer");
  }

  /** Lets the original validate options, and refuses those that only it implements. */
  #read(given: unknown, known: readonly string[], use: (options: unknown) => void): Options {
    const options = optionsReadBy(given, use);
    const unknown = Object.keys(options).find((name) => !known.includes(name));
    if (unknown !== undefined) this.#deps.file.refuse(`the option ${unknown}`, ELSEWHERE);
    return options;
  }

  #connect(): void {
    const options = this.#options;
    try {
      this.#database = this.#deps.file.open({
        isReadOnly: options.readOnly === true,
        hasForeignKeys: options.enableForeignKeyConstraints !== false,
        hasQuotedStrings: options.enableDoubleQuotedStringLiterals === true,
        busyMs: Math.max(0, Number(options.timeout ?? 0)),
      });
    } catch (error) {
      this.twin.close?.();
      throw error;
    }
    // The default differs between versions. In defensive mode, this pragma has no effect.
    this.twin.exec("PRAGMA writable_schema = ON");
    const isWritable = Object.values(this.twin.prepare("PRAGMA writable_schema").get())[0];
    this.#database.handle.connection.isDefensive = !isWritable;
  }

  #prepare(sql: string, given?: Options): NodeStatement | undefined {
    const database = this.opened;
    const query = database.prepare(sql);
    if (query === undefined) return undefined;
    const deps = {
      database,
      original: this.#deps.original,
      refuse: (method: string) => this.refuse(method),
      realStatement: () => this.twin.prepare("SELECT 1") as unknown as Methods,
    };
    return new NodeStatement(deps, query, () => sourceOf(sql), { ...this.#options, ...given });
  }
}

/** The text up to the semicolon of its first statement. */
function sourceOf(sql: string): string {
  const [tokens] = statementsOf(sql);
  const end = tokens?.at(-1)?.end ?? 0;
  const [tail] = /^(\s|--[^\n]*|\/\*.*?\*\/)*;/s.exec(sql.slice(end)) ?? [];
  return tail === undefined ? sql : sql.slice(0, end) + tail;
}

import type { AdapterDatabase, AdapterFile } from "../adapter/database.ts";
import { IdleReaders } from "./idle-readers.ts";
import { additionIn, OWN_SQL_REMEDY } from "./own-sql.ts";
import { checkBoolean, LibsqlStatement, type Timings } from "./statement.ts";

const idleReaders = new IdleReaders();

/** The methods have the names of the addon's functions, which pass this object as `this`. */
export class LibsqlDatabase {
  readonly timings: Timings;
  readonly #file: AdapterFile;
  readonly #database: AdapterDatabase;
  #hasSafeIntegers = false;

  constructor(file: AdapterFile, busyMs: number, timings: Timings) {
    this.timings = timings;
    const check = (sql: string): void => {
      const addition = additionIn(sql);
      if (addition !== undefined) file.refuse(addition, OWN_SQL_REMEDY);
    };
    this.#file = file;
    this.#database = file.open({ busyMs, hasForeignKeys: true, check });
    this.#database.handle.connection.isDefensive = false;
  }

  /** Call before anything that may open the local reader. */
  use(): AdapterDatabase {
    idleReaders.use(this.#database.handle.connection.reader);
    return this.#database;
  }

  /** Stands for every function of the addon that has no method here. */
  refuse(name: string): never {
    const word = name.replace(/^(database|statement)|(Sync|Async)$/g, "");
    const method = word.charAt(0).toLowerCase() + word.slice(1);
    return this.#file.refuse(`${method}()`, "use it only with another file");
  }

  databaseInTransaction(): boolean {
    return this.#database.handle.isInTransaction;
  }

  databasePrepareSync(sql: unknown): LibsqlStatement {
    return new LibsqlStatement(this, this.use().prepare(checkString(sql)), this.#hasSafeIntegers);
  }

  async databasePrepareAsync(sql: unknown): Promise<LibsqlStatement> {
    return this.databasePrepareSync(sql);
  }

  databaseExecSync(script: unknown): void {
    this.use().exec(checkString(script));
  }

  async databaseExecAsync(script: unknown): Promise<void> {
    this.databaseExecSync(script);
  }

  databaseDefaultSafeIntegers(isOn: unknown): void {
    this.#hasSafeIntegers = checkBoolean(isOn);
  }

  /** Only an embedded replica has one. */
  databaseMaxWriteReplicationIndex(): undefined {}

  /** No statement runs while JavaScript can call this. */
  databaseInterrupt(): void {}

  databaseClose(): void {
    this.#database.close();
  }
}

function checkString(value: unknown): string {
  if (typeof value !== "string") throw new TypeError("failed to downcast any to string");
  return value;
}

import { type Connection, connect } from "../../../sqlite/file/connection.ts";
import { LoggedFiles } from "../../../sqlite/file/file-tables.ts";
import type { FilesHost } from "../../protocol.ts";

/** The replica, the log's version or a directory has changed under an operation, which begins again. */
export class Superseded extends Error {}

/** This thread's connection to the replica, which a snapshot or an import can replace. */
export class ReplicaAccess {
  readonly #file: string;
  readonly #host: Pick<FilesHost, "whenReadable" | "reportCorruption">;
  #open: { readonly connection: Connection; readonly files: LoggedFiles } | undefined;

  constructor(file: string, host: Pick<FilesHost, "whenReadable" | "reportCorruption">) {
    this.#file = file;
    this.#host = host;
  }

  /** Begins an operation. */
  async open(): Promise<LoggedFiles> {
    if (this.#open === undefined) await this.#host.whenReadable();
    if (this.#open !== undefined) return this.files;
    const connection = connect(this.#file, "read");
    const files = new LoggedFiles(connection);
    files.onCorruption = ({ message }) => this.#host.reportCorruption(message);
    this.#open = { connection, files };
    return this.files;
  }

  /** Valid until the next turn of the event loop. @throws Superseded */
  get files(): LoggedFiles {
    return this.#current().files;
  }

  /** Every read of `work` sees the same cut. */
  async inSnapshot<T>(work: () => Promise<T>): Promise<T> {
    await this.open();
    const { connection } = this.#current();
    connection.exec("BEGIN");
    try {
      return await work();
    } finally {
      if (connection.open) connection.exec("COMMIT");
    }
  }

  /** @throws Superseded */
  get isInSnapshot(): boolean {
    return this.#current().connection.inTransaction;
  }

  /** A query of a closed connection fails with the driver's own error. @throws Superseded */
  throwIfClosed(): void {
    this.#current();
  }

  close(): void {
    this.#open?.connection.close();
    this.#open = undefined;
  }

  #current(): { readonly connection: Connection; readonly files: LoggedFiles } {
    if (this.#open === undefined) throw new Superseded("the replica is being replaced");
    return this.#open;
  }
}

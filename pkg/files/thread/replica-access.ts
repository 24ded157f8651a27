import { type Connection, connect } from "../../sqlite/file/connection.js";
import { LoggedFiles } from "../../sqlite/file/file-tables.js";
import type { FilesHost } from "../protocol.js";

/** This thread's connection to the replica, which a snapshot or an import can replace. */
export class ReplicaAccess {
  readonly #file: string;
  readonly #host: Pick<FilesHost, "whenReadable">;
  #open: { readonly connection: Connection; readonly files: LoggedFiles } | undefined;

  constructor(file: string, host: Pick<FilesHost, "whenReadable">) {
    this.#file = file;
    this.#host = host;
  }

  /** The result is valid until the next turn of the event loop. */
  async get(): Promise<LoggedFiles> {
    if (this.#open === undefined) await this.#host.whenReadable();
    if (this.#open !== undefined) return this.#open.files;
    const connection = connect(this.#file, "read");
    this.#open = { connection, files: new LoggedFiles(connection) };
    return this.#open.files;
  }

  close(): void {
    this.#open?.connection.close();
    this.#open = undefined;
  }
}

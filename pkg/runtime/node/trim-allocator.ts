import Database from "better-sqlite3";

/**
 * Makes glibc return its free pages to the kernel. Once it has freed a buffer of 16 MiB, it keeps
 * up to 64 MiB for each thread. Node.js has no binding of `malloc_trim`, so SQLite calls it as the
 * entry point of an extension; its only parameter is the padding that the main arena may keep.
 */
export function trimAllocator(): void {
  if (process.platform !== "linux") return;
  const connection = new Database(":memory:");
  // The type declarations omit the entry point.
  const load: (file: string, entryPoint: string) => unknown = connection.loadExtension;
  try {
    load.call(connection, "libc.so.6", "malloc_trim");
  } catch {
    // SQLite takes the result "memory was released" for a failure. Other C libraries lack the function.
  } finally {
    connection.close();
  }
}

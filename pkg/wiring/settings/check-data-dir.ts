/** Refuses the argument of a plain SQLite driver, for which a node would create a directory. */

import { existsSync } from "node:fs";
import { ConfigError, problemOf } from "../../config/index.ts";

const IN_MEMORY = /(^|[\\/]|^file:):memory:(\?|$)|^file:.*[?&]mode=memory/;
const DATABASE_FILE = /^file:|\.(db3?|s3db|sqlite3?)$/i;

/**
 * A directory of such a name that an earlier release has created still opens.
 * @param isNamed - it was passed as `dataDir`, so the caller knows that it is a directory
 */
export function checkDataDir(dataDir: string, isNamed: boolean): void {
  if (existsSync(dataDir)) return;
  if (IN_MEMORY.test(dataDir)) {
    const sentence = `is ${dataDir}, but a node keeps its data on disk; pass a directory, in a test a new one from fs.mkdtempSync()`;
    throw new ConfigError([problemOf("dataDir", sentence)]);
  }
  if (!isNamed && DATABASE_FILE.test(dataDir)) {
    const sentence = `${dataDir} looks like a file, but a node needs a directory; pass { dataDir: DIRECTORY }, and to openSqlite from: FILE to adopt an existing file`;
    throw new ConfigError([problemOf("dataDir", sentence)]);
  }
}

import { ConfigError, problemOf } from "../../config/index.ts";
import type { Logger } from "../../runtime/index.ts";

/**
 * Starts no new database where a deployment or a build may delete it. Existing data still opens.
 * @param risk - a sentence about the setting, with the remedy
 * @throws ConfigError
 */
export function refuseVolatileData(risk: string, exists: boolean, logger: Logger): void {
  if (!exists) throw new ConfigError([problemOf("NORNICDB_DATA_DIR", risk)]);
  logger.log(
    "warn",
    "configuration_doubtful",
    `NORNICDB_DATA_DIR: ${risk}, and move the data there`,
  );
}
